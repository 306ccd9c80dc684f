package import Primitives

/// Records which lines of a followed log were shown, so that a later request continues after them. Pure.
///
/// Times increase within the log of a task, but not across tasks, so each task has its own mark.
package struct LogMarks: Sendable {
    package typealias Frame = LogDemultiplexer.Frame

    private struct Stream: Hashable {
        var task: String
        var number: UInt8
    }

    /// Whether `--tail` may have left out lines.
    private let hasTail: Bool
    private let showsTimes: Bool
    private let showsDetails: Bool
    /// The time before which `--tail` left out lines; nil if it left out none.
    private var start: Timestamp?
    /// The time of each stream's last line.
    private var marks: [Stream: Timestamp] = [:]
    /// The marks when the log was last resumed; nil before that.
    private var resumedAt: [Stream: Timestamp]?
    /// The time of each task's last line, until the resumed log has a line of that task. If this is a later one, the
    /// last line was rotated away.
    private var unconfirmed: [String: Timestamp] = [:]
    /// The tasks that may have lost lines in this way, in the order of discovery.
    package private(set) var gaps: [String] = []

    package init(start: Timestamp?, hasTail: Bool, showsTimes: Bool, showsDetails: Bool) {
        self.start = start
        self.hasTail = hasTail
        self.showsTimes = showsTimes
        self.showsDetails = showsDetails
    }

    /// - Returns: the time from which the next request needs the lines; nil for the start of the first request.
    package mutating func resume() -> Timestamp? {
        resumedAt = marks
        unconfirmed = Dictionary(marks.map { ($0.key.task, $0.value) }, uniquingKeysWith: max)
        return start.map { min($0, marks.values.min() ?? $0) }
    }

    /// - Parameter frames: lines with times and details.
    /// - Returns: those that were neither shown nor left out before, in the form that the user asked for.
    package mutating func admit(_ frames: [Frame]) -> [Frame] { frames.compactMap { admit($0) } }

    private mutating func admit(_ frame: Frame) -> Frame? {
        guard let line = PrefixedLogLine(frame, hasTime: true, hasDetails: true),
            let time = Timestamp(rfc3339: line.time ?? "")
        else { return frame }
        var shown: PrefixedLogLine = line
        if !showsTimes { shown.time = nil }
        if !showsDetails { shown.details = nil }
        // A notice names a task, but has the manager's time.
        if line.isNotice { return shown.frame }
        let stream = Stream(task: line.task, number: line.stream)
        if let last = unconfirmed.removeValue(forKey: stream.task), time > last { gaps.append(stream.task) }
        guard isNew(time, in: stream) else { return nil }
        marks[stream] = time
        // Past lines arrive in time order, so the first is the oldest.
        if hasTail, start == nil { start = time }
        return shown.frame
    }

    private func isNew(_ time: Timestamp, in stream: Stream) -> Bool {
        guard let resumedAt else { return true }
        if let mark = resumedAt[stream] { return time > mark }
        return time >= (start ?? time)
    }
}
