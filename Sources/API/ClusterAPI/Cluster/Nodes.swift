package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HummingbirdCore
import LinuxSystem
import Orchestration
import Placing
import Primitives

extension ClusterModel.Node: UpdatableKind {
    package static func update(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let version = try exchange.query.version()
        let spec = try NodeSpec(try await exchange.body(Docker.NodeSpec.self).value)
        var tested: ClusterModel.Node?
        try await api.write { tables in
            var node = try Lookup.node(name, in: tables)
            try ClusterAPI.checkVersion(version, node.meta, "node \(name)")
            if node.spec.role == .manager, spec.role == .worker { try Self.checkDemotion(of: node, tables) }
            if node.spec.role == .worker, spec.role == .manager {
                try Self.checkPromotion(of: node, tables)
                if node.status.state == .ready, node.needsAddressTest(by: tables.roster.managers) { tested = node }
            }
            if spec.labels[FrontDoor.entryLabel] != node.spec.labels[FrontDoor.entryLabel] {
                try FrontDoor.checkEntryLabel(in: spec.labels)
                try Self.checkEntryNodes(giving: node, spec, tables, now: api.cluster.now())
            }
            node.spec = spec
            return [.update(.node(node), bySpec: true)]
        }
        if let tested { try await awaitPromotion(of: tested, to: spec, api) }
        return Reply.empty()
    }

    /// Takes the update back unless the node passes the test of its address in time. The test cannot come first,
    /// because a worker tells its advertised address only when it asks for a manager's certificate.
    private static func awaitPromotion(of former: Self, to spec: NodeSpec, _ api: ClusterAPI) async throws {
        func waiting(in tables: ClusterTables) -> Self? {
            tables.nodes[former.id].flatMap { $0.spec == spec && $0.manager == nil ? $0 : nil }
        }
        if try await api.wait(atMost: EngineLimits.promotionTimeout, until: { waiting(in: $0) == nil }) { return }
        let undone = try await api.write { tables in
            guard var node = waiting(in: tables) else { return [] }
            node.spec = former.spec
            return [.update(.node(node), bySpec: true)]
        }
        if undone == nil { return }
        throw Failure(
            .failedPrecondition,
            "\(former.hostname) stays a worker: not all managers have reached it at its advertised address within "
                + "\(EngineLimits.promotionTimeout.components.seconds) s, and its log has the details. Behind NAT, "
                + "restart its swarmd with `--advertise-addr PUBLIC_ADDRESS` (the leader sees it at "
                + "\(former.status.address)), let \(former.description?.agentPort ?? usualPort)/tcp in, and promote it again"
        )
    }

    /// Refuses a label that would move the served hosts to nodes that are all down.
    private static func checkEntryNodes(
        giving node: Self, _ spec: NodeSpec, _ tables: ClusterTables, now: Timestamp
    ) throws(Failure) {
        guard tables.isDoorOpen, tables.entryNodes.contains(where: { $0.status.state != .down }) else {
            return
        }
        var (changed, after) = (node, tables)
        changed.spec = spec
        _ = after.apply(Transaction([.update(.node(changed), bySpec: true)], time: now), at: tables.index + 1)
        let entries = after.entryNodes
        guard !entries.isEmpty, entries.allSatisfy({ $0.status.state == .down }) else { return }
        throw Failure(
            .failedPrecondition,
            "no host would be served, because all entry nodes would be down (\(entries.map(\.hostname).joined(separator: ", "))): "
                + "first give a working node the label \(FrontDoor.entryLabel)=true")
    }

    package static func remove(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let force = exchange.query.flag("force")
        try await waitUntilOutOfRaft(name, api)
        if force { try await api.vacate(name) }
        try await api.write { tables in
            let node = try Lookup.node(name, in: tables)
            if node.manager != nil || node.spec.role == .manager {
                throw Failure(
                    .failedPrecondition,
                    "node \(node.id) is a cluster manager and is a member of the raft cluster. It must be demoted to "
                        + "worker before removal")
            }
            if node.status.state == .ready, !force {
                throw Failure(.failedPrecondition, "node \(node.id) is not down and can't be removed").because(
                    .nodeNotDown)
            }
            return tables.changes(removing: node, at: api.cluster.now())
        }
        return Reply.empty()
    }

    /// If the node is being demoted, waits until it has left Raft, or until `demotionWait` has passed.
    private static func waitUntilOutOfRaft(_ name: String, _ api: ClusterAPI) async throws {
        try await api.wait(atMost: EngineLimits.demotionWait) { tables in
            let node = try Lookup.node(name, in: tables)
            return node.spec.role != .worker || node.manager == nil
        }
    }

    private static let namedServices = 10

    /// Refuses a promotion that would end confined services, which do not run on managers.
    private static func checkPromotion(of node: ClusterModel.Node, _ tables: ClusterTables) throws(Failure) {
        let names = tables.servicesStranded(byPromoting: node).map(\.spec.name)
        if names.isEmpty { return }
        let rest = names.count > namedServices ? " and \(names.count - namedServices) more" : ""
        throw Failure(
            .failedPrecondition,
            "promoting \(node.hostname) would stop \(names.prefix(namedServices).joined(separator: ", "))\(rest): confined "
                + "tasks do not run on managers, and these have their volumes on this node or no other worker. Move them "
                + "to another worker, or let them run on managers with \(Remedy.allowManagers) and "
                + "\(Remedy.restartService("SERVICE")). To promote it anyway, drain it first")
    }

    /// Rejects demoting the last manager. The leader checks whether the remaining managers have a quorum, since it
    /// knows which are reachable.
    static func checkDemotion(of node: ClusterModel.Node, _ tables: ClusterTables) throws(Failure) {
        guard tables.nodes.sorted.contains(where: { $0.spec.role == .manager && $0.id != node.id }) else {
            throw Failure(.failedPrecondition, "attempting to demote the last manager of the swarm")
        }
    }
}
