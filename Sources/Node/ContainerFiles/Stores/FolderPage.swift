import Primitives

/// Selects one page from a folder's entries, which arrive in any order. It holds at most two pages of them.
struct FolderPage<Value> {
    /// 0 for a folder and 1 for the rest, followed by the name.
    private typealias Key = [UInt8]

    private let after: Key
    private let limit: Int
    private var kept: [(key: Key, value: Value)] = []
    /// The page's last key so far; set once a later entry has been dropped.
    private var bound: Key?
    private(set) var total: Int = 0

    /// - Parameter after: the `next` of the page before.
    init(after: String?, limit: Int) throws(Failure) {
        guard let key = Hexadecimal.bytes(of: after ?? "") else {
            throw Failure(.invalidArgument, "after: give the value of Next from the page before")
        }
        self.after = key
        self.limit = limit
    }

    mutating func add(_ value: Value, named name: some Sequence<UInt8>, isFolder: Bool) {
        total += 1
        let key: Key = [isFolder ? 0 : 1] + name
        guard after.lexicographicallyPrecedes(key), bound?.lexicographicallyPrecedes(key) != true else { return }
        kept.append((key, value))
        if kept.count > 2 * limit { trim() }
    }

    /// - Returns: `next` is nil on the last page.
    mutating func finish() -> (values: [Value], next: String?) {
        trim()
        return (kept.map(\.value), bound.map { Hexadecimal.text(of: $0) })
    }

    private mutating func trim() {
        kept.sort { $0.key.lexicographicallyPrecedes($1.key) }
        guard kept.count > limit else { return }
        kept.removeLast(kept.count - limit)
        bound = kept.last?.key
    }
}

extension FolderPage: Sendable where Value: Sendable {}
