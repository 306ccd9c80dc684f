import Glibc
import LaunchProtocol
import LinuxSystem
public import Primitives
import Synchronization

/// A container's output, read from its json-file log and the rotated files.
public struct ContainerLog: Sendable {
    private let path: String
    private let exitPath: String
    private let pool: BlockingPool

    init(path: String, exitPath: String, pool: BlockingPool) {
        self.path = path
        self.exitPath = exitPath
        self.pool = pool
    }

    /// A log that no container writes any more.
    package init(finishedAt path: String, pool: BlockingPool) { self.init(path: path, exitPath: path, pool: pool) }

    /// The whole records within the last bytes of an ended container's files. Blocks.
    package func lastRecords(upTo limit: Int) throws -> [UInt8] {
        var records: [UInt8] = []
        for number in 0..<RuntimeLimits.logFilesMax {
            let name = number == 0 ? path : "\(path).\(number)"
            guard File.exists(name), records.count < limit else { break }
            let file = try LogFile(name)
            let end = try file.endOfLastLine()
            let start = max(0, end - (limit - records.count))
            let bytes = try file.descriptor.descriptor.read(upTo: end - start, at: start)
            if start > 0 { return Array(bytes.drop { $0 != UInt8(ascii: "\n") }.dropFirst()) + records }
            records = bytes + records
        }
        return records
    }

    /// Files stored and removed with the log, in which a log forwarder records its position and attributes.
    public var markPath: String { path + ".sent" }
    public var attributesPath: String { path + ".attributes" }

    /// The size in bytes of the log at this path, including rotated files. Blocks.
    public static func size(at path: String) -> Int64 {
        var total: Int64 = 0
        var missing = 0
        for number in 0..<RuntimeLimits.logFilesMax {
            var status = stat()
            if stat(number == 0 ? path : "\(path).\(number)", &status) == 0 {
                total += Int64(status.st_size)
                missing = 0
            } else {
                // A rotation leaves one name free for a moment.
                missing += 1
                if missing == 2 { break }
            }
        }
        return total
    }

    /// The lines, oldest first. They are read on demand, so memory is bounded for any log size.
    ///
    /// `tail`: only this many final lines. `since` and `until`: only lines between these times, both inclusive.
    /// `follow`: continue with new lines until the container exits, `until` passes or the task is cancelled; rotation
    /// repeats no line, and missing lines are marked by an entry with a gap. A restart, however quick, also ends
    /// the sequence: the next run needs a new reader.
    public func entries(
        tail: Int? = nil, since: Timestamp? = nil, until: Timestamp? = nil, follow: Bool = false
    ) -> Entries {
        Entries(path: path, exitPath: exitPath, pool: pool, tail: tail, since: since, until: until, follow: follow)
    }

    /// Whether the container has ended and written nothing at that time or later.
    public func isOver(since time: Timestamp) async throws -> Bool {
        guard try await pool.run({ [exitPath] in File.exists(exitPath) }) else { return false }
        for try await entry in entries(tail: 1) where entry.time >= time { return false }
        return true
    }

    public struct Entries: AsyncSequence, Sendable {
        public typealias Element = ContainerLogEntry

        let path: String
        let exitPath: String
        let pool: BlockingPool
        let tail: Int?
        let since: Timestamp?
        let until: Timestamp?
        let follow: Bool

        /// The directory of the exit record.
        fileprivate var folder: String { String(exitPath[..<(exitPath.lastIndex(of: "/") ?? exitPath.endIndex)]) }

        public func makeAsyncIterator() -> Iterator { Iterator(self) }
    }

    public struct Iterator: AsyncIteratorProtocol, Sendable {
        private let entries: Entries
        private let reader: Reader
        private var period: LogPeriod
        private var batch: ArraySlice<ContainerLogEntry> = []
        private var hasEnded = false
        /// Whether the container's directory has been seen. If it then disappears, the container was removed.
        private var wasThere = false
        /// A change watch registered before the last empty read; nil if there is none.
        private var change: FolderChanges.Expectation?
        private var lastWait = Instant(nanoseconds: 0)

        init(_ entries: Entries) {
            self.entries = entries
            reader = Reader(entries)
            period = LogPeriod(since: entries.since, until: entries.until)
        }

        /// Opens the log now, so that it can be read completely even if the container is removed meanwhile.
        public mutating func open() async throws {
            wasThere = try await entries.pool.run { [reader, folder = entries.folder] in
                reader.open()
                return File.exists(folder)
            }
        }

