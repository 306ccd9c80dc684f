import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
package import Primitives

/// Secrets and configs: named bytes that are immutable except for their labels. ``BriefRoute`` has the routes that
/// create them.
package protocol StoredPayload: Sendable {
    associatedtype Tag: Sendable

    static var kind: String { get }
    static var byteLimit: Int { get }

    var id: Identifier<Tag> { get }
    var meta: Meta { get }
    var name: String { get }
    var labels: [String: String] { get set }
    var data: [UInt8] { get }
    var isTemplate: Bool { get set }
    var object: ClusterObject { get }
    var json: Docker.Payload { get }

    init(id: Identifier<Tag>, meta: Meta, name: String, labels: [String: String], data: [UInt8], isTemplate: Bool)

    static func all(in tables: ClusterTables) -> [Self]
    static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> Self
    func isUsed(by spec: ServiceSpec) -> Bool
}

extension Secret: StoredPayload {
    package static let kind = "secret"
    package static let byteLimit = ModelLimits.secretBytes
    package var object: ClusterObject { .secret(self) }
    package var json: Docker.Payload { Docker.Payload(self) }

    package static func all(in tables: ClusterTables) -> [Secret] { tables.secrets.sorted }
    package static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> Secret {
        try Lookup.secret(name, in: tables)
    }
    package func isUsed(by spec: ServiceSpec) -> Bool {
        spec.task.container.secrets.contains { $0.id == id } || spec.httpRoutes.contains { $0.secrets.contains(name) }
    }
}

extension ClusterModel.Config: StoredPayload {
    package static let kind = "config"
    package static let byteLimit = ModelLimits.configBytes
    package var object: ClusterObject { .config(self) }
    package var json: Docker.Payload { Docker.Payload(self) }

    package static func all(in tables: ClusterTables) -> [ClusterModel.Config] { tables.configs.sorted }
    package static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> ClusterModel.Config {
        try Lookup.config(name, in: tables)
    }
    package func isUsed(by spec: ServiceSpec) -> Bool { spec.task.container.configs.contains { $0.id == id } }
}
