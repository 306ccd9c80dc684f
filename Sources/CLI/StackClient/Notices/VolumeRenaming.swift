import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Written data that a deployment would leave behind under its former name. Pure.
struct VolumeRenaming: Hashable {
    enum Kind: Hashable {
        /// An anonymous volume gets this name, and the managers carry it over.
        case named(String)
        /// The mount gets a name that no node has.
        case volume(String)
        /// A new service takes the place of the one with the anonymous volume.
        case service
        /// The same, but the files may just add a second service to the stack.
        case possibleService
    }

    var former: Docker.SlotVolume
    /// The service of the files.
    var service: String
    var kind: Kind

    /// - Parameters:
    ///   - mounts: those of the deployed services.
    ///   - existing: the names of all nodes' volumes.
    static func all(
        from deployed: [Docker.ServiceSpec], _ mounts: [Docker.SlotVolume], to wanted: [ServiceSpec],
        existing: Set<String>, prunes: Bool
    ) -> [VolumeRenaming] {
        let added = wanted.filter { spec in !deployed.contains { $0.Name == spec.name } }
        func repository(_ image: String?) -> Substring {
            (TaggedImage(image ?? "").name.split(separator: "/").last ?? "").prefix { $0 != ":" }
        }
        return mounts.filter(\.Written).flatMap { former -> [VolumeRenaming] in
            let image = deployed.first { $0.Name == former.Service }?.TaskTemplate?.ContainerSpec?.Image
            let heirs =
                wanted.first { $0.name == former.Service }.map { [$0] }
                ?? added.filter { former.Anonymous && repository($0.task.container.image) == repository(image) }
            return heirs.compactMap { spec -> VolumeRenaming? in
                let mounts = spec.task.container.mounts
                let mount = mounts.first { $0.target.split(separator: "/") == former.Target.split(separator: "/") }
                let name = mount?.folderName?.replacing(/\{\{\s*\.Task\.Slot\s*\}\}/, with: String(former.Slot))
                guard spec.localVolumeTie == .firm, name != former.Volume, !existing.contains(name ?? ""),
                    name?.contains("{{") != true, !mounts.contains(where: { $0.folderName == former.Volume })
                else { return nil }
                if spec.name == former.Service {
                    return name.map {
                        VolumeRenaming(
                            former: former, service: spec.name, kind: former.Anonymous ? .named($0) : .volume($0))
                    }
                }
                if let mount, name == nil {
                    guard case .volume("", _, _) = mount.source else { return nil }
                }
                guard spec.isSticky || former.Slot == 1 else { return nil }
                let isNextVersion = prunes || added.count < wanted.count
                return VolumeRenaming(
                    former: former, service: spec.name, kind: isNextVersion ? .service : .possibleService)
            }
        }
    }

    static func all(in survey: StackSurvey, _ engine: EngineClient) async throws -> [VolumeRenaming] {
        let deployed = survey.deployed
        let ids = Set(deployed.map(\.ID))
        let mounts = survey.slotVolumes.filter {
            $0.Written && ids.contains($0.ServiceID) && !survey.plan.replacedVolumes.contains($0.Volume)
        }
        if mounts.isEmpty { return [] }
        return all(
            from: deployed.map(\.Spec), mounts, to: survey.plan.services.map(\.spec),
            existing: Set(try await engine.clusterVolumes(.stored).Volumes.map(\.Name)), prunes: survey.policy.prunes)
    }

    /// - Parameter startsEmpty: `--new-volumes` is given.
    func notice(startsEmpty: Bool) -> String {
        let slot = "\(service).\(former.Slot)"
        let use = "`swarmctl volume use \(slot) \(former.Volume)` carries the data over"
        let fate =
            startsEmpty
            ? "It starts on an empty volume, and the data stays in \(former.Volume)"
            : "Its new task waits until \(use); with --new-volumes it starts empty"
        let twin =
            "\(slot) has the image of \(former.slotName), whose data at \(former.Target) is in a volume without a name"
        return switch kind {
        case .named(let name): "the data of \(slot) at \(former.Target) is carried over into volume \(name)"
        case .volume(let name):
            "\(slot) has its data in volume \(former.Volume), and no node has \(name). "
                + (startsEmpty ? fate : "The data stays there, unless \(use)")
        case .service: "\(twin). \(fate)"
        case .possibleService: "\(twin). It starts empty; after `swarmctl service rm \(former.Service)`, \(use)"
        }
    }

    /// Whether this says more about the loss than its own warning.
    func explains(_ loss: RemovedPart) -> Bool {
        guard case .named = kind, case .mount("", former.Target, _) = loss.subject else { return false }
        return loss.service == service
    }
}
