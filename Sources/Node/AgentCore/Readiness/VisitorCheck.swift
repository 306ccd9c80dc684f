import ClusterModel
import NodeExchange
import Primitives

/// Asks a stack's new task as a visitor of its route, and compares the answer with its predecessor's.
///
/// It covers the tasks without a ``FirstAnswer`` or a readiness probe, and keeps no client away. A healthy application
/// may refuse the request, so a refusal is a finding only if the predecessor admitted it.
struct VisitorCheck: Sendable {
    /// The statuses of a program that is still loading.
    private static let loadingStatuses: ClosedRange<UInt16> = 502...504

    let port: UInt16
    private let request: FirstAnswer
    private let wasAdmitted: Bool
    private var isPending: Bool = false
    private var firstAskedAt: Instant?
    private var retryAt: Instant?
    private(set) var isFinished: Bool = false
    /// See ``ContainerStatus/admittedAddresses``.
    private(set) var admittedAddresses: [String] = []
    private(set) var findings: TaskFindings = []

    init?(_ record: TaskRecord, traits: ServiceTraits?) {
        let task = record.task
        let container = task.spec.container
        guard !task.spec.stack.isEmpty, !task.isOfJob, task.ownerTask == nil, container.readiness == nil,
            container.firstAnswer == nil, !container.runsDatabaseServer,
            let request = traits?.routeRequest.flatMap({ FirstAnswer($0) }),
            let port = task.httpPorts(in: record.status.container)[request.port]
        else { return nil }
        self.port = port
        self.request = request
        wasAdmitted = task.comparedVersion?.admittedAddresses.contains(request.address) == true
    }

    mutating func dueProbe(now: Instant) -> Readiness? {
        guard !isFinished, !isPending, retryAt ?? now <= now else { return nil }
        isPending = true
        firstAskedAt = firstAskedAt ?? now
        return request.probe(at: port)
    }

    mutating func onAnswer(_ answer: ProbeAnswer, now: Instant) {
        guard isPending else { return }
        isPending = false
        if answer.fault != nil {
            let hasTime = now - (firstAskedAt ?? now) < AgentLimits.firstAnswerTimeout
            isFinished = !(hasTime && Self.loadingStatuses.contains(answer.httpStatus ?? 0))
            retryAt = now + AgentLimits.visitInterval
            return
        }
        isFinished = true
        if let refusal = answer.refusal {
            if wasAdmitted { findings = refusal.union(.lostVisitors) }
        } else {
            admittedAddresses = [request.address]
        }
    }
}
