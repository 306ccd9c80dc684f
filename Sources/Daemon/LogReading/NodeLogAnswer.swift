import ClusterMessages
import ClusterModel
import DockerSchema
import EnginePorts
import Primitives

/// Turns a node's answer to a ``LogsRequest`` into lines. It repeats the node's search, which bounds the matches that the
/// manager keeps, whatever a node sends.
struct NodeLogAnswer {
    private typealias Search = LogSearch<TaskID, LogLine>

    private let node: NodeID
    private var tasks: Set<TaskID>
    private var keptLogs = 0
    /// Whether the node may add a kept log of this task.
    var mayAdd: @Sendable (TaskID) -> Bool = { _ in false }
    private var search: Search?

    /// - Parameters:
    ///   - tasks: the requested tasks. Lines of others are dropped: the search keeps memory for each task, and a node
    ///     must not speak for the tasks of another.
    ///   - last: the number of last matches of each task; nil for all.
    init(of node: NodeID, tasks: [TaskID], grep: LogPattern?, last: Int?) {
        self.node = node
        self.tasks = Set(tasks)
        search = grep.map { Search($0, last: last) }
    }

    /// The memory of the matches that wait for the end of the past lines.
    var keptBytes: Int { search?.keptBytes ?? 0 }

    mutating func add(_ frames: LogFrames) throws -> [LogLine] {
        for frame in frames.frames where !frame.keptName.isEmpty && !tasks.contains(frame.task) {
            guard keptLogs < TaskLogLimits.keptLogsPerNode, mayAdd(frame.task) else { continue }
            tasks.insert(frame.task)
            keptLogs += 1
        }
        let lines = frames.frames.filter { tasks.contains($0.task) }.map { frame in
            var line = LogLine(
                task: frame.task, node: node,
                stream: frame.isNotice ? .notice : frame.stream == .stderr ? .stderr : .stdout,
                time: frame.timestamp, text: frame.data)
            line.keptName = frame.keptName
            return line
        }
        guard search != nil else { return lines }
        var found = try lines.compactMap { line -> LogLine? in
            if line.stream == .notice { return line }
            return try search?.add(line.text, line, of: line.task, isError: line.stream == .stderr).map(
                NodeLogAnswer.line)
        }
        if frames.isPastOver { found += search?.endPast().map(NodeLogAnswer.line) ?? [] }
        return found
    }

    /// - Returns: the lines that waited for the end of the answer.
    mutating func end() throws -> [LogLine] { try search?.end().map(NodeLogAnswer.line) ?? [] }

    private static func line(_ match: Search.Match) -> LogLine {
        var line = match.label
        line.text = match.text
        return line
    }
}

extension LogsRequest {
    /// - Parameter resumed: for new tasks and after a broken stream, the time from which all lines are wanted.
    init(_ tasks: [TaskID], _ options: LogOptions, resumingAt resumed: Timestamp?) {
        // The newest N lines overall are among the newest N of each task.
        let count = resumed == nil ? [options.tail, options.newest].compactMap(\.self).min() : nil
        let last = count.map { UInt64(clamping: $0) }
        // A node counts `tail` from the end of a log, as Docker does, whereas `newest` counts back from `until`.
        let hasTail = options.grep == nil && (options.until == nil || options.newest == nil)
        self.init(
            tasks: tasks, stdout: options.stdout, stderr: options.stderr, follow: options.follow,
            tail: hasTail ? last : nil, since: [resumed, options.since].compactMap(\.self).max(),
            until: options.until,
            grep: options.grep?.text, lastMatches: options.grep == nil ? nil : last)
        if resumed == nil { kept = options.kept?.selection }
    }
}
