import ClusterModel
import EnginePorts
import Primitives

/// Records how far each task's log was read, so that a broken stream continues there. Times within a log strictly
/// increase. Pure.
struct ReadMarks: Sendable {
    static let gapText = "lines may be missing: the log was rotated while its node could not be reached"

    /// The time of each task's last line.
    private var last: [TaskID: Timestamp] = [:]
    /// The start of the request, for the tasks whose past lines a tail has left out.
    private var starts: [TaskID: Timestamp] = [:]
    /// The time up to which the current stream repeats each task's lines.
    private var repeated: [TaskID: Timestamp] = [:]
    /// The tasks whose last line the current stream has yet to repeat. If it does not, that line was rotated away.
    private var unconfirmed: Set<TaskID> = []
    private(set) var hasGap = false

    init(tailed tasks: [TaskID], at now: Timestamp) { for task in tasks { starts[task] = now } }

    /// - Returns: the time from which the node must send the tasks' lines.
    mutating func resume(_ tasks: [TaskID]) -> Timestamp {
        for task in tasks { repeated[task] = last[task] ?? starts[task] }
        unconfirmed.formUnion(tasks.filter { last[$0] != nil })
        return tasks.map { repeated[$0] ?? .zero }.min() ?? .zero
    }

    /// - Returns: the lines that were not read before, and a notice for each gap.
    mutating func admit(_ lines: [LogLine]) -> [LogLine] {
        var new: [LogLine] = []
        for line in lines {
            let isFirst = line.stream != .notice && unconfirmed.remove(line.task) != nil
            if let end = repeated[line.task], line.time <= end { continue }
            if isFirst {
                var notice = line
                (notice.stream, notice.text, hasGap) = (.notice, Array((ReadMarks.gapText + "\n").utf8), true)
                new.append(notice)
            }
            if line.stream != .notice { last[line.task] = max(line.time, last[line.task] ?? .zero) }
            new.append(line)
        }
        return new
    }
}
