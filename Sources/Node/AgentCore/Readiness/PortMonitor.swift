import ClusterModel
import NodeExchange
import Primitives

/// Tracks the ports at which a running task listens, and applies ``ServingRule`` to its status.
struct PortMonitor: Sendable {
    private let routed: Set<UInt16>
    private let entry: Set<UInt16>
    let startedAt: Instant
    /// Added to all waiting times, so that a task that served before swarmd restarted does not wait again.
    private let waited: Duration
    private var open: Set<UInt16>
    /// The ports that the image of a stack's task exposes, until it listens at one of them.
    private var unopened: Set<UInt16>
    /// The last reported ports that were not empty. A server closes its ports some time before it exits.
    private(set) var lastReported: [UInt16]?
    /// See ``PortMismatch/local``; nil until the first scan of a task that has already waited.
    private var local: [UInt16: String]?
    private var onLoopbackSince: Instant?
    var firstAnswer: FirstAnswerMonitor?
    var visitors: VisitorCheck?
    /// The opposite of ``Agent/dependenciesListen(_:)`` at the last scan that found ``hasRequest``.
    var awaitsDependency = false
    private var firstEntryPortAt: Instant?
    private var verdict = ServingRule.Verdict.serves
    /// Whether the task has passed the rule. It keeps its clients from then on, whichever ports it closes.
    private(set) var hasPassed: Bool
    /// Whether it got clients without a first answer. It is asked further, since its successor must answer if it does.
    private var isLate: Bool = false
    /// Whether the task has served before swarmd restarted, without a recorded answer to a visitor.
    private(set) var isUnrecorded: Bool
    /// Set while the task has left its clients to others, because its sidecar has closed all entry ports.
    private var hasYielded = false

    /// - Parameter owner: for a sidecar. Its new version has to keep the owner's entry ports open.
    /// - Returns: nil for a task to which the cluster leads no clients, or that is a job's and has no entry port.
    init?(_ record: TaskRecord, owner: TaskRecord? = nil, traits: ServiceTraits? = nil, now: Instant) {
        let (task, status) = (record.task, record.status)
        routed = Set(task.httpPorts(in: status.container).values)
        if let owner, let former = task.predecessorPorts, former.taskVersion != task.serviceVersion {
            entry = owner.task.entryPorts(in: owner.status.container).intersection(former.ports)
        } else {
            entry = task.entryPorts(in: status.container)
        }
        if task.networks.isEmpty && routed.isEmpty && task.ownerTask == nil || task.isOfJob && entry.isEmpty {
            return nil
        }
        startedAt = now
        unopened = task.spec.stack.isEmpty ? [] : record.imagePorts
        waited = status.isServing || status.isInMaintenance ? AgentLimits.listenTimeout : .zero
        open = Set(status.container?.listeningPorts ?? [])
        hasPassed =
            status.state == .running && !status.isUnready && !status.lacksPort
            && status.statedCause?.name != TaskCause.awaitingListener.rawValue
        if waited == .zero { local = [:] }
        isUnrecorded = hasPassed && status.container?.admittedAddresses.isEmpty != false && status.findings.isEmpty
        if hasPassed { return }
        firstAnswer = FirstAnswerMonitor(record, isGuessed: traits?.isRequestGuessed == true, now: now)
        visitors = VisitorCheck(record, traits: traits)
    }

    mutating func onScan(_ ports: Set<UInt16>, local: [UInt16: String], now: Instant) {
        open = ports
        if !unopened.isDisjoint(with: ports) { unopened = [] }
        self.local = local
        onLoopbackSince = mismatch(entry.subtracting(ports)).isOnLoopback ? onLoopbackSince ?? now : nil
        if firstEntryPortAt == nil, !entry.isDisjoint(with: ports) { firstEntryPortAt = now }
    }

    /// Asks a task again that was too slow at its start. Its answer decides how long its successor is held back.
    mutating func repeatVisit(_ record: TaskRecord, traits: ServiceTraits) {
        guard traits.routeRequest != nil else { return }
        isUnrecorded = false
        visitors = VisitorCheck(record, traits: traits)
    }

    /// The request for the task's first answer, if one is due.
    mutating func dueProbe(now: Instant) -> Readiness? {
        guard mayAsk else { return nil }
        if let port = visitors?.port, open.contains(port) { return visitors?.dueProbe(now: now) }
        guard unansweredPort != nil, !hasPassed || isLate && now - startedAt < ModelLimits.startPeriod else {
            return nil
        }
        return firstAnswer?.dueProbe(now: now)
    }

