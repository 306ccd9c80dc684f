import ClusterModel
import Primitives

/// Repeats a new task's ``FirstAnswer`` request until it succeeds once.
struct FirstAnswerMonitor: Sendable {
    let port: UInt16
    private var monitor: ReadinessMonitor
    private var askedAt: Instant
    private var hasTimedOut = false

    /// - Returns: nil if the task has a readiness probe, no such label, or no route to the label's port.
    init?(_ record: TaskRecord, now: Instant) {
        let container = record.task.spec.container
        guard container.readiness == nil, let text = container.labels[FirstAnswer.label],
            let request = FirstAnswer(text), let port = record.task.httpPorts(in: record.status.container)[request.port]
        else { return nil }
        // Without these headers, frameworks refuse or redirect the request before they run the application's code.
        let headers = ["Host": request.host, "X-Forwarded-Proto": "https"]
        let http = Readiness.HTTP(port: port, path: request.path, headers: headers, statuses: [100...499])
        let probe = Readiness(.http(http), timeout: AgentLimits.firstAnswerTimeout)
        (self.port, askedAt) = (port, now)
        monitor = ReadinessMonitor(probe, isReady: false, now: now)
    }

    var isAnswered: Bool { monitor.isReady }
    /// The wrong answer. Silence is none: servers such as gunicorn listen while the application is still loading.
    var fault: String? { hasTimedOut || monitor.fault.isEmpty ? nil : monitor.fault }
    var kindOfFault: ListenerFault { monitor.isUnavailable == true ? .unavailable : .badAnswer }

    mutating func dueProbe(now: Instant) -> Readiness? {
        guard !isAnswered, monitor.onTick(now: now) else { return nil }
        askedAt = now
        return monitor.readiness
    }

    mutating func onAnswer(_ answer: String?, httpStatus: UInt16?, now: Instant) {
        hasTimedOut = now - askedAt >= AgentLimits.firstAnswerTimeout
        // A slow attempt would lengthen the pause, although it has cost the program nothing.
        monitor.onAnswer(answer, httpStatus: httpStatus, now: hasTimedOut ? askedAt : now)
    }
}
