import EnginePorts
import Primitives

/// Merges the log lines of several nodes: past lines in time order, then live lines as they arrive.
///
/// Each node sends its lines in time order, and only as many as ``isFull(_:)`` allows, so the whole log is never in
/// memory.
struct LineMerge: Sendable {
    private struct Source: Sendable {
        var past: [LogLine] = []
        /// Index of the next unmerged line in `past`.
        var position = 0
        var live: [LogLine] = []
        var isPastOver = false
        /// One of the source's lines is in `heads`.
        var hasHead = false
        /// The source sends no more lines.
        var isClosed = false
        /// The size of the unmerged and live lines.
        var bytes = 0

        mutating func add(_ lines: [LogLine]) {
            for line in lines { bytes += line.text.count }
            guard !isPastOver else {
                live += lines
                return
            }
            // A source that is ahead of the others never runs empty, so its merged lines are dropped here.
            past.removeFirst(position)
            position = 0
            past += lines
        }

        var isSilent: Bool { !hasHead && !isPastOver }

        /// - Returns: the next past line, unless one is in `heads` already.
        mutating func takeHead() -> LogLine? {
            guard !hasHead, position < past.count else { return nil }
            let line: LogLine = past[position]
            bytes -= line.text.count
            hasHead = true
            position += 1
            if position == past.count {
                past = []
                position = 0
            }
            return line
        }
    }

    /// How many of the newest past lines to return; nil means all.
    private let tail: Int?
    private var sources: [Int: Source] = [:]
    /// Sources whose next line has not arrived yet. The merge cannot advance until this set is empty.
    private var silent: Set<Int> = []
    private var heads = TimeMerge<LogLine>()
    private var newest: [LogLine] = []
    private var notices: [LogLine] = []
    private var hasBegun = false
    private var isPastOver = false

    init(tail: Int?) { self.tail = tail }

    /// Adds a source. Call it before ``begin()`` to include the source's past lines in the merge.
    mutating func open(_ id: Int) {
        sources[id] = Source(isPastOver: isPastOver)
        compare(id)
    }

    /// Starts the merge. All sources whose past lines are to be merged must be open.
    mutating func begin() { hasBegun = true }

    mutating func add(_ lines: [LogLine], from id: Int) {
        sources[id]?.add(lines)
        compare(id)
    }

    mutating func add(notice: LogLine) { notices.append(notice) }

    /// Marks the source's further lines as live.
    mutating func endPast(of id: Int) {
        sources[id]?.isPastOver = true
        compare(id)
    }

    /// Marks the end of the source's lines.
    mutating func close(_ id: Int) {
        sources[id]?.isClosed = true
        endPast(of: id)
    }

    /// - Returns: whether the source has to wait until some of its lines are taken.
    func isFull(_ id: Int) -> Bool {
        guard let source = sources[id] else { return false }
        return source.past.count - source.position + source.live.count >= TaskLogLimits.linesWaiting
            || source.bytes >= TaskLogLimits.bytesWaiting
    }

    /// - Returns: the lines that are ready for output.
    mutating func take() -> [LogLine] {
        var lines = notices
        notices = []
        if !isPastOver { takePast(&lines) }
        guard isPastOver else { return lines }
        for id in sources.keys.sorted() {
            lines += sources[id]?.live ?? []
            sources[id]?.live = []
            sources[id]?.bytes = 0
            if sources[id]?.isClosed == true { sources[id] = nil }
        }
        return lines
    }

    private mutating func takePast(_ lines: inout [LogLine]) {
        guard hasBegun else { return }
        while silent.isEmpty, let (id, line) = heads.next() {
            sources[id]?.hasHead = false
            compare(id)
            guard let tail, line.stream != .notice else {
                lines.append(line)
                continue
            }
            newest.append(line)
            // Trim in batches, because each removal shifts the whole array.
            if newest.count - tail > tail { newest.removeFirst(newest.count - tail) }
        }
        guard silent.isEmpty else { return }
        isPastOver = true
        lines += newest.suffix(tail ?? 0)
        newest = []
    }

    /// Moves the source's next past line into `heads`.
    private mutating func compare(_ id: Int) {
        guard let place = sources.index(forKey: id) else { return }
        if let line = sources.values[place].takeHead() { heads.add(line, at: line.time, from: id) }
        if sources.values[place].isSilent { silent.insert(id) } else { silent.remove(id) }
    }
}
