import ClusterModel
import DockerSchema
import FoundationEssentials
import Primitives
import SwarmClient

/// The journal of a take-over. It is a config of this cluster, so that any client can finish or undo the run: the
/// content is the record, and a label has the phase.
struct MigrationJournal {
    static let phaseLabel = OwnLabel.migrationPhase.name
    /// The number of undone returns. Each return keeps Docker's data aside under a name of its own.
    private static let returnsLabel = OwnLabel.migrationReturns.name
    /// A random value that changes the config's version even if the phase stays.
    private static let runLabel = OwnLabel.migrationRun.name

    private(set) var record: MigrationRecord
    private(set) var phase: MigrationPhase
    private var config: Docker.Payload

    var id: String { config.ID }
    var name: String { config.Spec.Name ?? id }
    /// The time of its last step.
    var updatedAt: Timestamp { Timestamp(rfc3339: config.UpdatedAt) ?? .zero }
    private var returns: Int { config.Spec.Labels?[Self.returnsLabel].flatMap { Int($0) } ?? 0 }

    /// Returns the name under which `--back` keeps the former content of one of Docker's volumes.
    func asideName(of volume: MigrationRecord.Volume) -> String {
        let time = config.CreatedAt.prefix(19).filter { $0.isNumber || $0 == "T" }
        return "\(volume.dockerName)-aside-\(time)" + (returns == 0 ? "" : "-\(returns + 1)")
    }

    /// Returns the journal with the anonymous volumes that Compose's containers have now.
    func following(_ compose: ComposeRecord, _ docker: MigrationCluster) -> MigrationJournal {
        var copy = self
        for (index, volume) in record.volumes.enumerated() {
            copy.record.volumes[index].dockerName =
                compose.successor(of: volume.dockerName, docker) ?? volume.dockerName
        }
        return copy
    }

    static func all(among configs: [Docker.Payload]) throws -> [MigrationJournal] {
        try configs.filter { $0.Spec.Labels?[phaseLabel] != nil }.map(MigrationJournal.init)
            .sorted { $0.record.stacks.lexicographicallyPrecedes($1.record.stacks) }
    }

    init(_ config: Docker.Payload) throws {
        struct Head: Decodable { var version: Int }
        let subject = "the migration's journal, config \(config.Spec.Name ?? config.ID),"
        let bytes = config.Spec.Data.flatMap(DockerJSON.bytes(base64:)) ?? []
        if let head = try? DockerJSON.decode(Head.self, from: bytes), head.version > MigrationRecord.currentVersion {
            throw CommandFailure(
                "\(subject) has version \(head.version), and this swarmctl reads \(MigrationRecord.currentVersion): "
                    + "use a newer one")
        }
        guard let record = try? DockerJSON.decode(MigrationRecord.self, from: bytes),
            let phase = config.Spec.Labels?[Self.phaseLabel].flatMap(MigrationPhase.init)
        else { throw CommandFailure("\(subject) cannot be read: remove it with `swarmctl config rm`") }
        (self.record, self.phase, self.config) = (record, phase, config)
    }

    static func begin(_ record: MigrationRecord, _ engine: EngineClient) async throws -> MigrationJournal {
        // Stack names may fill the limit of a name by themselves.
        let spec = Docker.PayloadSpec(
            Name: "migration-\(record.services[0].id)", Labels: [phaseLabel: MigrationPhase.stopping.rawValue],
            Data: DockerJSON.base64(try DockerJSON.encode(record)))
        let created = try await engine.post(["configs", "create"], [], spec, as: Docker.Created.self)
        return try MigrationJournal(try await engine.get(["configs", created.ID]))
    }

    /// Stores the phase. Another command that works on this journal fails at its next step.
    mutating func enter(_ next: MigrationPhase, _ engine: EngineClient) async throws {
        var spec = config.Spec
        let run = UUID().uuidString
        spec.Labels?[Self.phaseLabel] = next.rawValue
        spec.Labels?[Self.runLabel] = run
        if phase == .returning, next == .starting { spec.Labels?[Self.returnsLabel] = String(returns + 1) }
        do {
            try await engine.send("POST", ["configs", id, "update"], [("version", String(config.Version.Index))], spec)
        } catch let failure as CommandFailure where failure.isStale || failure.httpStatus == 404 {
            throw Self.overtaken
        }
        let stored = try await engine.get(["configs", id], as: Docker.Payload.self)
        guard stored.Spec.Labels?[Self.runLabel] == run else { throw Self.overtaken }
        (config, phase) = (stored, next)
    }

    /// Fails if another command has taken the journal. A write, because a follower's answer to a read may be outdated.
    mutating func confirm(_ engine: EngineClient) async throws { try await enter(phase, engine) }

    private static var overtaken: CommandFailure {
        var failure = CommandFailure("another `swarmctl migrate` has continued this migration, so this one stops")
        failure.isOvertaken = true
        return failure
    }
}

extension [MigrationJournal] {
    /// - Throws: ``CommandFailure`` if only some of a journal's stacks are named.
    func naming(_ stacks: [String]) throws -> Self {
        let named = filter { $0.record.stacks.contains(where: stacks.contains) }
        for journal in named where !journal.record.stacks.allSatisfy(stacks.contains) {
            throw CommandFailure(
                "these stacks move together: \(journal.record.stacks.joined(separator: " ")). Name all of them")
        }
        return named
    }
}
