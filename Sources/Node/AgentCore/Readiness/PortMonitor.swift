import ClusterModel
import Primitives

/// Tracks the ports at which a running task listens, and applies ``ServingRule`` to its status.
struct PortMonitor: Sendable {
    private let routed: Set<UInt16>
    private let entry: Set<UInt16>
    private let startedAt: Instant
    /// Added to all waiting times, so that a task that served before swarmd restarted does not wait again.
    private let waited: Duration
    private var open: Set<UInt16>
    private var firstEntryPortAt: Instant?
    private var verdict = ServingRule.Verdict.serves
    /// Whether the task has passed the rule. It keeps its clients from then on, whichever ports it closes.
    private(set) var hasPassed: Bool

    /// - Returns: nil for a task to which the cluster leads no clients, or that is a job's and has no entry port.
    init?(_ record: TaskRecord, now: Instant) {
        let (task, status) = (record.task, record.status)
        routed = Set(task.httpPorts(in: status.container).values)
        entry = task.entryPorts(in: status.container)
        if task.networks.isEmpty && routed.isEmpty || task.isOfJob && entry.isEmpty { return nil }
        startedAt = now
        waited = status.isServing || status.isInMaintenance ? AgentLimits.listenTimeout : .zero
        open = Set(status.container?.listeningPorts ?? [])
        hasPassed =
            status.state == .running && !status.isUnready && !status.lacksPort
            && status.statedCause?.name != TaskCause.awaitingListener.rawValue
    }

    mutating func onScan(_ ports: Set<UInt16>, now: Instant) {
        open = ports
        if firstEntryPortAt == nil, !entry.isDisjoint(with: ports) { firstEntryPortAt = now }
    }

    /// The delay of the next scan. It grows with the task's age, since most programs open their ports at the start.
    ///
    /// - Parameter count: the number of monitored tasks on this node.
    func scanDelay(among count: Int, now: Instant) -> Duration {
        let age = now - startedAt
        let share = AgentLimits.portScanInterval * count
        if verdict != .serves {
            let usual = AgentLimits.awaitedPortScanInterval
            if age < AgentLimits.listenTimeout { return max(AgentLimits.portScanInterval, min(age / 2, usual)) }
            return max(usual, min(share, ModelLimits.readinessStartInterval))
        }
        let isComplete = !open.isEmpty && entry.isSubset(of: open)
        return max(share, min(isComplete ? age : age / 16, AgentLimits.maxPortScanInterval))
    }

    /// - Parameters:
    ///   - status: the status by the task's checks alone.
    ///   - record: the task with its last reported status.
    mutating func judged(_ status: TaskStatus, of record: TaskRecord, otherServes: Bool, now: Instant) -> TaskStatus {
        var status = status
        if !hasPassed {
            let isChecked = status.container.map { $0.health != .none || $0.isReady != nil } ?? false
            let rule = ServingRule(
                routed: routed, entry: entry, predecessor: record.task.predecessorPorts, isChecked: isChecked,
                version: record.task.serviceVersion)
            let age = (now - startedAt) + waited
            verdict = rule.verdict(
                open: open, age: age, openFor: (now - (firstEntryPortAt ?? now)) + waited, otherServes: otherServes)
            if status.isServing {
                hasPassed = verdict == .serves
                if !hasPassed { restrict(&status, after: record.status, age: age) }
            }
        }
        // Managers use only the ports of serving tasks, and each change costs them a write.
        if status.isServing {
            let ranked = open.intersection(entry).sorted() + open.subtracting(entry).sorted()
            status.container?.listeningPorts = ranked.prefix(ModelLimits.listeningPorts).sorted()
        }
        return status
    }

    private func restrict(_ status: inout TaskStatus, after former: TaskStatus, age: Duration) {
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
        let list = verdict.awaited.sorted().map(\.description).joined(separator: ", ")
        status.message = "waiting until it listens at port \(list)"
        let cause: TaskCause = verdict.failsUpdate ? .portClosed : .awaitingListener
        let isNowhere = verdict.isMaintenance || verdict.failsUpdate && open.isEmpty
        status.statedCause = Cause(cause, subject: isNowhere ? TaskCause.nowhere : "")
        if status.state == .running && !status.isServing || age >= AgentLimits.listenTimeout {
            status.error = "clients cannot reach port \(list): the program has to listen there, at 0.0.0.0"
        }
    }
}
