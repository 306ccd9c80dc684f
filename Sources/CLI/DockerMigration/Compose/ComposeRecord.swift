import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Primitives
import StackClient

/// The part of a journal that only Compose's projects have. It holds no value of a variable: each command reads the
/// files again.
struct ComposeRecord: Codable, Hashable, SourceRules {
    struct Container: Codable, Hashable {
        var id: String
        /// Later steps use the name, which stays if Compose replaces the container.
        var name: String
        var wasRunning: Bool
        var restartPolicy: Docker.ContainerRestartPolicy
        /// Containers start in ascending waves, and stop in descending ones.
        var wave: Int
        /// Their names, by target.
        var anonymousVolumes: [String: String] = [:]
        /// Its settings in ``ComposeRecord/removedNetworks``, by their names.
        var endpoints: [String: Docker.EndpointSettings] = [:]
    }

    /// This cluster's node on the machine of the projects.
    var node: String
    /// Whether swarmd runs the containers, and not Docker.
    var isOwnDaemon: Bool
    /// Whether the user has accepted that the files differ from the containers.
    var acceptsDifferences: Bool
    var projects: [ProjectSource] = []
    /// By service name.
    var services: [String: TakenOver] = [:]
    var containers: [Container] = []
    /// The networks that are created before the deployments: external ones, and those of several projects.
    var sharedNetworks: [Docker.NetworkCreate] = []
    /// The containers' networks whose subnet the stacks need, or on swarmd their name.
    var removedNetworks: [Docker.NetworkCreate] = []

    var title: String { isOwnDaemon ? "under Compose" : "on Docker" }

    /// Both sides share a named volume of a project on this cluster's own daemon.
    func needsCopy(_ volume: MigrationRecord.Volume) -> Bool { !isOwnDaemon || volume.name != volume.dockerName }

    /// Returns the containers in the order of their start, in groups that start together.
    var waves: [[Container]] { Dictionary(grouping: containers, by: \.wave).sorted { $0.key < $1.key }.map(\.value) }

    /// Returns the names of the containers that Compose has created or removed since the record was made.
    func outdatedNames(_ sides: SpecTranslation) -> [String] {
        let present = sides.docker.projectContainers.filter { container in
            projects.contains { $0.name == container.project }
        }
        let changed = Set(present.map { [$0.name, $0.Id] }).symmetricDifference(containers.map { [$0.name, $0.id] })
        return Set(changed.map { $0[0] }).sorted()
    }

    /// Returns the names of the containers that run, or have started since that time.
    func containers(startedSince time: Timestamp, _ docker: MigrationCluster) -> [String] {
        docker.projectContainers.filter { container in
            projects.contains { $0.name == container.project }
                && (container.State.Running || Timestamp(rfc3339: container.State.StartedAt) ?? .zero > time)
        }.map(\.name)
    }

    /// Returns the files' plan with the take-over's additions.
    ///
    /// - Parameters:
    ///   - pin: confines the tasks to the node with their data and images.
    ///   - existing: the services that an earlier attempt has created. Their labels count, as in any later deployment.
    func stack(_ files: StackPlan, pin: Constraint?, existing: Set<String> = []) throws -> StackPlan {
        var plan = files
        for (index, service) in plan.services.enumerated() {
            guard let taken = services[service.spec.name] else { continue }
            if !existing.contains(service.spec.name) {
                try taken.apply(to: &plan.services[index], inStack: plan.name, keepsImage: true)
            }
            if let pin, !taken.isIdle { plan.services[index].spec.task.placement.constraints.append(pin) }
        }
        return plan
    }

    // MARK: Returning

    /// Returns the volume that a container has in place of an anonymous one, after `docker compose down` and `create`.
    func successor(of volume: String, _ docker: MigrationCluster) -> String? {
        for entry in containers {
            guard let target = entry.anonymousVolumes.first(where: { $0.value == volume })?.key else { continue }
            return docker.projectContainers.first { $0.name == entry.name }.flatMap {
                docker.anonymousVolumes(of: $0)[target]
            }
        }
        return nil
    }

    func obstacle(_ tie: StackTie, splitsNetworks: Bool) -> String? { "\(tie): separate them first" }

    func obstaclesToReturn(_ sides: SpecTranslation) -> [String] {
        let present = sides.docker.projectContainers
        var obstacles = containers.filter { entry in entry.wasRunning && !present.contains { $0.name == entry.name } }
            .map {
                "container \($0.name) was removed: `docker compose create` in its project's folder creates it again"
            }
        for service in sides.here.services where services[service.name]?.isSticky == true {
            let spec = try? ServiceSpec(service.Spec, resolving: sides.here.objects.references)
            if spec?.task.container.mounts.contains(where: \.bindsData) == false { continue }
            for other in Set(sides.here.liveTasks(of: service.ID).compactMap(\.NodeID)).sorted() where other != node {
                obstacles.append(
                    "service \(service.name) writes to folders of node \(sides.here.hostname(other)): move it and them "
                        + "back to \(sides.here.hostname(node))")
            }
        }
        return obstacles
    }

    /// Names the settings of a service that its container would not have; nil if the take-over did not create it.
    func changes(of service: Docker.Service, _ sides: SpecTranslation) -> [String]? {
        guard let taken = services[service.name],
            var spec = try? ServiceSpec(service.Spec, resolving: sides.here.objects.references)
        else { return nil }
        guard let container = sides.docker.projectContainers.first(where: { $0.serviceName == service.name })
        else { return spec.mode == .replicated(0) || !taken.isIdle ? [] : nil }
        spec.task.container.mounts.removeAll { $0.volumeName != nil && $0.volumeName == taken.volumes[$0.target] }
        let own = spec.task.container
        let targets = own.secrets.map(\.target) + own.configs.map(\.target)
        let settings = ComposeDifferences(container, sides.docker, spec, fileTargets: targets)?.ofProgram ?? []
        return (own.image == taken.image ? [] : ["image"]) + settings
    }
}
