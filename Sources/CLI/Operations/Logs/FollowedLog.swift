package import ByteStreams
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

/// Records which lines of a followed log were shown, so that a later request continues after them. Pure.
///
/// Times increase within the log of a task, but not across tasks, so each task has its own mark.
package struct LogPosition {
    typealias Frame = LogDemultiplexer.Frame

    private struct Stream: Hashable {
        var task: String
        var number: UInt8
    }

    private let asked: LogRequest
    /// Whether `--tail` may have left out lines.
    private let hasTail: Bool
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
    private(set) var gaps: [String] = []

    /// Whether the lines can be told apart without changing the output. The daemon ends each line that has a prefix with
    /// a newline, which output without prefixes must not gain.
    package static func canResume(_ request: LogRequest) -> Bool {
        request.follows && (request.hasTimes || request.hasDetails)
    }

    /// - Parameter start: the daemon's time, for a request without past lines; otherwise nil.
    init(_ asked: LogRequest, start: Timestamp?) {
        self.asked = asked
        self.start = start
        hasTail = (Int(asked.tail) ?? -1) >= 0
    }

    /// The first request. Its lines have times and tasks, whether or not the user asked for them.
    var request: LogRequest {
        var request = asked
        (request.hasTimes, request.hasDetails) = (true, true)
        return request
    }

    /// Returns the request that continues the log. It begins where the first did, because a task without a mark may have
    /// lines from any time since then.
    mutating func resume() -> LogRequest {
        resumedAt = marks
        unconfirmed = Dictionary(marks.map { ($0.key.task, $0.value) }, uniquingKeysWith: max)
        var next = request
        next.tail = "all"
        guard let start else { return next }
        let since = min(start, marks.values.min() ?? start)
        next.parameters.removeAll { $0.0 == "since" }
        next.parameters.append(("since", since.rfc3339))
        return next
    }

    /// Passes the line to `show` in the form that the user asked for, unless it was shown or left out before. A line
    /// counts as shown once `show` has returned.
    mutating func pass(_ frame: Frame, to show: (Frame) async throws -> Void) async throws {
        guard let line = PrefixedLogLine(frame, hasTime: true, hasDetails: true),
            let time = Timestamp(rfc3339: line.time ?? "")
        else { return try await show(frame) }
        var shown = line
        if !asked.hasTimes { shown.time = nil }
        if !asked.hasDetails { shown.details = nil }
        // A notice names a task, but has the manager's time.
        if line.isNotice { return try await show(shown.frame) }
        let stream = Stream(task: line.task, number: line.stream)
        if let last = unconfirmed.removeValue(forKey: line.task), time > last { gaps.append(line.task) }
        guard isNew(time, in: stream) else { return }
        try await show(shown.frame)
        marks[stream] = time
        // Past lines arrive in time order, so the first is the oldest.
        if hasTail, start == nil { start = time }
    }

    private func isNew(_ time: Timestamp, in stream: Stream) -> Bool {
        guard let resumedAt else { return true }
        if let mark = resumedAt[stream] { return time > mark }
        return time >= (start ?? time)
    }
}

/// Follows the log of a service or task across restarts of the daemon.
package struct FollowedLog {
    package typealias Frame = LogDemultiplexer.Frame

    private let engine: EngineClient
    private var position: LogPosition

    package init(_ request: LogRequest, _ engine: EngineClient) async throws {
        var start: Timestamp?
        if Int(request.tail) == 0 {
            let info = try await engine.get(["info"], as: Docker.Info.self)
            start = Timestamp(rfc3339: info.SystemTime) ?? LocalTime.now
        }
        self.engine = engine
        position = LogPosition(request, start: start)
    }

    /// Calls `show` with each line, until the log ends or the daemon stays away.
    package mutating func read(_ show: (Frame) async throws -> Void) async throws {
        var response = try await engine.logs(position.request)
        var outageStart: ContinuousClock.Instant?
        while true {
            let opened = ContinuousClock.now
            guard let loss = try await readUntilLoss(response, show) else {
                if position.gaps.isEmpty { return }
                throw LogResponse.incomplete
            }
            // A stream that breaks at once belongs to the same outage, so that the attempts end.
            if ContinuousClock.now - opened >= .seconds(CommandLimits.steadyLogSeconds) { outageStart = nil }
            if outageStart == nil { DaemonRestart.announce() }
            let start = outageStart ?? ContinuousClock.now
            outageStart = start
            let request = position.resume()
            response = try await reopen(request, after: loss, until: start + .seconds(ClientLimits.restartSeconds))
        }
    }

    /// - Returns: how the daemon went away; nil if the log has ended.
    private mutating func readUntilLoss(
        _ response: LogResponse, _ show: (Frame) async throws -> Void
    ) async throws -> CommandFailure? {
        var current = position
        defer { position = current }
        var hasDaemonError = false
        do {
            try await response.read(inLines: response.request.isTerminal) { frames in
                let known = current.gaps.count
                for frame in frames {
                    try await current.pass(frame, to: show)
                    if frame.isDaemonError(inTerminal: response.request.isTerminal) { hasDaemonError = true }
                }
                for task in current.gaps[known...] {
                    Console.error("lines of task \(task) may be missing: its log was rotated while the daemon was away")
                }
            }
        } catch let failure as CommandFailure {
            guard FollowedLog.isOutage(failure) else { throw failure }
            return failure
        } catch {
            guard Disconnection(error) != nil else { throw error }
            // The daemon breaks off a terminal's log after it has reported an error.
            if !hasDaemonError { return CommandFailure("the connection to the daemon was lost: \(error)") }
        }
        // A daemon that shuts down may end the stream as if the log were complete.
        do {
            try await engine.send("GET", Array(response.request.path.dropLast()))
            return nil
        } catch let failure as CommandFailure {
            return FollowedLog.isOutage(failure) ? failure : nil
        }
    }

    private func reopen(
        _ request: LogRequest, after loss: CommandFailure, until deadline: ContinuousClock.Instant
    ) async throws -> LogResponse {
        var last = loss
        while ContinuousClock.now < deadline {
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            do {
                return try await engine.logs(request)
            } catch let failure as CommandFailure where FollowedLog.isOutage(failure) {
                last = failure
            }
        }
        throw last
    }

    /// A manager answers with 503 while it starts or stops.
    private static func isOutage(_ failure: CommandFailure) -> Bool {
        failure.disconnection != nil || failure.httpStatus == 503
    }
}
