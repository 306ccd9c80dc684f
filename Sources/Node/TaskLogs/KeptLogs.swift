package import ClusterModel
package import ContainerRuntime
import DockerSchema
import Glibc
import LinuxSystem
public import Logging
import Primitives
import Synchronization

/// Stores the logs of ended tasks and of builds, apart from the containers: the shell of ``KeptLogIndex``.
///
/// Each is a json-file log, whose first record has one more field: the ``KeptLog`` in hexadecimal digits.
public final class KeptLogs: Sendable {
    /// The field's name has the version of the format.
    private static let headerStart = Array(#"{"kept1":""#.utf8)

    private let folder: String
    private let log: Logger
    /// One thread, which orders all changes of the folder.
    private let thread: BlockingPool
    private let index = Mutex(KeptLogIndex())

    public init(folder: String, log: Logger) throws {
        (self.folder, self.log) = (folder, log)
        thread = try BlockingPool(threads: 1)
        thread.give { [self] in
            do { try load() } catch { log.warning("the logs in \(folder) cannot be read: \(error)") }
        }
    }

    private func path(_ id: TaskID) -> String { "\(folder)/\(id)" }

    /// Removes files without a header, as a power failure leaves them.
    private func load() throws {
        for name in File.exists(folder) ? try File.names(in: folder) : [] {
            let file = "\(folder)/\(name)"
            let start = try File.open(file, O_RDONLY).read(upTo: KeptLogLimits.headerBytes, at: 0)
            let digits = start.dropFirst(Self.headerStart.count).prefix { $0 != UInt8(ascii: "\"") }
            guard start.starts(with: Self.headerStart),
                let bytes = Hexadecimal.bytes(of: String(decoding: digits, as: UTF8.self)),
                var kept = try? KeptLog(serialized: bytes),
                path(kept.id) == file
            else {
                try File.remove(file)
                continue
            }
            kept.bytes = Int(ContainerLog.size(at: file))
            index.withLock { $0.add(kept) }
        }
    }

    package func all() async throws -> [KeptLog] { try await thread.run { [self] in index.withLock { $0.logs } } }

    /// Nil unless the log is kept.
    package func lines(of id: TaskID) -> ContainerLog? {
        File.exists(path(id)) ? ContainerLog(finishedAt: path(id), pool: thread) : nil
    }

    /// Stores a log, unless it is empty. An error only costs the log, because a full disk needs the container removed.
    ///
    /// - Parameter read: returns whole records, and may block.
    package func keep(_ described: KeptLog, _ read: @escaping @Sendable () throws -> [UInt8]) async {
        do {
            try await thread.run { [self] in
                if File.exists(path(described.id)) { return }
                let records = try read()
                guard records.first == UInt8(ascii: "{") else { return }
                var kept = described
                kept.series = kept.series.clipped(to: KeptLogLimits.nameBytes)
                // A shortened name could be that of another stack.
                if kept.stack.utf8.count > KeptLogLimits.nameBytes { kept.stack = "" }
                kept.isRepetition = index.withLock { $0.isRepetition(kept) }
                var bytes = Self.headerStart
                bytes += Hexadecimal.text(of: kept.serialized()).utf8
                bytes += "\",".utf8
                bytes += records.dropFirst()
                kept.bytes = bytes.count
                try File.createFolders(folder, mode: 0o700)
                try File.replace(path(kept.id), with: bytes, isDurable: false)
                index.withLock { $0.add(kept) }
                removeExcess(over: KeptLogLimits.nodeBytes)
            }
        } catch { log.warning("the log of \(described.name) is not kept: \(error)") }
    }

    /// Removes the logs that are too old, and as many others as the size requires. It does not wait for the disk.
    public func trim(toBytes limit: Int = KeptLogLimits.nodeBytes) {
        thread.give { [self] in removeExcess(over: limit) }
    }

    private func removeExcess(over limit: Int) {
        for kept in index.withLock({ $0.trim(toBytes: limit, now: Clock.wallTime) }) {
            do { try File.remove(path(kept.id)) } catch { log.warning("cannot remove \(path(kept.id)): \(error)") }
        }
    }
}

/// Collects the output of a stack's build, and stores it at the end.
public final class KeptBuildLog: Sendable {
    private struct Output {
        var records: ArraySlice<[UInt8]> = []
        var bytes = 0
        var dropped = 0
        var lastTime = Timestamp.zero
    }

    private let described: KeptLog
    private let store: KeptLogs
    /// The lines of decrypted values, the longest first.
    private let hidden: [Substring]
    private let output = Mutex(Output())

    public init(stack: String, image: String, hiding values: [String], in store: KeptLogs) {
        described = KeptLog(
            id: TaskID(value: .random(in: 1 ... .max)), stack: stack, series: image, began: Clock.wallTime)
        self.store = store
        hidden = values.flatMap { $0.split(whereSeparator: \.isNewline) }.sorted { $0.count > $1.count }
    }

    public func add(_ text: String) {
        let text: String = hidden.reduce(text) { $0.replacing($1, with: "(hidden)") }
        output.withLock { output in
            for line in text.utf8.split(separator: UInt8(ascii: "\n")) {
                // Readers rely on times that increase.
                output.lastTime = max(Clock.wallTime, output.lastTime + .nanoseconds(1))
                let record = Self.record(
                    String(decoding: line.prefix(KeptLogLimits.buildLineBytes), as: UTF8.self), at: output.lastTime)
                output.records.append(record)
                output.bytes += record.count
            }
            while output.bytes > KeptLogLimits.buildBytes, let first = output.records.popFirst() {
                output.bytes -= first.count
                output.dropped += 1
            }
        }
    }

    /// - Parameter error: nil for a success.
    public func end(_ error: (any Error)?) async {
        if let error { add("ERROR: \(error)") }
        var kept = described
        (kept.hasFailed, kept.ended) = (error != nil, Clock.wallTime)
        await store.keep(kept) { [self] in
            output.withLock { output in
                let notice = "the first \(output.dropped) lines are missing: the log was too long to be kept whole"
                return (output.dropped == 0 ? [] : Self.record(notice, at: described.began)) + output.records.joined()
            }
        }
    }

    private static func record(_ line: String, at time: Timestamp) -> [UInt8] {
        // Encoding strings cannot fail.
        let fields = try? DockerJSON.encode(["log": line + "\n", "stream": "stdout", "time": time.rfc3339])
        return Array(fields ?? []) + [UInt8(ascii: "\n")]
    }
}
