import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Leads moves of volumes through their phases, starts them for drained nodes, keeps a standby copy of the volumes that
/// ask for one, and hands the volumes of lost nodes over to these copies.
///
/// Besides the callers of ``VolumeMoves``, this is the only writer of `Cluster.transfers`. It also writes the
/// successors of tasks whose volumes move, and stops those tasks.
public struct VolumesLoop: ControlLoop, FencingLoop {
    public var steadySince = Timestamp.zero
    /// By source node.
    private var agenda = Agenda<NodeID>()
    /// The services that ask for a standby copy.
    private var protected: Set<ServiceID> = []
    /// Nodes with volumes that wait for a target.
    private var searching: Set<NodeID> = []
    private var budget = DrainBudget()

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        budget.beginRun(tables)
        let due = agenda.take(touched(tables, changes), now: now)
        guard !due.isEmpty, var cluster = tables.cluster else { return LoopOutput(wakeAt: agenda.nextWake) }
        var pass = TransferPass(tables, now: now, steadySince: steadySince)
        pass.budget = budget
        for id in due {
            let before = (pass.transfers, pass.batch.count)
            let outcome = pass.visit(id, &random)
            agenda.wake(id, at: outcome.wakeAt)
            if outcome.lacksTarget { searching.insert(id) } else { searching.remove(id) }
            if before != (pass.transfers, pass.batch.count) { agenda.repeatNextRun(id) }
        }
        budget = pass.budget
        var transactions = pass.batch.transactions(at: now)
        if pass.transfers != cluster.transfers {
            cluster.transfers = pass.transfers
            transactions.append(Transaction([.update(.cluster(cluster), bySpec: false)], time: now))
        }
        return LoopOutput(transactions: transactions, wakeAt: agenda.nextWake)
    }

    private mutating func touched(_ tables: ClusterTables, _ changes: [StateChange]?) -> Set<NodeID> {
        let transfers = tables.transfers
        guard let changes else {
            protected = []
            tables.services.forEachUnordered { if $0.spec.standbyInterval != nil { protected.insert($0.id) } }
            var all = Set(transfers.map(\.source))
            tables.nodes.forEachUnordered { if !$0.volumes.isEmpty { all.insert($0.id) } }
            return all
        }
        var touched: Set<NodeID> = []
        var sources: [ServiceID: [NodeID]] = [:]
        for transfer in transfers {
            for slot in transfer.slots { sources[slot.service, default: []].append(transfer.source) }
        }
        // The sources to check when a task of a node changes.
        var watchers: [NodeID: [NodeID]] = [:]
        for transfer in transfers {
            watchers[transfer.phase == .cancelled ? transfer.target : transfer.source, default: []].append(
                transfer.source)
        }
        // A held copy depends on nodes and services that its transfer does not name.
        let holding = transfers.filter(\.keepsCopy).map(\.source)
        for change in changes {
            switch change.after ?? change.before {
            case .task(let task):
                if let nodes = sources[task.serviceID] { touched.formUnion(nodes) }
                guard let node = task.nodeID else { continue }
                touched.formUnion(watchers[node] ?? [])
                if protected.contains(task.serviceID) { touched.insert(node) }
            case .node(let node):
                touched.formUnion(holding)
                if !node.volumes.isEmpty { touched.insert(node.id) }
                touched.formUnion(transfers.filter { $0.source == node.id || $0.target == node.id }.map(\.source))
                if case .node(let before) = change.before, before.takesTasks(like: node),
                    before.volumes.count == node.volumes.count
                {
                    continue
                }
                touched.formUnion(searching)
            case .service(let service):
                touched.formUnion((sources[service.id] ?? []) + holding)
                guard tables.services[service.id]?.spec.standbyInterval != nil else {
                    protected.remove(service.id)
                    continue
                }
                protected.insert(service.id)
                touched.formUnion(tables.tasks(of: service.id).compactMap(\.nodeID) + transfers.map(\.source))
            case .cluster(let cluster):
                touched.formUnion(cluster.transfers.map(\.source) + searching)
            default: break
            }
        }
        return touched
    }
}
