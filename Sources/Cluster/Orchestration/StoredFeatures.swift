public import ClusterModel
public import ClusterState
public import Primitives

/// Compatibility checks for clusters whose nodes run different versions.
extension StoredFeature {
    /// Why these features cannot be written yet: some nodes could not read them. Nodes that are down count too.
    ///
    /// Check this when proposing, never when applying, which must give the same result on every manager.
    public static func refusal(of all: [StoredFeature], in tables: ClusterTables, as name: String? = nil) -> Failure? {
        // Once a format is stored, nodes that cannot read it are not admitted.
        for feature in all where feature.format > tables.format {
            var older: [Node] = []
            tables.nodes.forEachUnordered { if !feature.isRead(by: $0.description) { older.append($0) } }
            if older.isEmpty { continue }
            older.sort { $0.id < $1.id }
            let names = older.prefix(OrchestrationLimits.namedNodes).map { node in
                let name = node.hostname.isEmpty ? "\(node.id)" : node.hostname
                return "node \(name) runs \(version(of: node.description))"
                    + (node.status.state == .down ? " (it is down)" : "")
            }
            let rest = older.count - names.count
            return Failure(
                .failedPrecondition,
                "\(name ?? feature.description) needs version \(feature.since) on every node: "
                    + names.joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
                    + ": upgrade it first, or \(Remedy.removeNode) one that is gone")
        }
        return nil
    }

    /// Why a node is not admitted: it cannot read the stored format. Nil if it can.
    public static func refusal(of node: NodeDescription?, in tables: ClusterTables) -> Failure? {
        // Only the format is recorded, not which of its features are in use.
        let unread = allCases.filter { $0.format <= tables.format && !$0.isRead(by: node) }
        guard let since = unread.map(\.since).max() else { return nil }
        return Failure(
            .failedPrecondition,
            "this node runs \(version(of: node)), and the cluster has stored what only \(since) and later read: "
                + "upgrade swarmd on this node")
    }

    private func isRead(by node: NodeDescription?) -> Bool {
        guard let version = node.flatMap({ EngineVersion($0.engineVersion) }) else { return false }
        return version >= since
    }

    private static func version(of node: NodeDescription?) -> String {
        node.flatMap { $0.engineVersion.isEmpty ? nil : $0.engineVersion } ?? "an unknown version"
    }
}

extension Transaction {
    /// The transaction with its conflict check enabled, provided that every node's version implements the check.
    public func checked(in tables: ClusterTables) -> Transaction {
        guard mayConflict, StoredFeature.refusal(of: [.conflictCheck], in: tables) == nil else { return self }
        var transaction = self
        transaction.refusesConflicts = true
        return transaction
    }
}
