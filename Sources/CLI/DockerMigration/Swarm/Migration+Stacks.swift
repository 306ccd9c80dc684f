import ClusterModel
import DockerSchema
import Primitives
import StackClient
import SwarmClient

/// Reads and checks the stacks of Docker's swarm, and begins their journal.
extension Migration {
    /// - Parameter images: whether to look up the services' images on all nodes.
    func read(images: Bool = true) async throws -> SpecTranslation {
        let source = try await docker.read(images: images ? nil : [])
        let target = try await here.read(images: images ? Set(source.services.map(\.Spec.imageName)) : [])
        return SpecTranslation(docker: source, here: target, renamedNodes: renamedNodes)
    }

    /// Returns the reasons for which this cluster's managers would refuse the services, or find no nodes for them.
    ///
    /// - Parameter isPrepared: whether the objects and node labels have been copied. Without the labels, a trial
    ///   placement means nothing.
    func objections(to plan: TakeOverPlan, _ sides: SpecTranslation, isPrepared: Bool) async throws -> [String] {
        var random = SystemRandomNumberGenerator()
        var placeholders: [String: String] = [:]
        let specs = try Self.specs(plan.record, sides) { kind, name in
            let id = placeholders["\(kind)/\(name)"] ?? Identifier<Never>(using: &random).description
            placeholders["\(kind)/\(name)"] = id
            return id
        }.filter { item in !sides.here.services.contains { $0.name == item.entry.name } }
        let refusals = try await here.manager.refusals(of: specs.map(\.spec), before: "nothing was stopped")
        guard refusals.isEmpty, isPrepared, !specs.isEmpty else {
            return refusals.map { "service \($0.name): \($0.reason)" }
        }
        let outcomes = try await here.manager.post(
            ["services", "placement"], [], Docker.PlacementTrial(Services: specs.map(\.spec)),
            as: [Docker.TrialOutcome].self)
        return outcomes.compactMap { outcome in
            guard let entry = specs.first(where: { $0.entry.name == outcome.Name })?.entry,
                outcome.Nodes.values.reduce(0, +) < (entry.replicas == nil ? min(1, entry.running) : entry.running)
            else { return nil }
            let reasons = outcome.Obstacles.map(\.Explanation).joined(separator: "; ")
            return "service \(outcome.Name) would find too few nodes here" + (reasons.isEmpty ? "" : ": \(reasons)")
        }
    }

    func takeOver(_ stacks: [String], moved: Set<String>) async throws {
        let source: SwarmSource = SwarmSource(migration: self)
        var sides = try await read()
        var plan = TakeOverPlan(stacks, sides, moved: moved, splitsNetworks: splitsNetworks)
        let objects = ObjectPlan(sides, for: plan.services, usesExisting: usesExisting)
        let refusals = try await objections(to: plan, sides, isPrepared: false)
        try Self.refuse(plan.obstacles + objects.obstacles + refusals, "nothing was changed")
        for note in objects.notes + plan.notes { Console.error("NOTE: " + note) }
        try await source.removeLeftovers()
        try await copy(objects, sides)
        // Copying images takes time, in which tasks may have moved.
        sides = try await read(images: false)
        plan = TakeOverPlan(stacks, sides, moved: moved, splitsNetworks: splitsNetworks)
        try Self.refuse(
            plan.obstacles + (try await objections(to: plan, sides, isPrepared: true)), "nothing was stopped")
        for volume in plan.record.volumes {
            try await MigrationHelpers(engine: try docker.engine(volume.place.docker)).addEmptyImage()
            try await MigrationHelpers(engine: try here.engine(volume.place.here)).addEmptyImage()
        }
        let journal: MigrationJournal = try await MigrationJournal.begin(plan.record, here.manager)
        try await finishTakeOver(journal, from: source, sides, isNew: true)
    }

    /// Returns the specs for this cluster, each confined to the nodes with its data.
    static func specs(
        _ record: MigrationRecord, _ sides: SpecTranslation, placeholder: (String, String) throws -> String
    ) throws -> [(entry: MigrationRecord.Service, spec: Docker.ServiceSpec)] {
        try record.services.filter(\.existsHere).map { entry in
            guard let original = sides.docker.services.first(where: { $0.ID == entry.id }) else {
                throw CommandFailure("Docker's service \(entry.name) was removed, so its settings are unknown")
            }
            var spec = try sides.spec(original.Spec, entry, placeholder: placeholder)
            spec.TaskTemplate?.Placement?.Constraints? += MigrationRecord.Service.pins(
                to: entry.homes.map(\.here), among: sides.here.nodes)
            return (entry, spec)
        }
    }

    static func missing(_ kind: String, _ name: String) throws -> String {
        throw CommandFailure("\(kind) \(name) was removed here: `swarmctl migrate docker` copies it again")
    }
}
