extension Array {
    /// Removes and returns the leading elements that match. Removes them in one step, since each removal shifts the
    /// rest.
    mutating func takeFirst(while isMeant: (Element) -> Bool) -> [Element] {
        let end = firstIndex { !isMeant($0) } ?? endIndex
        if end == 0 { return [] }
        let taken = Array(self[..<end])
        removeFirst(end)
        return taken
    }
}
