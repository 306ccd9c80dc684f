public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The rules for a cluster whose nodes run different versions. Check them when proposing, never when applying, which must
/// give the same result on every manager.
extension ClusterTables {
    /// The nodes that keep the leader from raising the format, sorted by id. Nodes that are down count too.
    public var nodesHoldingUpgrade: [Node] {
        if isUpgraded { return [] }
        var older: [Node] = []
        nodes.forEachUnordered { if !NodeDescription.runs(StateFormat.since, $0.description) { older.append($0) } }
        return older.sorted { $0.id < $1.id }
    }

    /// The entry that raises the format, if that is due.
    func upgrade(at now: Timestamp) -> Transaction? {
        let awaited = nodesHoldingUpgrade.filter { $0.status.state != .down || !isMutant("DOWN_NODE_NOT_AWAITED") }
        guard !isUpgraded, cluster != nil, awaited.isEmpty else { return nil }
        var transaction = Transaction(time: now)
        transaction.raisesFormatTo = StateFormat.current
        return transaction
    }

    /// Why something that needs the current format cannot be stored yet. Nil if it can.
    public func refusalBeforeUpgrade(of subject: String) -> Failure? {
        if isUpgraded { return nil }
        let older = nodesHoldingUpgrade
        if older.isEmpty { return Failure(.unavailable, "the cluster is finishing its upgrade: try again") }
        let names = older.prefix(OrchestrationLimits.namedNodes).map { node in
            let name = node.hostname.isEmpty ? "\(node.id)" : node.hostname
            return "node \(name) runs \(NodeDescription.version(of: node.description))"
                + (node.status.state == .down ? " (it is down)" : "")
        }
        let rest = older.count - names.count
        return Failure(
            .failedPrecondition,
            "\(subject) needs version \(StateFormat.since) on every node: "
                + names.joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
                + ": upgrade it first, or \(Remedy.removeNode) one that is gone")
    }

    /// Why a node may neither join nor open a session. Nil if it may.
    ///
    /// - Parameter node: what the node says now. A stored description is outdated after an upgrade of stopped nodes.
    public func refusal(ofAdmitting node: NodeDescription?) -> Failure? {
        let oldest = isUpgraded ? StateFormat.since : EngineVersion.lastRelease
        if NodeDescription.runs(oldest, node) { return nil }
        let way =
            NodeDescription.runs(.lastRelease, node)
            ? "upgrade swarmd on this node"
            : "stop its containers (`systemctl stop swarm-containers`, or a reboot), and upgrade swarmd on this node"
        return Failure(
            .failedPrecondition,
            "this node runs \(NodeDescription.version(of: node)), and the cluster needs \(oldest) or later: \(way)")
    }
}

extension NodeDescription {
    fileprivate static func runs(_ oldest: EngineVersion, _ node: NodeDescription?) -> Bool {
        node.flatMap { EngineVersion($0.engineVersion) }.map { $0 >= oldest } ?? false
    }

    fileprivate static func version(of node: NodeDescription?) -> String {
        node.flatMap { $0.engineVersion.isEmpty ? nil : $0.engineVersion } ?? "an unknown version"
    }
}
