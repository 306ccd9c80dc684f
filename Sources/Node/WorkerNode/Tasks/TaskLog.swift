public import ContainerRuntime
public import Primitives

/// A container's log lines, read on demand: a slow reader neither blocks the container nor fills memory.
public struct TaskLog: AsyncSequence, Sendable {
    private let entries: ContainerLog.Entries
    private let query: LogQuery

    public init(_ log: ContainerLog, _ query: LogQuery) {
        entries = log.entries(tail: query.tail, since: query.since, until: query.until, follow: query.follow)
        self.query = query
    }

    public func makeAsyncIterator() -> Iterator { Iterator(lines: entries.makeAsyncIterator(), query: query) }

    public struct Iterator: AsyncIteratorProtocol, Sendable {
        fileprivate var lines: ContainerLog.Iterator
        fileprivate let query: LogQuery

        /// Opens the log now, so that it can be read completely even if the container is removed meanwhile.
        public mutating func open() async throws { try await lines.open() }

        public mutating func next() async throws -> ContainerLogEntry? {
            while let entry = try await lines.next() {
                if isWanted(entry) { return entry }
            }
            return nil
        }

        /// The next line that existed when the log was opened. When following, ``next()`` continues after the last of
        /// these.
        mutating func nextOfPast() async throws -> ContainerLogEntry? {
            while let entry = try await lines.nextOfPast() {
                if isWanted(entry) { return entry }
            }
            return nil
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
    /// The number of final lines; nil means all.
    public var tail: Int?
    public var since: Timestamp?
    public var until: Timestamp?

    public init(
        stdout: Bool, stderr: Bool, follow: Bool, tail: Int? = nil, since: Timestamp? = nil, until: Timestamp? = nil
    ) {
        self.stdout = stdout
        self.stderr = stderr
        self.follow = follow
        self.tail = tail
        self.since = since
        self.until = until
    }
}