    var hasRequest: Bool { (!hasPassed || isLate) && unansweredPort != nil || visitors?.isFinished == false }

    /// Before the dependencies listen, a request is sent only if clients are kept away until its answer.
    private var mayAsk: Bool { !awaitsDependency || !verdict.takesClients && verdict.awaited.isSubset(of: open) }

    private var unansweredPort: UInt16? {
        firstAnswer.flatMap { !$0.isAnswered && open.contains($0.port) ? $0.port : nil }
    }

    private func mismatch(_ closed: Set<UInt16>) -> PortMismatch {
        PortMismatch(closed: closed, routed: routed, open: open, local: local ?? [:])
    }

    /// A sidecar's server ends without the task that has its ports, so that task has to pass the rule again.
    mutating func followSidecars(otherServes: Bool) {
        hasYielded = firstEntryPortAt != nil && entry.isDisjoint(with: open) && (hasYielded || otherServes)
        if hasYielded { hasPassed = false }
    }

    /// The delay of the next scan. It grows with the task's age, since most programs open their ports at the start.
    ///
    /// - Parameter count: the number of monitored tasks on this node.
    func scanDelay(among count: Int, now: Instant) -> Duration {
        let age = now - startedAt
        let share = AgentLimits.portScanInterval * count
        if verdict != .serves || isLate && hasRequest && age < ModelLimits.startPeriod {
            let usual = AgentLimits.awaitedPortScanInterval
            if age < AgentLimits.listenTimeout { return max(AgentLimits.portScanInterval, min(age / 2, usual)) }
            return max(usual, min(share, ModelLimits.readinessStartInterval))
        }
        let isComplete = !open.isEmpty && entry.isSubset(of: open) && unopened.isEmpty
        return max(share, min(isComplete ? age : age / 16, AgentLimits.maxPortScanInterval))
    }

    /// - Parameters:
    ///   - status: the status by the task's checks alone.
    ///   - record: the task with its last reported status.
    mutating func judged(_ status: TaskStatus, of record: TaskRecord, otherServes: Bool, now: Instant) -> TaskStatus {
        var status = status
        status.container?.findings.formUnion(firstAnswer?.findings ?? visitors?.findings ?? [])
        if let admitted = firstAnswer?.admittedAddresses ?? visitors?.admittedAddresses, !admitted.isEmpty {
            status.container?.admittedAddresses = admitted
        }
        if !hasPassed {
            let isChecked = status.container.map { $0.health != .none || $0.isReady != nil } ?? false
            let rule = ServingRule(
                routed: routed, entry: entry, predecessor: record.task.predecessorPorts, isChecked: isChecked,
                version: record.task.serviceVersion, isOnLoopback: onLoopbackSince != nil)
            let age = (now - startedAt) + waited
            let openFor: Duration = (now - (firstEntryPortAt ?? now)) + waited
            verdict = rule.verdict(open: open, age: age, openFor: openFor, otherServes: otherServes)
            if verdict == .serves, let port = unansweredPort {
                awaitAnswer(at: port, of: record.task, openFor: openFor, otherServes: otherServes)
            }
            if hasYielded, entry.isDisjoint(with: open) { verdict = .init(takesClients: false, awaited: entry) }
            if status.isServing {
                hasPassed = verdict == .serves
                if !hasPassed { restrict(&status, after: record.status, age: age, now: now) }
            }
        }
        if status.statedCause == nil, status.isServing || now - startedAt >= AgentLimits.listenTimeout {
            noteUnusedPorts(in: &status)
        }
        if status.statedCause == nil, !unopened.isEmpty {
            status.statedCause = Cause(TaskCause.portUnopened, subject: ExposedPorts.text(of: unopened))
        }
        // Each change costs the managers a write. They need the ports of serving tasks, and of those in a stack whose
        // first check may wait for a set-up service.
        let awaitsCheck = status.container?.health == .starting || status.container?.isReady == false
        if status.isServing || awaitsCheck && !hasPassed && !record.task.spec.stack.isEmpty {
            let ranked = open.intersection(entry).sorted() + open.subtracting(entry).sorted()
            status.container?.listeningPorts = ranked.prefix(ModelLimits.listeningPorts).sorted()
            if !open.isEmpty { lastReported = status.container?.listeningPorts }
        }
        return status
    }

