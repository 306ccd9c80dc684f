import ByteStreams
import ClusterModel
import DockerSchema
import Operations
import Primitives
import SwarmClient

/// Puts the task and its node before each line: `web.1.abc@n1    | text`.
struct LogPrinter {
    var names: [String: String]
    var isWhole: Bool
    var showsTaskIDs: Bool
    var hasTime: Bool
    var isRaw: Bool
    private var width = 0

    init(names: [String: String], isWhole: Bool, showsTaskIDs: Bool, hasTime: Bool, isRaw: Bool) {
        self.names = names
        self.isWhole = isWhole
        self.showsTaskIDs = showsTaskIDs
        self.hasTime = hasTime
        self.isRaw = isRaw
    }

    /// Returns the ID of the frame's task or node if its name is unknown.
    func unknownID(of frame: LogDemultiplexer.Frame) -> String? {
        guard let record = record(of: frame) else { return nil }
        let needsTask = record.keptName.isEmpty && !record.isNotice
        return ((needsTask ? [record.task] : []) + [record.node]).first { !$0.isEmpty && names[$0] == nil }
    }

    /// Returns nil for a line without details.
    private func record(of frame: LogDemultiplexer.Frame) -> PrefixedLogLine? {
        isRaw ? nil : PrefixedLogLine(frame, hasTime: hasTime, hasDetails: true)
    }

    mutating func text(of frame: LogDemultiplexer.Frame) -> [UInt8] {
        guard let record = record(of: frame) else { return frame.bytes }
        let (task, node) = (record.task, record.node)
        // A notice about a node without tasks has no task to name.
        if record.isNotice, TaskID(task) == TaskID(value: 0) { return record.text }
        if names[task] == nil, names[node] != nil, !record.keptName.isEmpty { names[task] = record.keptName }
        var name = names[task] ?? task
        if showsTaskIDs, names[task] != nil { name += "." + task.shortID(isWhole) }
        name += "@" + (names[node] ?? node)
        width = max(width, name.count)
        let prefix = name + String(repeating: " ", count: width - name.count) + "    | "
        return Array(((record.time.map { $0 + " " } ?? "") + prefix).utf8) + record.text
    }
}
