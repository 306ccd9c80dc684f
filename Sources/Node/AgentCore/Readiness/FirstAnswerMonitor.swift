import ClusterModel
import Primitives

/// Repeats a new task's ``FirstAnswer`` request until it succeeds once.
struct FirstAnswerMonitor: Sendable {
    let port: UInt16
    private var monitor: ReadinessMonitor
    private var askedAt: Instant
    private var hasTimedOut = false
    private let address: String
    /// The present refusal of a request that the predecessor passes.
    private var refusal: (kind: TaskFindings, since: Instant)?
    private(set) var predecessorAdmits: Bool?
    /// Whether a refusal is only a finding: see ``ServiceTraits/isRequestGuessed``.
    private let isGuessed: Bool
    /// Both are empty until the task has answered.
    private(set) var findings: TaskFindings = []
    var admittedAddresses: [String] { isAnswered && findings.isEmpty ? [address] : [] }

    /// - Returns: nil if the task has a readiness probe, no such label, or no route to the label's port.
    init?(_ record: TaskRecord, isGuessed: Bool, now: Instant) {
        guard let request = record.task.spec.container.firstAnswer,
            let port = record.task.httpPorts(in: record.status.container)[request.port]
        else { return nil }
        (self.port, address, askedAt) = (port, request.address, now)
        self.isGuessed = isGuessed
        monitor = ReadinessMonitor(request.probe(at: port), isReady: false, now: now)
    }

    var isAnswered: Bool { monitor.isReady }
    /// The wrong answer. Silence is none: servers such as gunicorn listen while the application is still loading.
    var fault: String? { hasTimedOut || monitor.fault.isEmpty ? nil : monitor.fault }
    var kindOfFault: ListenerFault { monitor.isUnavailable == true ? .unavailable : .badAnswer }

    /// The task's error while it turns visitors away, and whether that has lasted long enough to fail its update.
    func refusal(at now: Instant) -> (error: String, isLasting: Bool)? {
        guard let (kind, since) = refusal else { return nil }
        return (kind.error(losing: address), now - since >= AgentLimits.refusalTimeout)
    }

    mutating func dueProbe(now: Instant) -> Readiness? {
        guard !isAnswered, monitor.onTick(now: now) else { return nil }
        askedAt = now
        return monitor.readiness
    }

    mutating func onAnswer(_ answer: ProbeAnswer, of task: ClusterTask, now: Instant) {
        var fault = answer.fault
        predecessorAdmits = predecessorAdmits ?? answer.predecessorAdmits
        let wasAdmitted =
            task.comparedVersion.map { predecessorAdmits ?? $0.admittedAddresses.contains(address) } == true
        if let kind = answer.refusal, wasAdmitted, !isGuessed {
            refusal = (kind, refusal?.since ?? now)
            fault = "it rejects requests"
        } else {
            refusal = nil
            if fault == nil { findings = answer.refusal?.union(wasAdmitted ? .lostVisitors : []) ?? [] }
        }
        hasTimedOut = now - askedAt >= AgentLimits.firstAnswerTimeout
        // A slow attempt would lengthen the pause, although it has cost the program nothing.
        monitor.onAnswer(fault, httpStatus: answer.httpStatus, now: hasTimedOut ? askedAt : now)
    }
}

extension FirstAnswer {
    /// - Parameter port: the task's port to which the route leads.
    func probe(at port: UInt16) -> Readiness {
        let http = Readiness.HTTP(port: port, path: path, statuses: [100...499]).visiting(host)
        return Readiness(.http(http), timeout: AgentLimits.firstAnswerTimeout)
    }
}
