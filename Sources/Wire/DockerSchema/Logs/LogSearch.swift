public import Primitives

/// Selects the lines of logs that contain a ``LogPattern``, after joining the pieces of long lines.
///
/// Searching the matches again yields the same matches. So managers can repeat the search of their nodes.
///
/// `Log` identifies a log. `Label` is the caller's data about a piece, such as its time.
public struct LogSearch<Log: Hashable & Sendable, Label: Sendable>: Sendable {
    public struct Match: Sendable {
        /// The label of the line's last piece.
        public var label: Label
        /// Always ends with a newline.
        public var text: [UInt8]
        /// The position of the last piece among all added pieces.
        fileprivate var position: Int
    }

    private struct Stream: Hashable, Sendable {
        var log: Log
        var isError: Bool
    }

    private struct Kept: Sendable {
        var matches: ArraySlice<Match> = []
        var bytes = 0
    }

    private let pattern: LogPattern
    /// Nil once matches are returned at once.
    private var last: Int?
    private var unfinished: [Stream: Match] = [:]
    private var kept: [Log: Kept] = [:]
    private var position = 0
    /// The memory of the matches that wait for ``endPast()``.
    public private(set) var keptBytes = 0

    /// - Parameter last: of the matches before ``endPast()``, return only the last so many of each log; nil for all.
    public init(_ pattern: LogPattern, last: Int?) {
        self.pattern = pattern
        self.last = last
    }

    /// - Returns: the line that this piece completes, if it matches and need not wait for ``endPast()``.
    /// - Throws: ``Failure`` if the last matches of the log, or of all logs, take too much memory.
    public mutating func add(_ piece: [UInt8], _ label: Label, of log: Log, isError: Bool) throws(Failure) -> Match? {
        let stream = Stream(log: log, isError: isError)
        position += 1
        var line = Match(label: label, text: piece, position: position)
        if !unfinished.isEmpty, let begun = unfinished.removeValue(forKey: stream) { line.text = begun.text + piece }
        guard LogPieces.continues(after: piece) else { return try judge(line, of: log) }
        if line.text.count >= SchemaLimits.searchedLineBytes {
            if pattern.isFound(in: line.text) { return try judge(line, of: log) }
            // A match may begin at the end of this part.
            line.text = Array(line.text.suffix(pattern.text.utf8.count))
        }
        unfinished[stream] = line
        return nil
    }

    /// Marks further lines as live.
    ///
    /// - Returns: the last matches of each log, in the order in which they were added.
    public mutating func endPast() -> [Match] {
        defer { (kept, keptBytes, last) = ([:], 0, nil) }
        return kept.values.flatMap(\.matches).sorted { $0.position < $1.position }
    }

    /// Ends all logs, and with them their unfinished lines.
    ///
    /// - Returns: the matches that were not returned yet.
    public mutating func end() throws(Failure) -> [Match] {
        var found: [Match] = []
        for (stream, line) in unfinished.sorted(by: { $0.value.position < $1.value.position }) {
            if let match = try judge(line, of: stream.log) { found.append(match) }
        }
        unfinished = [:]
        return found + endPast()
    }

    private mutating func judge(_ line: Match, of log: Log) throws(Failure) -> Match? {
        guard pattern.isFound(in: line.text) else { return nil }
        var match = line
        if match.text.last != UInt8(ascii: "\n") { match.text.append(UInt8(ascii: "\n")) }
        guard let last else { return match }
        var own = kept.removeValue(forKey: log) ?? Kept()
        own.matches.append(match)
        own.bytes += match.text.count
        keptBytes += LogSearchMemory.bytes(of: match.text)
        if own.matches.count > last {
            let oldest = own.matches.removeFirst().text
            own.bytes -= oldest.count
            keptBytes -= LogSearchMemory.bytes(of: oldest)
        }
        guard own.bytes <= SchemaLimits.keptMatchBytes else {
            throw Failure(
                .resourceExhausted,
                "the last \(last) matches of a log take more than \(SchemaLimits.keptMatchBytes >> 20) MiB: "
                    + "ask for fewer, or for all")
        }
        try LogSearchMemory.check(keptBytes)
        kept[log] = own
        return nil
    }
}

/// The limit for the matches that one search keeps of all its logs together.
public enum LogSearchMemory {
    /// The memory that a kept match takes.
    public static func bytes(of text: [UInt8]) -> Int { text.count + SchemaLimits.matchOverheadBytes }

    public static func check(_ keptBytes: Int) throws(Failure) {
        guard keptBytes > SchemaLimits.allKeptMatchBytes else { return }
        throw Failure(
            .resourceExhausted,
            "the last matches of all logs together take more than \(SchemaLimits.allKeptMatchBytes >> 20) MiB: "
                + "ask for fewer, or for all")
    }
}
