import Compose
import DockerSchema
import Primitives
import StackClient

/// A snapshot of one side of a migration: Docker's swarm, or this cluster.
struct MigrationCluster {
    /// The objects that only a node's own daemon lists.
    struct Machine {
        var volumes: [Docker.Volume] = []
        var containers: [Docker.ContainerSummary] = []
        /// The images of Docker's services that the node has, by the names in the specs.
        var images: [String: Docker.Image] = [:]
        var ownerShift: OwnerShift?

        func volume(_ name: String) -> Docker.Volume? { volumes.first { $0.Name == name } }
    }

    var id = ""
    /// The ID of the node whose daemon the command talks to.
    var manager = ""
    var nodes: [Docker.Node] = []
    var tasks: [Docker.Task] = []
    /// On Docker's side, `networks` also has the predefined ones that services use.
    var objects = StackObjects()
    /// Fields of specs that this cluster does not support, by service ID.
    var unsupported: [String: [String]] = [:]
    /// By node ID. A node whose daemon was not reached has an entry in `faults` instead.
    var machines: [String: Machine] = [:]
    var faults: [String: String] = [:]
    /// The containers of Compose's projects, sorted by project, service and number.
    var projectContainers: [Docker.Container] = []

    var services: [Docker.Service] { objects.services.sorted { $0.name < $1.name } }

    func hostname(_ node: String) -> String { nodes.first { $0.ID == node }?.Description?.Hostname ?? node }

    /// Prefers a node that is up, because a machine that has joined again leaves its former node behind.
    func node(named name: String) -> Docker.Node? {
        let named = nodes.filter { $0.Description?.Hostname == name }
        return named.first { $0.Status.State == "ready" } ?? named.first
    }

    func tasks(of service: String) -> [Docker.Task] { tasks.filter { $0.ServiceID == service } }

    /// Returns the tasks that have, or are about to have, a container on a member of the cluster.
    func liveTasks(of service: String) -> [Docker.Task] {
        tasks(of: service).filter { task in !task.hasEnded && nodes.contains { $0.ID == task.NodeID } }
    }

    /// Returns the names of the service's networks, without `host`, which does not connect services.
    func overlays(of service: Docker.Service) -> Set<String> {
        Set(service.Spec.attachments.compactMap(\.Target).map(objects.networkName)).subtracting(["host"])
    }

    /// Returns the names of the service's volumes, with templates expanded for all of its slots and nodes.
    func volumeNames(of service: Docker.Service) -> Set<String> {
        let namesHosts = service.Spec.namedVolumes.contains { $0.Source?.contains(".Node.Hostname") == true }
        let hosts = namesHosts ? nodes.map { hostname($0.ID) } : [""]
        return Set(
            service.Spec.namedVolumes.flatMap { mount in
                hosts.flatMap { volumeNames(of: mount, service, host: $0) }
            })
    }

    /// Returns one name per slot if the source has `{{.Task.Slot}}`. Other templates than the three that mean the same
    /// on both sides stay in the name.
    func volumeNames(of mount: Docker.Mount, _ service: Docker.Service, host: String) -> [String] {
        let name = (mount.Source ?? "").filter { $0 != " " }
            .replacing("{{.Service.Name}}", with: service.name).replacing("{{.Node.Hostname}}", with: host)
        guard name.contains(Self.slotTemplate) else { return [name] }
        let slots = tasks(of: service.ID).compactMap(\.Slot) + [service.Spec.Mode?.Replicated?.Replicas ?? 0]
        return (0...min(slots.max() ?? 0, MigrationLimits.slots)).map {
            name.replacing(Self.slotTemplate, with: String($0))
        }
    }

    static let slotTemplate = "{{.Task.Slot}}"

    /// Returns a line for each network or volume that ties one of the stacks to a stack outside of them.
    func ties(of stacks: Set<String>, ignoring ignored: Set<String> = []) -> [StackTie] {
        var uses = services.map { (stack: $0.migrationStack, networks: overlays(of: $0), volumes: volumeNames(of: $0)) }
        let running = Set(projectContainers.filter(\.State.Running).map(\.project))
        uses += projectContainers.filter { running.contains($0.project) }.map { ($0.project, $0.networks, $0.volumes) }
        uses.removeAll { ignored.contains($0.stack) }
        var found: Set<StackTie> = []
        for own in uses where stacks.contains(own.stack) {
            for other in uses where !stacks.contains(other.stack) {
                for name in own.networks.intersection(other.networks) {
                    found.insert(StackTie(stack: own.stack, other: other.stack, isVolume: false, name: name))
                }
                for name in own.volumes.intersection(other.volumes) {
                    found.insert(StackTie(stack: own.stack, other: other.stack, isVolume: true, name: name))
                }
            }
        }
        return found.sorted { $0.description < $1.description }
    }

