package import ClusterMessages
public import ContainerRuntime
public import DockerSchema
public import Primitives

/// A container's log lines, read on demand: a slow reader neither blocks the container nor fills memory.
public struct TaskLog: AsyncSequence, Sendable {
    private let entries: ContainerLog.Entries
    private let query: LogQuery

    public init(_ log: ContainerLog, _ query: LogQuery) {
        // The last matches may be anywhere in the log.
        let tail = query.grep == nil || query.tail == 0 ? query.tail : nil
        entries = log.entries(tail: tail, since: query.since, until: query.until, follow: query.follow)
        self.query = query
    }

    public func makeAsyncIterator() -> Iterator { Iterator(lines: entries.makeAsyncIterator(), query: query) }

    public struct Iterator: AsyncIteratorProtocol, Sendable {
        private typealias Search = LogSearch<Int, ContainerLogEntry>

        private var lines: ContainerLog.Iterator
        private let query: LogQuery
        private var search: Search?
        /// Matches that the search has released, and that were not returned yet.
        private var matches: ArraySlice<Search.Match> = []
        private var isPastSearched = false

        fileprivate init(lines: ContainerLog.Iterator, query: LogQuery) {
            self.lines = lines
            self.query = query
            search = query.grep.map { Search($0, last: query.tail) }
        }

        /// The memory of the matches that were found and not returned yet.
        package var keptBytes: Int { matches.reduce(0) { $0 + LogSearchMemory.bytes(of: $1.text) } }

        /// Opens the log now, so that it can be read completely even if the container is removed meanwhile.
        public mutating func open() async throws { try await lines.open() }

        public mutating func next() async throws -> ContainerLogEntry? {
            if search != nil, let match = try await nextOfPast() { return match }
            while let entry = try await lines.next() {
                if let entry = try select(entry) { return entry }
            }
            matches += try search?.end() ?? []
            return matches.popFirst().map(Iterator.entry)
        }

        /// The next line that existed when the log was opened. When following, ``next()`` continues after the last of
        /// these.
        package mutating func nextOfPast() async throws -> ContainerLogEntry? {
            while !isPastSearched, let entry = try await lines.nextOfPast() {
                if let entry = try select(entry) { return entry }
            }
            if search != nil, !isPastSearched {
                isPastSearched = true
                matches += (query.follow ? search?.endPast() : try search?.end()) ?? []
            }
            return matches.popFirst().map(Iterator.entry)
        }

        /// The next line and those that were read together with it.
        package mutating func nextBatch(onlyPast: Bool) async throws -> [ContainerLogEntry]? {
            guard let first = onlyPast ? try await nextOfPast() : try await next() else { return nil }
            var batch: [ContainerLogEntry] = [first]
            for entry in lines.takeBatch() {
                if let entry = try select(entry) { batch.append(entry) }
            }
            return batch
        }

        private mutating func select(_ entry: ContainerLogEntry) throws -> ContainerLogEntry? {
            if entry.gap != nil { return entry }
            guard isWanted(entry) else { return nil }
            guard search != nil else { return entry }
            return try search?.add(entry.text, entry, of: 0, isError: entry.stream == .stderr).map(Iterator.entry)
        }

        private static func entry(_ match: Search.Match) -> ContainerLogEntry {
            ContainerLogEntry(stream: match.label.stream, time: match.label.time, text: match.text)
        }

        private func isWanted(_ entry: ContainerLogEntry) -> Bool {
            entry.stream == .stderr ? query.stderr : query.stdout
        }
    }
}

/// Selects lines of a log.
public struct LogQuery: Hashable, Sendable {
    public var stdout: Bool
    public var stderr: Bool
    public var follow: Bool
    /// The number of final lines, or of final matches of ``grep``; nil means all.
    public var tail: Int?
    public var since: Timestamp?
    public var until: Timestamp?
    public var grep: LogPattern?

    public init(
        stdout: Bool, stderr: Bool, follow: Bool, tail: Int? = nil, since: Timestamp? = nil, until: Timestamp? = nil,
        grep: LogPattern? = nil
    ) {
        self.stdout = stdout
        self.stderr = stderr
        self.follow = follow
        self.tail = tail
        self.since = since
        self.until = until
        self.grep = grep
    }
}

extension LogQuery {
    package init(_ request: LogsRequest) throws {
        let grep = try request.grep.map { try LogPattern($0) }
        let tail = grep == nil ? request.tail : request.lastMatches
        self.init(
            stdout: request.stdout, stderr: request.stderr, follow: request.follow,
            tail: tail.map { Int(clamping: $0) }, since: request.since, until: request.until, grep: grep)
    }
}
