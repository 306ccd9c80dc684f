import ClusterMessages
import ClusterModel
import ClusterWire
import ContainerRuntime
import DockerSchema
package import GRPCCore
import LinuxSystem
import Primitives
import TaskLogs
package import WorkerNode

/// Serves the logs of this node's tasks to managers: existing lines merged by time, then new lines as they arrive.
package struct LogService: RegistrableRPCService {
    private typealias OpenLog = (task: TaskID, keptName: String, lines: TaskLog.Iterator)

    let runtime: ContainerTasks

    package init(runtime: ContainerTasks) { self.runtime = runtime }

    package func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.stream(NodeCalls.logs) { request, response, _ in try await logs(request, response) }
    }

    private func logs(_ request: LogsRequest, _ response: RPCWriter<LogFrames>) async throws {
        let query = try LogQuery(request)
        var logs: [OpenLog] = []
        for task in request.tasks {
            logs.append(try await open(task, query))
        }
        var past = query
        past.follow = false
        for former in try await runtime.formerLogs(for: request) {
            logs.append(try await open(former.id, past, keptName: former.name))
        }
        try await writePast(of: &logs, to: response)
        logs.removeLast(logs.count - request.tasks.count)
        guard query.follow else { return }
        try await response.write(LogFrames(isPastOver: true))
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (task, _, log) in logs {
                group.addTask {
                    var lines = log
                    var message = PendingFrames()
                    while let entries = try await lines.nextBatch(onlyPast: false) {
                        for entry in entries {
                            message.add(LogFrame(entry, of: task))
                            if message.isFull { try await message.send(to: response) }
                        }
                        try await message.send(to: response)
                    }
                }
            }
            group.addTask {
                while true {
                    try await Clock.sleep(for: TaskLogLimits.logTickInterval)
                    try await response.write(LogFrames())
                }
            }
            for _ in logs { try await group.next() }
            group.cancelAll()
        }
    }

    /// All logs are opened first, for a common cut-off: later lines are sent by the follow phase, in order.
    private func open(_ task: TaskID, _ query: LogQuery, keptName: String = "") async throws -> OpenLog {
        let wasKept = runtime.keptLogs.lines(of: task) != nil
        var lines = try runtime.logs(of: task, query).makeAsyncIterator()
        try await lines.open()
        // The container may have been removed just before its log was opened.
        if !wasKept, runtime.keptLogs.lines(of: task) != nil { return try await open(task, query, keptName: keptName) }
        return (task, keptName, lines)
    }

    /// Sends the existing lines in batches, keeping at most one batch per log in memory.
    private func writePast(
        of logs: inout [OpenLog], to response: RPCWriter<LogFrames>
    ) async throws {
        var merge = TimeMerge<ContainerLogEntry>()
        var batches: [ArraySlice<ContainerLogEntry>] = []
        var keptBytes = 0
        for index in logs.indices {
            // A search for the last matches has read the whole log before it returns the first.
            batches.append(try await logs[index].lines.nextBatch(onlyPast: true)?[...] ?? [])
            if let entry = batches[index].popFirst() { merge.add(entry, at: entry.time, from: index) }
            keptBytes += logs[index].lines.keptBytes
            try LogSearchMemory.check(keptBytes)
        }
        // Reading a field of an open log would copy all of it.
        let tasks: [TaskID] = logs.map(\.task)
        let keptNames: [String] = logs.map(\.keptName)
        var message = PendingFrames()
        while let (index, entry) = merge.next() {
            var frame = LogFrame(entry, of: tasks[index])
            frame.keptName = keptNames[index]
            message.add(frame)
            if message.isFull { try await message.send(to: response) }
            if batches[index].isEmpty {
                batches[index] = try await logs[index].lines.nextBatch(onlyPast: true)?[...] ?? []
            }
            if let next = batches[index].popFirst() { merge.add(next, at: next.time, from: index) }
        }
        try await message.send(to: response)
    }
}

/// The frames of the next message to a manager.
private struct PendingFrames {
    private var frames: [LogFrame] = []
    private var bytes: Int = 0

    var isFull: Bool { frames.count >= TaskLogLimits.logLinesPerMessage || bytes >= TaskLogLimits.logMessageBytes }

    mutating func add(_ frame: LogFrame) {
        frames.append(frame)
        bytes += frame.data.count
    }

    /// Sends nothing without frames, because an empty message counts as a pause of the log.
    mutating func send(to response: RPCWriter<LogFrames>) async throws {
        guard !frames.isEmpty else { return }
        try await response.write(LogFrames(frames))
        self = PendingFrames()
    }
}

extension LogFrame {
    fileprivate init(_ entry: ContainerLogEntry, of task: TaskID) {
        self.init(
            task: task, stream: entry.stream == .stderr ? .stderr : .stdout, timestamp: entry.time,
            data: entry.text)
        if let gap = entry.gap { (data, isNotice, isLoss) = (Array("\(gap)\n".utf8), true, gap.isLoss) }
    }
}
