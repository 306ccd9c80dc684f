import ClusterModel
import ClusterState
import Primitives

/// Collects the routes of all nodes, so that new subnets avoid them.
struct RouteSurvey {
    /// The prefix length of the smallest automatic subnet of a local network.
    private static let localPrefixLength: UInt8 = 20

    /// The routes of all nodes, sorted.
    private(set) var all: [IPv4Network] = []
    /// The routes that the nodes' local networks avoid. They are coarse, because each change goes to every node.
    private(set) var shared = NodeRoutes()
    /// Whether ``all`` has once covered every node, including those that are down.
    private(set) var hasHeardAll = false
    private var reports: [NodeID: NodeRoutes] = [:]
    private var unstored: Set<NodeID> = []
    private var initial: [IPv4Network]
    private var isStale = true

    /// - Parameter initial: this manager's routes, which count until the first report: a new cluster allocates
    ///   `ingress` before its node has registered.
    init(initial: [IPv4Network]) { self.initial = initial }

    mutating func onReport(_ routes: NodeRoutes, of node: NodeID) {
        let routes = routes.bounded
        if reports.updateValue(routes, forKey: node) != routes { isStale = true }
        unstored.insert(node)
        initial = []
    }

    mutating func onChanges(_ changes: [StateChange]) {
        for change in changes {
            switch (change.before, change.after) {
            case (.node, nil), (.network, _), (_, .network), (nil, nil): isStale = true
            default: break
            }
        }
    }

    /// Brings ``all`` and ``shared`` up to date.
    ///
    /// - Returns: the reports to store now.
    mutating func settle(_ tables: ClusterTables) -> [(node: NodeID, routes: NodeRoutes)] {
        if exchange(&isStale, with: false) { gather(tables) }
        return exchange(&unstored, with: []).sorted().compactMap { node -> (node: NodeID, routes: NodeRoutes)? in
            reports[node].map { (node, $0) }
        }
    }

    private mutating func gather(_ tables: ClusterTables) {
        reports = reports.filter { tables.nodes[$0.key] != nil }
        unstored.formIntersection(reports.keys)
        var found = Set(initial)
        var isComplete = true
        tables.nodes.forEachUnordered { node in
            if let routes = reports[node.id] ?? node.description?.routes {
                found.formUnion(routes.destinations)
            } else if node.description != nil {
                isComplete = false
            }
        }
        if isComplete { hasHeardAll = true }
        all = found.sorted { ($0.address, $0.prefixLength) < ($1.address, $1.prefixLength) }
        let blocks = all.filter(NodeRoutes.isPrivate).compactMap {
            IPv4Network(address: $0.address, prefixLength: min($0.prefixLength, Self.localPrefixLength))
        }
        shared = NodeRoutes(blocks).bounded
    }
}
