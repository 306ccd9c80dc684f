import ByteStreams
import ClusterModel
import DockerSchema
import Operations
import Primitives
import SwarmClient

/// Names the task and the node of a log line: `web.1.abc@n1`.
struct LogLabels {
    /// By the ID of a task or node.
    var names: [String: String]
    var isWhole: Bool
    var showsTaskIDs: Bool

    /// Returns the ID of the line's task or node if its name is unknown.
    func unknownID(of line: PrefixedLogLine) -> String? {
        let needsTask: Bool = line.keptName.isEmpty && !line.isNotice
        return ((needsTask ? [line.task] : []) + [line.node]).first { !$0.isEmpty && names[$0] == nil }
    }

    /// Empty for a notice about a node without tasks, which has no task to name.
    mutating func label(of line: PrefixedLogLine) -> String {
        let task: String = line.task
        let node: String = line.node
        if line.isNotice, TaskID(task) == TaskID(value: 0) { return "" }
        if names[task] == nil, names[node] != nil, !line.keptName.isEmpty { names[task] = line.keptName }
        var name: String = names[task] ?? task
        if showsTaskIDs, names[task] != nil { name += "." + task.shortID(isWhole) }
        return name + "@" + (names[node] ?? node)
    }
}