    /// Returns the sets of several stacks that networks or volumes connect, directly or through other stacks.
    func groups(ignoring ignored: Set<String>) -> [[String]] {
        var left = Set(services.map(\.migrationStack) + projectContainers.map(\.project)).subtracting(ignored)
        var groups: [[String]] = []
        while let first = left.min() {
            var group: Set = [first]
            while case let next = ties(of: group, ignoring: ignored).map(\.other), !next.isEmpty {
                group.formUnion(next)
            }
            left.subtract(group)
            if group.count > 1 { groups.append(group.sorted()) }
        }
        return groups
    }
}

/// A network or volume that two stacks share.
struct StackTie: Hashable, CustomStringConvertible {
    var stack: String
    var other: String
    var isVolume: Bool
    var name: String

    var description: String { "\(stack) shares the \(isVolume ? "volume" : "network") \(name) with \(other)" }

    /// Returns the reason to refuse a move of `stack` alone; nil if the user accepts the separation.
    func obstacle(splitsNetworks: Bool) -> String? {
        if isVolume { return "\(self): name both" }
        return splitsNetworks ? nil : "\(self): name both, or add --split-networks if they need not reach each other"
    }
}

extension Docker.Service {
    var name: String { Spec.Name ?? ID }
    /// A service outside of any stack moves under its own name.
    var migrationStack: String { Spec.Labels?[StackLabels.namespace] ?? name }
}

extension Docker.ServiceSpec {
    /// Old clients put the networks into the service instead of its task.
    var attachments: [Docker.NetworkAttachmentConfig] {
        TaskTemplate?.Networks.flatMap { $0.isEmpty ? nil : $0 } ?? Networks ?? []
    }

    var containerMounts: [Docker.Mount] { TaskTemplate?.ContainerSpec?.Mounts ?? [] }
    var namedVolumes: [Docker.Mount] {
        containerMounts.filter { $0.mountType == "volume" && !($0.Source ?? "").isEmpty }
    }
    var imageName: String { TaskTemplate?.ContainerSpec?.Image ?? "" }
}

extension Docker.Volume {
    /// Whether the data is in the daemon's own folder, as opposed to a share, a device or a plugin.
    var isOwnFolder: Bool { Driver == "local" && (Options ?? [:]).isEmpty }
}

extension Docker.Image {
    /// With containerd's store, Docker's IDs are digests of manifests, which differ from the IDs here.
    func hasSameFiles(as other: Docker.Image) -> Bool {
        Id == other.Id || RootFS.Layers == other.RootFS.Layers && createdSecond == other.createdSecond
    }

    /// Docker states the time in its machine's zone. An image without a date has none or year 1 there, and 1970 here.
    private var createdSecond: Int64 { (Timestamp(rfc3339: Created) ?? .zero).nanoseconds / 1_000_000_000 }

    /// Builds of one Dockerfile may differ only in their settings.
    func isAlike(_ other: Docker.Image) -> Bool {
        func settings(_ config: Docker.ImageConfig) -> [[String]] {
            [config.Env, config.Entrypoint, config.Cmd, [config.User ?? "", config.WorkingDir ?? ""]].map { $0 ?? [] }
        }
        return Id == other.Id || hasSameFiles(as: other) && settings(Config) == settings(other.Config)
    }
}

extension Docker.ContainerSummary {
    var serviceID: String? { Labels["com.docker.swarm.service.id"] }
    var taskID: String? { Labels["com.docker.swarm.task.id"] }
    var shownName: String { String((Names.first ?? Id).trimmingPrefix("/")) }
    var hasProcesses: Bool { !["created", "exited", "dead"].contains(State) }
    func mounts(volume name: String) -> Bool { Mounts.contains { $0.mountType == "volume" && $0.Name == name } }
}