        public mutating func next() async throws -> ContainerLogEntry? { try await next(onlyPast: !entries.follow) }

        /// The next line that existed when the log was opened. When following, ``next()`` continues after the last of
        /// these.
        public mutating func nextOfPast() async throws -> ContainerLogEntry? { try await next(onlyPast: true) }

        /// The next line and those that were read together with it.
        public mutating func nextBatch() async throws -> [ContainerLogEntry]? {
            guard let first = try await next() else { return nil }
            return [first] + takeBatch()
        }

        /// The lines that were read together with the last one, and were not returned yet.
        package mutating func takeBatch() -> ArraySlice<ContainerLogEntry> {
            defer { batch = [] }
            return batch
        }

        private mutating func next(onlyPast: Bool) async throws -> ContainerLogEntry? {
            while true {
                if let entry = batch.popFirst() { return entry }
                if period.isOver { return nil }
                try Task.checkCancellation()
                let found = try await entries.pool.run { [reader] in reader.next(onlyPast: onlyPast) }
                batch = period.select(found.entries)[...]
                hasEnded = hasEnded || found.isOver
                if !found.entries.isEmpty { continue }
                if hasEnded || onlyPast { return nil }
                if let change { await waitForMore(change) } else { try await prepareWait() }
            }
        }

        /// Checks whether the log has ended, and watches it for changes. The exit record is written after the last
        /// line, so one more read after seeing it finds all lines.
        private mutating func prepareWait() async throws {
            let isOver = entries.until.map { Clock.wallTime > $0 } ?? false
            let (expected, isRecorded, isThere) = try await entries.pool.run { [entries] in
                (
                    try? Iterator.changes?.expect(in: entries.folder), File.exists(entries.exitPath),
                    File.exists(entries.folder)
                )
            }
            hasEnded = isOver || isRecorded || (wasThere && !isThere)
            wasThere = wasThere || isThere
            change = expected
            if !hasEnded, expected == nil { try await Clock.sleep(for: RuntimeLimits.logPollInterval) }
        }

        private mutating func waitForMore(_ change: FolderChanges.Expectation) async {
            let left = entries.until.map { $0 - Clock.wallTime } ?? RuntimeLimits.logWaitLimit
            await change.wait(upTo: max(.zero, min(left, RuntimeLimits.logWaitLimit)))
            self.change = nil
            // Rate-limit reads of a busy log to the polling interval.
            let early = lastWait + RuntimeLimits.logPollInterval - Clock.now
            if early > .zero { try? await Clock.sleep(for: early) }
            lastWait = Clock.now
        }

        /// Shared by all followed logs; nil if the kernel provides no change notifications.
        private static let changes = try? FolderChanges()
    }

    /// The cursor, opened on the first read.
    final class Reader: Sendable {
        private let entries: Entries
        private let place = Mutex<Place?>(nil)

        private struct Place {
            var cursor: LogCursor
            /// The container's run that is followed; nil until it has begun.
            var run: StateRecord?
            /// The start of the next run, whose lines are excluded.
            var end: Timestamp?

            /// Sets `end` if the container was restarted. A run is recorded before its first line, so checking after
            /// each read never misses a restart.
            mutating func lookForEnd(_ latest: StateRecord?) {
                guard end == nil, let latest else { return }
                if let run, run != latest { end = latest.createdAt }
                run = run ?? latest
            }
        }

        init(_ entries: Entries) {
            self.entries = entries
        }

        func open() { place.withLock { $0 = $0 ?? opened() } }

        private func opened() -> Place {
            let run = entries.follow ? SupervisorRecords.readState(entries.folder) : nil
            return Place(cursor: LogCursor(path: entries.path, tail: entries.tail), run: run)
        }

        /// `isOver`: the container has begun another run.
        func next(onlyPast: Bool) -> (entries: [ContainerLogEntry], isOver: Bool) {
            place.withLock { place in
                var current = place ?? opened()
                defer { place = current }
                let found = current.cursor.next(onlyPast: onlyPast)
                if entries.follow, !onlyPast { current.lookForEnd(SupervisorRecords.readState(entries.folder)) }
                guard let end = current.end else { return (found, false) }
                return (Array(found.prefix { $0.time < end || $0.gap != nil }), true)
            }
        }
    }
}
