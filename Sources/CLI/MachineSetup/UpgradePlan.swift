import ClusterModel
package import DockerSchema

/// A node as an upgrade sees it. Pure.
package struct UpgradeNode: Hashable, Sendable {
    package var id: String
    package var name: String
    var version: String
    var isManager = false
    var isLeader = false
    /// Why it is not a working node, such as "down"; nil if it is.
    var trouble: String?
}

extension UpgradeNode {
    package init(_ node: Docker.Node) {
        self.init(
            id: node.ID, name: node.Description?.Hostname ?? node.ID,
            version: node.Description?.Engine.EngineVersion ?? "", isManager: node.Spec.Role == "manager",
            isLeader: node.ManagerStatus?.Leader == true)
        if node.Status.State != "ready" {
            trouble = node.Status.State
        } else if isManager, node.ManagerStatus?.Reachability != "reachable" {
            trouble = "not reachable as a manager"
        }
    }

    package var role: String { isLeader ? "leader" : isManager ? "manager" : "worker" }
}

/// The decisions of an upgrade. Pure.
package enum UpgradePlan {
    /// Broken nodes come first, since the package may repair them; then workers, managers, and the leader.
    static func order(_ nodes: [UpgradeNode]) -> [UpgradeNode] {
        func rank(_ node: UpgradeNode) -> Int { node.trouble != nil ? 0 : node.isLeader ? 3 : node.isManager ? 2 : 1 }
        return nodes.sorted { (rank($0), $0.name, $0.id) < (rank($1), $1.name, $1.id) }
    }

    /// Why the node must not restart now. One or two managers have no quorum during any restart, so they go ahead.
    static func danger(ofRestarting node: UpgradeNode, among nodes: [UpgradeNode]) -> String? {
        let managers = nodes.filter(\.isManager)
        let broken = managers.filter { $0.trouble != nil }
        guard node.isManager, node.trouble == nil, !broken.isEmpty,
            managers.count - broken.count - 1 <= managers.count / 2
        else { return nil }
        return "restarting \(node.name) would leave the managers without a majority, because "
            + broken.map { "\($0.name) is \($0.trouble ?? "")" }.joined(separator: " and ")
    }

    /// Whether every node runs a later version, whose data this one may be unable to read.
    static func isTooOld(_ version: String, for nodes: [UpgradeNode]) -> Bool {
        isEarlier(version, thanAll: Set(nodes.map(\.version)))
    }

    static func isEarlier(_ version: String, thanAll others: Set<String>) -> Bool {
        guard let wanted = EngineVersion(version), !others.isEmpty else { return false }
        return others.allSatisfy { EngineVersion($0).map { $0 > wanted } ?? false }
    }

    /// Why the nodes cannot get this version one at a time. A single node can, from any version.
    ///
    /// - Parameter nodes: all of the cluster, since one that is down or skipped may run containers too.
    static func obstacle(toRolling version: String, among nodes: [UpgradeNode]) -> String? {
        let floor = EngineVersion.lastRelease
        guard nodes.count > 1, let wanted = EngineVersion(version), wanted > floor else { return nil }
        let behind = nodes.filter { EngineVersion($0.version).map { $0 < floor } ?? false }
        guard !behind.isEmpty else { return nil }
        let names = behind.map { "\($0.name) runs \($0.version)" }.sorted().joined(separator: ", ")
        return """
            \(version) works only with nodes of \(floor) or later, and \(names). Nothing was changed. Choose one way:
              - Run this command with the package of \(floor) first. Containers keep running. `swarmctl node rm` removes a \
            node that is gone.
              - Make a backup, and run `systemctl stop swarm-containers` on all nodes. Then install \(version) by hand, which \
            starts the node: first on the nodes with data, then on the others. For a node of 0.1.0, see the \
            changelog of 0.2.0.
            """
    }

    /// Whether no node runs an earlier version once this last one is upgraded. A skipped node may be upgraded already.
    static func endsTheWayBack(_ last: UpgradeNode, to version: String, skipped: [UpgradeNode]) -> Bool {
        guard let wanted = EngineVersion(version) else { return true }
        return !isTooOld(version, for: [last])
            && !skipped.contains { EngineVersion($0.version).map { $0 < wanted } ?? false }
    }

    /// The condition that an upgraded node still lacks in the managers' list; nil if it is back.
    package static func absence(of id: String, version: String?, among nodes: [UpgradeNode]) -> String? {
        guard nodes.contains(where: \.isLeader) else { return "the managers have no leader" }
        guard let node = nodes.first(where: { $0.id == id }) else { return "the managers do not list it" }
        if let trouble = node.trouble { return "it is \(trouble)" }
        return version == nil || node.version == version ? nil : "the managers still list it with \(node.version)"
    }

    package static func restoring(_ backup: String, keyFile: String) -> String {
        "run `swarmctl leave --force` on the managers, install the former package on all nodes, and run "
            + "`swarmctl restore --key-file \(keyFile) \(backup)` against one manager"
    }

    /// The advice after a node has not returned.
    ///
    /// - Parameter untouched: the nodes that still run their former programs.
    static func wayBack(from node: UpgradeNode, kind: NodePackage.Kind, untouched: [String], restoring: String)
        -> String
    {
        let install =
            kind == .deb
            ? "apt install --reinstall --allow-downgrades ./FORMER.deb"
            : "tar -C / -xzf FORMER.tar.gz && systemctl daemon-reload && systemctl restart swarmd"
        return [
            untouched.isEmpty ? "It was the last node." : "Not touched: \(untouched.joined(separator: ", ")).",
            "To continue, solve the problem (`journalctl -u swarmd` on \(node.name)) and run this command again.",
            "To go back, run `swarmctl upgrade` with the package of \(node.version), or on each changed node: \(install)",
        ].joined(separator: "\n")
            + (untouched.isEmpty ? "\nIf the former version then refuses the cluster's data, \(restoring)." : "")
    }
}
