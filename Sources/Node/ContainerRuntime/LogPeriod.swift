import Primitives

/// Selects the lines between two times, both inclusive. A long line is selected whole if any part of it was written
/// then. Pure.
struct LogPeriod: Sendable {
    private let since: Timestamp?
    private let until: Timestamp?
    /// The pieces from before `since` of each stream's unfinished line.
    private var early: [ContainerLogEntry] = []
    /// The streams whose last selected line is unfinished.
    private var open: Set<ContainerLogEntry.Stream> = []
    private var isPastUntil = false

    init(since: Timestamp?, until: Timestamp?) { (self.since, self.until) = (since, until) }

    /// Whether no later entry can be selected.
    var isOver: Bool { isPastUntil && open.isEmpty }

    mutating func select(_ entries: [ContainerLogEntry]) -> [ContainerLogEntry] {
        if since == nil, until == nil { return entries }
        var selected: [ContainerLogEntry] = []
        for entry in entries where !isOver {
            let isEarly = entry.time < since ?? entry.time
            if let gap = entry.gap {
                if gap.isLoss || !isEarly { selected.append(entry) }
            } else if isEarly {
                let isFull = early.count * RuntimeLimits.logPieceBytesMin > RuntimeLimits.logWholeLineBytes
                if isFull || !entry.continues { early.removeAll { $0.stream == entry.stream } }
                if entry.continues { early.append(entry) }
            } else {
                selected += early
                open.formUnion(early.map(\.stream))
                early = []
                if let until, entry.time > until { isPastUntil = true }
                if isPastUntil, !open.contains(entry.stream) { continue }
                selected.append(entry)
                if entry.continues { open.insert(entry.stream) } else { open.remove(entry.stream) }
            }
        }
        return selected
    }
}
