import Access
package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import HTTPTypes
package import HummingbirdCore
import Primitives

extension Secret: UpdatableKind {
    package typealias ChangingAPI = ClusterAPI
}

extension ClusterModel.Config: UpdatableKind {
    package typealias ChangingAPI = ClusterAPI
}

extension StoredPayload {
    package static func update(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let body = try await exchange.body(Docker.PayloadSpec.self).value
        let version = try exchange.query.version()
        try await api.write { tables in
            var payload = try find(name, in: tables)
            try ClusterAPI.checkVersion(version, payload.meta, "\(kind) \(payload.name)")
            let isSameName = body.Name == nil || body.Name == payload.name
            let isSameData = body.Data?.isEmpty == false ? try body.bytes() == payload.data : true
            guard isSameName, isSameData else {
                throw Failure(
                    .invalidArgument,
                    "only updates to Labels are allowed: the rest of \(Self.self) \(payload.name) cannot change")
            }
            payload.labels = body.Labels ?? [:]
            // The template flag may change too: a template that an older version stored as plain text must not block
            // its stack's next deployment.
            if body.Templating != nil { payload.isTemplate = try body.isTemplate() }
            return [.update(payload.object, bySpec: true)]
        }
        return Reply.empty()
    }

    package static func remove(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        try await api.write { tables in
            let payload = try find(name, in: tables)
            let users = tables.services.sorted.filter { !$0.isCommand && payload.isUsed(by: $0.spec) }.map(\.spec.name)
            guard users.isEmpty else {
                throw Failure(
                    .failedPrecondition,
                    "\(kind) '\(payload.name)' is in use by the following service\(users.count == 1 ? "" : "s"): "
                        + users.sorted().joined(separator: ", "))
            }
            return [.delete(payload.object.key, version: nil)]
        }
        return Reply.empty(.noContent)
    }
}
