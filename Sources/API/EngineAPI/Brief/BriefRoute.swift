import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import NIOCore
import Primitives

/// Routes that are cheap enough for an event loop: they wait only for Raft and never scan the cluster state, which may
/// be large.
enum BriefRoute: Hashable, Sendable, CaseIterable {
    case ping
    case secretCreate, configCreate

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["_ping"]), (.head, ["_ping"]): self = .ping
        case (.post, ["secrets", "create"]): self = .secretCreate
        case (.post, ["configs", "create"]): self = .configCreate
        default: return nil
        }
    }

    var text: String {
        switch self {
        case .ping: "GET /_ping"
        case .secretCreate: "POST /secrets/create"
        case .configCreate: "POST /configs/create"
        }
    }
}

extension EngineAPI {
    func answer(_ route: BriefRoute, _ body: ByteBuffer) async throws -> BriefAnswer {
        if !caller.isAdministrator { _ = try await authorize(route.access, route.text) }
        return switch route {
        case .ping: await ping()
        case .secretCreate: try await Secret.create(body, by: self)
        case .configCreate: try await ClusterModel.Config.create(body, by: self)
        }
    }

    private func ping() async -> BriefAnswer {
        let membership = await cluster.membership()
        let swarm =
            membership.state == .active
            ? "active/" + (membership.isManager ? "manager" : "worker") : membership.state.rawValue
        return BriefAnswer(
            fields: [
                ("Content-Type", "text/plain; charset=utf-8"), ("Cache-Control", "no-cache, no-store"),
                ("Swarm", swarm),
            ], body: Array("OK".utf8))
    }
}

extension StoredPayload {
    static func create(_ buffer: ByteBuffer, by api: EngineAPI) async throws -> BriefAnswer {
        let body = try NewPayload(json: Array(buffer: buffer))
        try ObjectName.check(body.name, kind: kind)
        // Compose allows empty files. Outside of stacks, empty input usually comes from a command that has failed.
        guard !body.data.isEmpty || body.labels[ClusterTask.stackLabel] != nil, body.data.count <= byteLimit else {
            throw Failure(
                .invalidArgument,
                "Data: a \(kind) must be larger than 0 and at most \(byteLimit) bytes, not \(body.data.count)")
        }
        let payload = Self(
            id: Identifier(value: api.cluster.freshID()), meta: Meta(), name: body.name, labels: body.labels,
            data: body.data, isTemplate: body.isTemplate)
        try await api.create(payload.object)
        return .created(payload.id.description)
    }
}
