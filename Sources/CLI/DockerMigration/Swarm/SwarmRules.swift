import ClusterModel
import DockerSchema
import SwarmClient

/// The rules for a journal of stacks from Docker's swarm.
struct SwarmRules: SourceRules {
    let record: MigrationRecord

    var title: String { "on Docker" }

    func needsCopy(_ volume: MigrationRecord.Volume) -> Bool { true }

    func outdatedNames(_ sides: SpecTranslation) -> [String] { TakeOverPlan.outdatedServices(of: record, sides) }

    func obstacle(_ tie: StackTie, splitsNetworks: Bool) -> String? { tie.obstacle(splitsNetworks: splitsNetworks) }

    func obstaclesToReturn(_ sides: SpecTranslation) -> [String] {
        record.services.filter { entry in !entry.isFinished && !sides.docker.services.contains { $0.ID == entry.id } }
            .map { "Docker's service \($0.name) was removed" }
    }

    func changes(of service: Docker.Service, _ sides: SpecTranslation) -> [String]? {
        guard let entry = record.services.first(where: { $0.name == service.name }),
            let original = sides.docker.services.first(where: { $0.ID == entry.id }),
            let spec = try? sides.spec(original.Spec, entry, placeholder: { _, name in name })
        else { return nil }
        return Self.changes(from: spec, to: service.Spec)
    }

    /// Names the settings that differ, among those on which the data or its format may depend.
    private static func changes(from former: Docker.ServiceSpec, to current: Docker.ServiceSpec) -> [String] {
        func settings(_ spec: Docker.ServiceSpec) -> [(name: String, values: [String])] {
            let container = spec.TaskTemplate?.ContainerSpec
            return [
                ("image", [TaggedImage(spec.imageName).name]),
                ("command", (container?.Command ?? []) + (container?.Args ?? [])),
                ("variables", (container?.Env ?? []).sorted()),
                ("volumes", spec.namedVolumes.compactMap(\.Source).sorted()),
                ("secrets", (container?.Secrets ?? []).compactMap(\.SecretName).sorted()),
                ("configs", (container?.Configs ?? []).compactMap(\.ConfigName).sorted()),
            ]
        }
        var changed = zip(settings(former), settings(current)).filter { $0.values != $1.values }.map(\.0.name)
        let digests = [former, current].compactMap { TaggedImage($0.imageName).digest }
        if Set(digests).count > 1, !changed.contains("image") { changed.insert("image", at: 0) }
        return changed
    }
}
