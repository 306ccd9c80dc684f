import AgentCore
import ClusterModel
import DockerSchema
import Primitives

/// The persisted form of a plain container: the requested definition and the current state.
struct StoredContainer: Codable, Sendable {
    /// Format version. A record with a newer version is rejected.
    private(set) var version = StoredContainer.currentVersion
    var id: String
    var name: String
    var created: Int64
    var image: String
    /// The definition with the image's defaults filled in.
    var definition: Docker.ContainerCreate
    /// Mounts inherited through `--volumes-from`, as they were at creation.
    private var inheritedMounts: [Docker.Mount]
    /// Whether inherited mounts take precedence over anonymous volumes at the same target. Nil in older records, where
    /// the anonymous volumes win, because they hold the container's data.
    private var inheritsOverVolumes: Bool?
    /// The ids of the mounted images, keyed by mount target.
    var mountedImages: [String: String]?
    /// Published ports with their assigned host ports.
    var ports: [Port] = []
    /// Health after the last check, or at the end of the last run.
    var health: Docker.Health?
    private var wish = PlainContainer.Wish.created
    private var isUp = false
    /// Health during the current run: `healthy` or `unhealthy`.
    private var currentHealth: String?
    private var restarts = 0
    private var startedAt: Int64?
    private var end: End?

    static let currentVersion = 1

    struct Port: Codable, Hashable, Sendable {
        /// `tcp`, `udp` or `sctp`.
        var kind: String
        var target: UInt16
        /// Host address; empty means all addresses.
        var address: String
        var published: UInt16

        var binding: HostBinding { HostBinding(address) ?? .everywhere }

        /// Whether the two bindings conflict.
        func isAtSamePlace(as other: Port) -> Bool {
            published == other.published && kind == other.kind && binding.overlaps(other.binding)
        }

        var config: PortConfig {
            PortConfig(
                protocol: PortProtocol.allCases.first { $0.dockerName == kind } ?? .tcp, targetPort: target,
                publishedPort: published, mode: .host, hostAddress: address.isEmpty ? nil : address)
        }
    }

    private struct End: Codable {
        var exitCode: Int32
        var error: String
        var wasOutOfMemory: Bool
        var finishedAt: Int64
    }

    init(
        _ record: PlainContainer.Record, image: String, definition: Docker.ContainerCreate,
        inheritedMounts: [Docker.Mount]
    ) {
        id = record.id.description
        name = record.name
        created = record.created.nanoseconds
        self.image = image
        self.definition = definition
        self.inheritedMounts = inheritedMounts
        inheritsOverVolumes = true
        take(record)
    }

    /// All mounts of the container.
    func mounts() throws(Failure) -> [Docker.Mount] {
        guard inheritsOverVolumes != true else { return try definition.mounts(inherited: inheritedMounts) }
        let volumes = Set(try definition.volumeTargets())
        return try definition.mounts(inherited: inheritedMounts.filter { !volumes.contains($0.Target ?? "") })
    }

    mutating func take(_ record: PlainContainer.Record) {
        name = record.name
        wish = record.wish
        isUp = record.isUp
        currentHealth = record.health?.dockerName
        restarts = record.restarts
        startedAt = record.startedAt?.nanoseconds
        end = record.end.map {
            End(
                exitCode: $0.code, error: $0.error, wasOutOfMemory: $0.wasOutOfMemory,
                finishedAt: $0.finishedAt.nanoseconds)
        }
        if (try? RestartRule(definition)) != record.rule {
            if definition.HostConfig == nil { definition.HostConfig = Docker.HostConfig() }
            definition.HostConfig?.RestartPolicy = Docker.ContainerRestartPolicy(
                Name: record.rule.name, MaximumRetryCount: record.rule.maximum)
        }
    }

    /// - Throws: ``Failure`` if the definition has an unknown restart policy.
    func record() throws(Failure) -> PlainContainer.Record {
        guard let id = ContainerID(id) else { throw Failure(.dataLoss, "\"\(id)\" is not a container's id") }
        var record = try PlainContainer.Record(
            id: id, name: name, created: Timestamp(nanoseconds: created), definition: definition)
        record.wish = wish
        record.isUp = isUp
        record.health = HealthState.allCases.first { $0.dockerName == currentHealth }
        record.restarts = restarts
        record.startedAt = startedAt.map { Timestamp(nanoseconds: $0) }
        record.end = end.map {
            ContainerExit(
                code: $0.exitCode, error: $0.error, wasOutOfMemory: $0.wasOutOfMemory,
                finishedAt: Timestamp(nanoseconds: $0.finishedAt))
        }
        return record
    }
}

extension PlainContainer.Record {
    init(id: ContainerID, name: String, created: Timestamp, definition: Docker.ContainerCreate) throws(Failure) {
        self.init(
            id: id, name: name, created: created, rule: try RestartRule(definition),
            isRemovedAtEnd: definition.HostConfig?.AutoRemove ?? false)
        healthcheck = try definition.healthcheck()
    }
}

extension RestartRule {
    init(_ definition: Docker.ContainerCreate) throws(Failure) {
        let policy = definition.HostConfig?.RestartPolicy
        try self.init(name: policy?.Name ?? "", maximum: policy?.MaximumRetryCount ?? 0)
    }
}
