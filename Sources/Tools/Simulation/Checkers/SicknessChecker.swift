import ClusterModel
import ClusterState
import Primitives

/// A fault of a worker's machine that does not stop its heartbeats.
struct Ailment {
    enum Kind: CaseIterable {
        /// The machine rejects every task.
        case fullDisk
        /// The same, for a reason that the node does not measure.
        case brokenRuntime
        /// Tasks run, and clients on other machines do not reach them.
        case firewall
        /// Tasks are not affected.
        case hungProxy
    }

    let kind: Kind
    /// The text of the node's report. It is unique, so that the checker sees whether this report has arrived.
    let mark: String
    var isMeasured = false
    var rejected: Set<TaskID> = []

    var rejectsTasks: Bool { kind == .fullDisk || kind == .brokenRuntime }
}

/// Checks a leader's decisions against what is really wrong with the machines, as far as their reports have arrived.
struct SicknessChecker {
    var ailments: [NodeID: Ailment] = [:]
    /// The machines on which a task of each service has ever failed. The leader may have reason to avoid them.
    private var failures: [ServiceID: Set<NodeID>] = [:]

    mutating func note(_ changes: [StateChange]) {
        for change in changes {
            guard case .task(let task) = change.after, [.failed, .rejected].contains(task.status.state),
                let node = task.nodeID
            else { continue }
            failures[task.serviceID, default: []].insert(node)
        }
    }

    /// - Parameter tables: the state in which the leader has decided on the changes.
    func check(_ changes: [Change], in tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        if ailments.isEmpty { return }
        var next: [ClusterTask] = []
        for case .update(.task(let task), _) in changes { next.append(task) }
        for task in next {
            guard let old = tables.tasks[task.id], task.slot > 0 else { continue }
            if old.nodeID == nil, let node = task.nodeID.flatMap({ tables.nodes[$0] }) {
                try checkPlace(of: task, on: node, beside: next, tables, coverage)
            } else if old.desiredState <= .running, task.desiredState == .shutdown, old.status.isServing {
                try checkStop(of: old, beside: next, tables, coverage)
            }
        }
    }

    private func checkPlace(
        of task: ClusterTask, on node: Node, beside next: [ClusterTask], _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        let well = tables.nodes.sorted.filter {
            isWell($0) && $0.spec.availability == .active && failures[task.serviceID]?.contains($0.id) != true
        }
        guard let other = well.first else { return }
        func isUseless(_ node: Node) -> Bool {
            reported(node) == .fullDisk || reported(node) == .firewall && !task.networks.isEmpty
        }
        if isUseless(node) {
            throw .safety("task \(task.id) goes to the sick node \(node.hostname), although \(other.hostname) is well")
        }
        if tables.nodes.sorted.contains(where: isUseless) { coverage.note(.sickNodeAvoided) }
        guard task.isOfJob else { return }
        let own = tables.tasks(of: task.serviceID)
        // A leader knows of a rejection at least as long as the job has no other task on that node.
        func hasOnlyRejected(_ id: NodeID) -> Bool {
            let there = own.filter { $0.nodeID == id }
            return there.contains { $0.status.state == .rejected }
                && there.allSatisfy { ailments[id]?.rejected.contains($0.id) == true }
        }
        let busy = (own + next).filter { $0.serviceID == task.serviceID && !$0.status.state.isTerminal }.map(\.nodeID)
        if hasOnlyRejected(node.id), let idle = well.first(where: { !busy.contains($0.id) }) {
            throw .safety(
                "\(task.serviceName) returns to \(node.hostname), which rejects it, although \(idle.hostname) is well")
        }
        if ailments.keys.contains(where: hasOnlyRejected) { coverage.note(.rejectingNodeAvoided) }
    }

    private func checkStop(
        of task: ClusterTask, beside next: [ClusterTask], _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let spec = tables.services[task.serviceID]?.spec, spec.update.order == .startFirst,
            spec.rollback.order == .startFirst, !task.networks.isEmpty,
            let node = task.nodeID.flatMap({ tables.nodes[$0] })
        else { return }
        let others = tables.tasks(in: TaskSlot(of: task)).map { other in next.last { $0.id == other.id } ?? other }
        let heirs = others.filter { $0.desiredState <= .running && $0.status.isServing }
            .compactMap { $0.nodeID.flatMap { tables.nodes[$0] } }
        guard let heir = heirs.first else { return }
        if isWell(node), heirs.allSatisfy({ reported($0) == .firewall }) {
            throw .safety("task \(task.id) serves, and is given up for one on \(heir.hostname) that no client reaches")
        }
        if tables.nodes.sorted.contains(where: { reported($0) == .firewall }) {
            coverage.note(.handedOverBesideFirewall)
        }
    }

    /// Whether the machine is well, and the managers have no outdated report that says otherwise.
    private func isWell(_ node: Node) -> Bool {
        node.status.state == .ready
            && (ailments[node.id] == nil && node.conditions.isEmpty || reported(node) == .hungProxy)
    }

    /// The machine's present ailment, if its report has arrived.
    private func reported(_ node: Node) -> Ailment.Kind? {
        ailments[node.id].flatMap { ailment in
            node.conditions.contains { $0.measured == ailment.mark } ? ailment.kind : nil
        }
    }
}
