import ContainerRuntime
import EnginePorts
import Primitives
import TaskLogs
import WorkerNode

/// Streams a container's log to the API, reading on demand.
actor LogLines {
    private var lines: TaskLog.Iterator
    /// Fails the stream after its last line.
    private var loss: LogGap?

    private init(_ log: TaskLog) { lines = log.makeAsyncIterator() }

    static func stream(_ log: TaskLog) async throws -> AsyncThrowingStream<ContainerLogLine, any Error> {
        let lines = LogLines(log)
        try await lines.open()
        return AsyncThrowingStream { try await lines.next() }
    }

    private func open() async throws {
        var lines = lines
        try await lines.open()
        self.lines = lines
    }

    private func next() async throws -> ContainerLogLine? {
        // There is only one reader, so no other call uses the iterator meanwhile.
        var lines = lines
        defer { self.lines = lines }
        guard let entry = try await lines.next() else {
            if let loss { throw Failure(.dataLoss, "\(loss)") }
            return nil
        }
        var line = ContainerLogLine(isError: entry.stream == .stderr, time: entry.time, bytes: entry.text)
        if let gap = entry.gap {
            (line.bytes, line.isNotice) = (Array("swarmd: \(gap)\n".utf8), true)
            if gap.isLoss { loss = gap }
        }
        return line
    }
}

extension LogQuery {
    init(_ options: LogOptions) {
        self.init(
            stdout: options.stdout, stderr: options.stderr, follow: options.follow, tail: options.tail,
            since: options.since, until: options.until, grep: options.grep)
    }
}
