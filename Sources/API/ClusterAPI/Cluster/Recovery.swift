import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

// Extensions of Docker's API.
extension ClusterAPI {
    private static let keyHeader = HTTPField.Name("X-Swarm-Backup-Key")

    /// Recovers the cluster and returns the plan. With `dryrun`, only returns the plan.
    func swarmRecover(_ exchange: Exchange) async throws -> Response {
        let docker = try await exchange.body(Docker.RecoveryRequest.self).value
        let request = RecoveryRequest(
            listenAddress: docker.ListenAddr ?? "", advertiseAddress: docker.AdvertiseAddr ?? "",
            dataPathAddress: docker.DataPathAddr ?? "")
        let plan =
            exchange.query.flag("dryrun")
            ? try await cluster.planRecovery(request) : try await cluster.recover(request)
        return try Reply.json(Docker.RecoveryPlan(plan))
    }

    func swarmBackup(_ exchange: Exchange) async throws -> Response {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        let key = Self.keyHeader.flatMap { exchange.request.headers[$0] }
        let backup = try await cluster.backUp(key: key)
        var response = Response(
            status: .ok, headers: [.contentType: "application/octet-stream"],
            body: ResponseBody { writer in
                for piece in backup.pieces { try await writer.write(ByteBuffer(bytes: piece)) }
                try await writer.finish(nil)
            })
        if let name = Self.keyHeader, let key = backup.newKey { response.headers[name] = key }
        return response
    }

    func swarmRestore(_ exchange: Exchange) async throws -> Response {
        guard await cluster.membership().state == .inactive else { throw DockerTexts.alreadyInSwarm }
        guard let key = Self.keyHeader.flatMap({ exchange.request.headers[$0] }), !key.isEmpty else {
            throw Failure(
                .invalidArgument, "the header X-Swarm-Backup-Key is missing: the key that the backup is encrypted with")
        }
        let request = RecoveryRequest(
            listenAddress: exchange.query["listenaddr"] ?? "", advertiseAddress: exchange.query["advertiseaddr"] ?? "",
            dataPathAddress: exchange.query["datapathaddr"] ?? "", isForced: exchange.query.flag("force"))
        let plan = try await cluster.restore(exchange.request.body, key: key, request)
        return try Reply.json(Docker.RecoveryPlan(plan))
    }
}

extension Docker.RecoveryPlan {
    init(_ plan: RecoveryPlan) {
        let workers = plan.tables.nodes.sorted.filter { node in
            node.id != plan.node && !plan.lost.contains { $0.id == node.id }
        }
        self.init(
            NodeID: plan.node.description, Addr: plan.address, Index: plan.tables.index,
            LostManagers: plan.lost.map { node in
                Docker.LostManager(
                    ID: node.id.description, Hostname: node.description?.hostname ?? "",
                    Addr: node.manager?.address ?? node.status.address)
            },
            Workers: workers.count, Services: plan.tables.services.count, Tasks: plan.tables.tasks.count,
            Networks: plan.tables.networks.sorted.count { !$0.isRemoved }, Secrets: plan.tables.secrets.count,
            Configs: plan.tables.configs.count, Locked: plan.tables.cluster?.unlockKey != nil)
        Warnings = plan.warnings.isEmpty ? nil : plan.warnings
    }
}
