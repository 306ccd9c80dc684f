public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The loads of all nodes, ordered by id, with the sums and the order that a placement would otherwise scan them for.
public struct LoadTable: RandomAccessCollection, Sendable {
    /// The parts of a ``Candidate`` that are the same for all services.
    struct Rank: Comparable, Sendable {
        let occupancy: Int64
        let totalTasks: Int
        let index: Int

        static func < (a: Rank, b: Rank) -> Bool {
            (a.occupancy, a.totalTasks, a.index) < (b.occupancy, b.totalTasks, b.index)
        }
    }

    private var loads: [NodeLoad]
    private let indexes: [NodeID: Int]
    private var totals: [ServiceID: Int] = [:]
    /// All nodes, emptiest first, as of the last ``rank()``.
    private(set) var ranking: [Rank] = []
    /// The nodes that have changed since then, as a list and as a flag for each node.
    private var moved: [Int]
    private var isMoved: [Bool]

    /// - Parameter loads: ordered by id.
    init(_ loads: [NodeLoad]) {
        self.loads = loads
        indexes = Dictionary(uniqueKeysWithValues: loads.indices.lazy.map { (loads[$0].id, $0) })
        moved = Array(loads.indices)
        isMoved = Array(repeating: true, count: loads.count)
        for load in loads { addToTotals(load, sign: 1) }
    }

    /// Counts all tasks in one scan, which is several times as fast as looking up those of each node.
    init(_ tables: ClusterTables) {
        var loads = tables.nodes.sorted.map { NodeLoad($0, countedAt: tables.index) }
        let indexes = Dictionary(uniqueKeysWithValues: loads.indices.map { (loads[$0].id, $0) })
        // The order of tasks matters for generic resources, so their nodes are counted in order.
        var ordered: Set<Int> = []
        tables.tasks.forEachUnordered { task in
            guard let index = task.countingNode.flatMap({ indexes[$0] }) else { return }
            if task.genericResources.isEmpty { loads[index].add(task) } else { ordered.insert(index) }
        }
        for index in ordered { loads[index] = NodeLoad(loads[index].node, tables) }
        self.init(loads)
    }

    /// The loads of at least these nodes, for questions about them alone.
    public init(of nodes: Set<NodeID>, _ tables: ClusterTables) {
        if nodes.count > tables.nodes.count / 2 {
            self.init(tables)
        } else {
            self.init(nodes.sorted().compactMap { tables.nodes[$0] }.map { NodeLoad($0, tables) })
        }
    }

    public var startIndex: Int { 0 }
    public var endIndex: Int { loads.count }
    public subscript(index: Int) -> NodeLoad { _read { yield loads[index] } }

    func position(of node: NodeID?) -> Int? { node.flatMap { indexes[$0] } }

    /// The sum of ``NodeLoad/tasks(of:)`` over all nodes.
    func tasks(of service: ServiceID) -> Int { totals[service] ?? 0 }

    /// - Parameter body: may change the number of tasks of `service` only.
    mutating func change(at index: Int, for service: ServiceID, _ body: (inout NodeLoad) -> Void) {
        let before = loads[index].tasks(of: service)
        body(&loads[index])
        totals.add(loads[index].tasks(of: service) - before, for: service)
        markMoved(index)
    }

    mutating func replace(at index: Int, by load: NodeLoad) {
        addToTotals(loads[index], sign: -1)
        addToTotals(load, sign: 1)
        loads[index] = load
        markMoved(index)
    }

    /// Takes a node's new state; see ``NodeLoad/update(_:)``.
    mutating func update(_ node: Node, at index: Int) -> Bool {
        markMoved(index)
        return loads[index].update(node)
    }

    /// Brings ``ranking`` up to date by merging the changed nodes into it.
    mutating func rank() {
        if moved.isEmpty { return }
        let changed = moved.map { Rank(occupancy: loads[$0].occupancy, totalTasks: loads[$0].taskCount, index: $0) }
        var rest = changed.sorted()[...]
        var merged: [Rank] = []
        merged.reserveCapacity(loads.count)
        for rank in ranking where !isMoved[rank.index] {
            while let first = rest.first, first < rank { merged.append(rest.removeFirst()) }
            merged.append(rank)
        }
        merged += rest
        ranking = merged
        for index in moved { isMoved[index] = false }
        moved = []
    }

    private mutating func markMoved(_ index: Int) {
        if isMoved[index] { return }
        isMoved[index] = true
        moved.append(index)
    }

    private mutating func addToTotals(_ load: NodeLoad, sign: Int) {
        for (service, count) in load.tasks { totals.add(sign * count, for: service) }
    }

    /// Describes a difference from a table that was counted anew; nil if there is none.
    func difference(from counted: LoadTable) -> String? {
        if map(\.id) != counted.map(\.id) { return "the scheduler's list of nodes is outdated" }
        if let index = indices.first(where: { !loads[$0].counts(like: counted[$0]) }) {
            return "the scheduler's load of node \(loads[index].id) is \(loads[index]), and not \(counted[index])"
        }
        var (own, other) = (self, counted)
        own.rank()
        other.rank()
        return totals == counted.totals && own.ranking == other.ranking ? nil : "the scheduler's sums are outdated"
    }
}

extension ClusterTables {
    /// A few nodes that match the demand. If one of them has room, the tasks of the others need not be counted.
    public func sampleOfNodes(for demand: Demand) -> Set<NodeID> {
        var found: [NodeID] = []
        nodes.forEachUnordered { if $0.isAvailable, demand.mismatch(with: $0) == nil { found.append($0.id) } }
        return Set(found.sorted().prefix(OrchestrationLimits.sampledNodes))
    }
}

extension Dictionary where Value == Int {
    /// Changes a count, and drops it at zero.
    public mutating func add(_ amount: Int, for key: Key) {
        if amount == 0 { return }
        guard let index = index(forKey: key) else {
            self[key] = amount
            return
        }
        values[index] += amount
        if values[index] == 0 { self[key] = nil }
    }
}
