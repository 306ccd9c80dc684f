/// The history of a volume's data. The checkers compare these, and never the product's identities.
struct WriteHistory: Equatable, CustomStringConvertible {
    struct Write: Hashable {
        /// Unique in a run.
        let number: Int
        let time: Microseconds
    }

    /// The creation of the empty volume. Its copies and their branches share it.
    let origin: Write
    /// Oldest first.
    var writes: [Write] = []

    var lastWrite: Write { writes.last ?? origin }

    /// Whether this has all writes of the other. One write determines all that came before it.
    func contains(_ other: WriteHistory) -> Bool {
        origin == other.origin && writes.prefix(other.writes.count).last == other.writes.last
    }

    /// The content at an earlier time.
    func at(_ time: Microseconds) -> WriteHistory {
        WriteHistory(origin: origin, writes: Array(writes.prefix { $0.time <= time }))
    }

    var description: String {
        "data \(origin.number) with \(writes.count) writes until \(lastWrite.time / 1000) ms"
    }
}
