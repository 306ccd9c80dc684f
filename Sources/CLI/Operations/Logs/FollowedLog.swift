package import ByteStreams
import DockerSchema
import Primitives
import StackClient
package import SwarmClient

/// The requests for a followed log: the first, and those that continue after the lines that were shown. Pure.
package struct LogPosition {
    private let asked: LogRequest
    var marks: LogMarks

    /// Whether the lines can be told apart without changing the output. The daemon ends each line that has a prefix with
    /// a newline, which output without prefixes must not gain.
    package static func canResume(_ request: LogRequest) -> Bool {
        request.follows && (request.hasTimes || request.hasDetails)
    }

    /// - Parameter start: the daemon's time, for a request without past lines; otherwise nil.
    init(_ asked: LogRequest, start: Timestamp?) {
        self.asked = asked
        marks = LogMarks(
            start: start, hasTail: (Int(asked.tail) ?? -1) >= 0, showsTimes: asked.hasTimes,
            showsDetails: asked.hasDetails)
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
        var next = request
        next.tail = "all"
        guard let since = marks.resume() else { return next }
        next.parameters.removeAll { $0.0 == "since" }
        next.parameters.append(("since", since.rfc3339))
        return next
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

    /// Calls `show` with the lines of each chunk, until the log ends or the daemon stays away.
    ///
    /// - Parameter show: must print none of the lines if it throws, because they are asked for again.
    package mutating func read(_ show: ([Frame]) async throws -> Void) async throws {
        var response = try await engine.logs(position.request)
        var outageStart: ContinuousClock.Instant?
        while true {
            let opened = ContinuousClock.now
            guard let loss = try await readUntilLoss(response, show) else {
                if position.marks.gaps.isEmpty { return }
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
        _ response: LogResponse, _ show: ([Frame]) async throws -> Void
    ) async throws -> CommandFailure? {
        var current: LogMarks = position.marks
        defer { position.marks = current }
        var hasDaemonError = false
        do {
            try await response.read(inLines: response.request.isTerminal) { frames in
                var next: LogMarks = current
                try await show(next.admit(frames))
                let known: Int = current.gaps.count
                current = next
                if frames.contains(where: { $0.isDaemonError(inTerminal: response.request.isTerminal) }) {
                    hasDaemonError = true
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