    /// Keeps clients from a task without a first answer: while a task of a version that has answered serves, and otherwise
    /// for ``AgentLimits/firstAnswerTimeout``.
    private mutating func awaitAnswer(at port: UInt16, of task: ClusterTask, openFor: Duration, otherServes: Bool) {
        let isOverdue: Bool = openFor >= AgentLimits.firstAnswerTimeout || waited > .zero
        let hasAnsweredBefore: Bool =
            task.predecessorPorts?.admittedAddresses.isEmpty == false || firstAnswer?.predecessorAdmits != nil
        isLate = isOverdue && !hasAnsweredBefore
        if isLate { return }
        let isReturn: Bool = !otherServes && task.isReturn(at: port)
        // A page for maintenance is no fault. Other errors are still reported, and fail a forced update.
        if isReturn, awaitsDependency || firstAnswer?.kindOfFault == .unavailable { return }
        verdict = ServingRule.Verdict(
            takesClients: isReturn || isOverdue && !otherServes, awaited: [port],
            failsUpdate: task.predecessorPorts != nil)
    }

    /// Names closed routes, and published ports if all are closed, of a program that listens elsewhere.
    private func noteUnusedPorts(in status: inout TaskStatus) {
        let found = mismatch(entry.isDisjoint(with: open) ? entry : routed.subtracting(open))
        if found.closed.isEmpty || found.listensNowhere { return }
        status.message = found.text
        status.cause = .portUnused
    }

    private func restrict(_ status: inout TaskStatus, after former: TaskStatus, age: Duration, now: Instant) {
        if !verdict.takesClients {
            status.isServing = false
            if status.container?.isReady != nil {
                status.container?.isReady = false
            } else if former.state < .running, !verdict.isMaintenance {
                status.state = .starting
            }
        }
        if status.state == .starting, age < AgentLimits.unreportedPortWait {
            // Most programs listen within this time, and their start then needs no further report.
            (status.message, status.statedCause) = (former.message, former.statedCause)
            status.setError(former.unquotedError, quoting: former.quote)
            status.timestamp = former.timestamp
            return
        }
        let cause: TaskCause = verdict.failsUpdate ? .portClosed : .awaitingListener
        let (found, isOverdue) = (mismatch(verdict.awaited), age >= AgentLimits.listenTimeout)
        let list = PortMismatch.list(verdict.awaited)
        if verdict.awaited.isSubset(of: open) {
            let fault = isOverdue ? firstAnswer?.fault : nil
            status.message = "waiting until it answers at port \(list)"
            if let refusal = firstAnswer?.refusal(at: now) {
                status.statedCause = Cause(cause, subject: refusal.isLasting ? ListenerFault.refusal.rawValue : "")
                if isOverdue { status.error = refusal.error }
                return
            }
            status.statedCause = Cause(cause, subject: fault == nil ? "" : firstAnswer?.kindOfFault.rawValue ?? "")
            if isOverdue { status.setError("not ready", quoting: ": \(fault ?? "port \(list) has not answered yet")") }
            return
        }
        status.message = "waiting until it listens at port \(list)"
        status.statedCause = Cause(cause, subject: subject(of: found, isOverdue: isOverdue, now: now))
        if status.state == .running && !status.isServing || isOverdue { status.error = found.text }
    }

    private func subject(of found: PortMismatch, isOverdue: Bool, now: Instant) -> String {
        if found.isOnLoopback {
            return now - (onLoopbackSince ?? now) >= AgentLimits.loopbackTimeout ? ListenerFault.loopback.rawValue : ""
        }
        if verdict.isMaintenance { return TaskCause.nowhere }
        if isOverdue, !found.listensNowhere {
            return (open.isEmpty ? ListenerFault.otherLocalPort : .otherPort).rawValue
        }
        return verdict.failsUpdate && open.isEmpty && local != nil ? TaskCause.nowhere : ""
    }
}

extension ClusterTask {
    /// Whether its version has served at this port before, so that other paths may work despite a bad first answer.
    fileprivate func isReturn(at port: UInt16) -> Bool {
        predecessorPorts.map { $0.taskVersion >= serviceVersion && $0.ports.contains(port) } ?? false
    }
}
