// The compiler copies the standard sort, 3 KB of code, for each element type and comparison, and a thousand such copies
// take minutes to compile. So these methods hide the standard library's in each file that imports this module, and
// share one sort of indexes. They are stable, too.
//
// `sort` remains the standard one, for hot code that sorts many small elements.
extension Sequence {
    @inlinable @inline(never)
    public func sorted(by isBefore: (Element, Element) throws -> Bool) rethrows -> [Element] {
        let elements = Array(self)
        guard elements.count > 1 else { return elements }
        return try sortIndexes(of: elements.indices) { try isBefore(elements[$0], elements[$1]) }.map { elements[$0] }
    }

    @inlinable public func sorted() -> [Element] where Element: Comparable { sorted(by: <) }
}

@usableFromInline @inline(never)
func sortIndexes(of range: Range<Int>, by isBefore: (Int, Int) throws -> Bool) rethrows -> [Int] {
    var indexes = Array(range)
    try indexes.sort(by: isBefore)
    return indexes
}
