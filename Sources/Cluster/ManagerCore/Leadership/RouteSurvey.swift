import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Collects the routes of all nodes, so that new subnets avoid them.
///
/// The leader works from the reports, which needs no new format of the state. Storing them keeps older nodes out of the
/// cluster, so it waits until the state has that format anyway, or until there is an overlap to show.
struct RouteSurvey {
    /// The prefix length of the smallest automatic subnet of a local network.
    private static let localPrefixLength: UInt8 = 20

    /// The routes of all nodes, sorted.
    private(set) var all: [IPv4Network] = []
    /// The routes that the nodes' local networks avoid. They are coarse, because each change goes to every node.
    private(set) var shared = NodeRoutes()
    /// Whether ``all`` has once covered every node that can report its routes, including those that are down.
    private(set) var hasHeardAll = false
    private var reports: [NodeID: NodeRoutes] = [:]
    private var unstored: Set<NodeID> = []
    /// The nodes whose report has a part that is not stored yet, which waits until all nodes can read it.
    private var withheld: [StoredFeature: Set<NodeID>] = [:]
    private var initial: [IPv4Network]
    private var hasOverlap = false
    private var isStale = true

    /// - Parameter initial: this manager's routes, which count until the first report: a new cluster allocates
    ///   `ingress` before its node has registered.
    init(initial: [IPv4Network]) { self.initial = initial }

    /// The routes that are stored with a registration.
    static func storable(_ routes: NodeRoutes?, in tables: ClusterTables) -> NodeRoutes? {
        guard tables.format >= StoredFeature.nodeRoutes.format else { return nil }
        return routes?.bounded.without(NodeRoutes.laterFeatures.filter { tables.format < $0.format })
    }

    mutating func onReport(_ routes: NodeRoutes, of node: NodeID) {
        let routes = routes.bounded
        if reports.updateValue(routes, forKey: node) != routes { isStale = true }
        unstored.insert(node)
        for feature in NodeRoutes.laterFeatures {
            withheld[feature]?.remove(node)
            if routes.without([feature]) != routes { withheld[feature, default: []].insert(node) }
        }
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
        let due = NodeRoutes.laterFeatures.filter {
            withheld[$0]?.isEmpty == false && StoredFeature.refusal(of: [$0], in: tables) == nil
        }
        for feature in due { unstored.formUnion(withheld.removeValue(forKey: feature) ?? []) }
        guard !unstored.isEmpty, !due.isEmpty || hasOverlap || tables.format >= StoredFeature.nodeRoutes.format,
            StoredFeature.refusal(of: [.nodeRoutes], in: tables) == nil
        else { return [] }
        let unread = NodeRoutes.laterFeatures.filter { StoredFeature.refusal(of: [$0], in: tables) != nil }
        return exchange(&unstored, with: []).sorted().compactMap { node -> (node: NodeID, routes: NodeRoutes)? in
            reports[node].map { (node, $0.without(unread)) }
        }
    }

    private mutating func gather(_ tables: ClusterTables) {
        reports = reports.filter { tables.nodes[$0.key] != nil }
        withheld = withheld.mapValues { $0.intersection(reports.keys) }
        unstored.formIntersection(reports.keys)
        var found = Set(initial)
        var isComplete = true
        tables.nodes.forEachUnordered { node in
            if let routes = reports[node.id] ?? node.description?.routes {
                found.formUnion(routes.destinations)
            } else if isComplete, let version = EngineVersion(node.description?.engineVersion ?? "") {
                isComplete = version < StoredFeature.nodeRoutes.since
            }
        }
        if isComplete { hasHeardAll = true }
        all = found.sorted { ($0.address, $0.prefixLength) < ($1.address, $1.prefixLength) }
        let blocks = all.filter(NodeRoutes.isPrivate).compactMap {
            IPv4Network(address: $0.address, prefixLength: min($0.prefixLength, Self.localPrefixLength))
        }
        shared = NodeRoutes(blocks).bounded
        guard tables.format < StoredFeature.nodeRoutes.format else { return }
        let pools = AddressPools(of: tables.cluster)
        hasOverlap =
            reports.values.contains { !$0.localOverlaps.isEmpty }
            || tables.networks.sorted.contains { !pools.routes(hiddenBy: $0, among: all).isEmpty }
    }
}

extension NodeRoutes {
    /// The parts of a report that are newer than the report itself.
    fileprivate static let laterFeatures: [StoredFeature] = [.unguardedPort, .shortfall, .finding]

    fileprivate func without(_ features: [StoredFeature]) -> NodeRoutes {
        var result = self
        if features.contains(.unguardedPort) { result.unguardedPorts = [] }
        if features.contains(.shortfall) { result.shortfalls = [] }
        if features.contains(.finding) { result.takenPorts = [] }
        return result
    }
}
