import Access
import ClusterModel
import ClusterState
import DockerSchema
import Primitives

/// Answers for the many objects of a list how much the caller sees, and matches each stack's name only once.
struct Sights {
    private let rights: Rights
    private let isAdministrator: Bool
    private var stacks: [String: Sight] = [:]
    private var services: [ServiceID: Sight] = [:]

    init(_ caller: Caller) { (rights, isAdministrator) = (caller.rights, caller.isAdministrator) }

    mutating func of(stack: String?) -> Sight {
        if isAdministrator { return .whole }
        if let known = stacks[stack ?? ""] { return known }
        let sight = rights.sight(of: stack)
        stacks[stack ?? ""] = sight
        return sight
    }

    mutating func of(_ service: Service) -> Sight { isAdministrator ? .whole : of(stack: service.spec.stack) }

    mutating func of(_ task: ClusterTask, in tables: ClusterTables) -> Sight {
        if isAdministrator { return .whole }
        if let known = services[task.serviceID] { return known }
        let sight = of(stack: tables.stack(of: task))
        services[task.serviceID] = sight
        return sight
    }
}

extension ClusterTables {
    /// The stack of the task's service, or the task's own once the service is removed.
    func stack(of task: ClusterTask) -> String? {
        if let service = services[task.serviceID] { service.spec.stack } else { task.stack }
    }
}

extension EngineAPI {
    func mayView(service name: String, in tables: ClusterTables) -> Bool {
        caller.rights.mayView(tables.service(named: name)?.spec.stack)
    }

    /// How much the caller sees of a network, secret or config. A deployer's client has to find the external ones of a
    /// compose file, so it sees the outlines of those outside of stacks, and of those that a policy gives its stacks.
    ///
    /// - Parameter kind: as policies name it.
    func sight(ofShared kind: String, _ name: String, labels: [String: String], in tables: ClusterTables?) -> Sight {
        let stack = labels[ClusterTask.stackLabel]
        let sight = caller.rights.sight(of: stack)
        guard sight == .nothing, caller.rights.deploysAny else { return sight }
        var isShared = stack == nil
        tables?.stacks.forEachUnordered { record in
            guard !isShared, let entries = record.policy?.entries, caller.rights.mayDeploy(record.name) else { return }
            isShared = entries.contains { $0.kind == kind && Rights.pattern($0.value, matches: name) }
        }
        return isShared ? .outline : .nothing
    }

    /// The network as the caller sees it, without the members of other stacks; nil if the caller sees nothing of it.
    func shown(_ network: Docker.Network, in tables: ClusterTables?) -> Docker.Network? {
        if caller.isAdministrator { return network }
        var network = network
        switch sight(ofShared: "network", network.Name, labels: network.Labels, in: tables) {
        case .nothing: return nil
        case .outline: network.Labels = network.Labels.outline
        case .whole: break
        }
        if caller.rights.viewsAll { return network }
        network.Containers = network.Containers.filter { _, member in
            // A task's name ends in its id.
            let id = member.Name.split(separator: ".").last.flatMap { TaskID(String($0)) }
            guard let tables, let task = id.flatMap({ tables.tasks[$0] }) else { return false }
            return caller.rights.mayView(tables.stack(of: task))
        }
        network.Services = network.Services?.filter { name, _ in
            tables.map { mayView(service: name, in: $0) } ?? false
        }
        return network
    }

    /// Nil if the caller sees nothing of the volume.
    func shown(_ volume: VolumeRecord) -> VolumeRecord? {
        switch caller.rights.sight(of: volume.definition.labels[ClusterTask.stackLabel]) {
        case .nothing: return nil
        case .whole: return volume
        case .outline:
            var volume = volume
            (volume.definition.options, volume.definition.labels) = ([:], volume.definition.labels.outline)
            volume.status = nil
            return volume
        }
    }

    /// Nil if the caller sees nothing of the container.
    func shown(_ container: ContainerDetails) -> ContainerDetails? {
        if caller.isAdministrator { return container }
        switch caller.rights.sight(of: ContainerStanding(container.task).stack) {
        case .nothing: return nil
        case .whole: return container
        case .outline: return container.outline
        }
    }
}

extension Service {
    var outline: Service {
        var service = self
        (service.spec, service.previousSpec) = (spec.outline, previousSpec?.outline)
        if let update { service.update?.message = update.message.withoutCommands }
        if let rebalance { service.rebalance?.message = rebalance.message.withoutCommands }
        return service
    }
}

extension ClusterTask {
    var outline: ClusterTask {
        var task = self
        task.spec = spec.outline
        if !status.error.isEmpty { task.status.error = status.error.withoutCommands }
        return task
    }
}

extension Docker.ClusterVolume {
    var outline: Docker.ClusterVolume {
        var volume = self
        volume.Backup?.Fault = Backup?.Fault?.withoutCommands
        volume.Problems = Problems.map(\.withoutCommands)
        return volume
    }
}

extension ContainerDetails {
    /// The container without the fields that `TaskSpec.outline` leaves out.
    fileprivate var outline: ContainerDetails {
        var container = self
        container.task = task?.outline
        (container.command, container.execs) = ([], [])
        container.state.health?.Log = []
        container.state.error = state.error.withoutCommands
        var config = definition.config
        (config.Env, config.Cmd, config.Entrypoint, config.Healthcheck) = ([], nil, nil, nil)
        config.Labels = config.Labels?.outline
        container.definition.config = config
        guard var host = definition.HostConfig else { return container }
        host.LogConfig?.Config = [:]
        host.Annotations = host.Annotations?.outline
        host.Mounts = host.Mounts?.map { mount in
            var mount = mount
            let labels = mount.VolumeOptions?.Labels?.outline
            mount.VolumeOptions?.DriverConfig?.Options = nil
            mount.VolumeOptions?.Labels = labels
            return mount
        }
        container.definition.HostConfig = host
        return container
    }
}

extension Rights {
    /// The event as this caller sees it; nil if it sees nothing of it.
    ///
    /// - Parameter labels: the labels of the event's object.
    func shown(_ event: Docker.Event, labels: [String: String]) -> Docker.Event? {
        if self == .administrator { return event }
        if event.Type == "node" { return event }
        // A plain container is in no stack, whatever its labels say, and neither are images.
        let isPlain = event.Type == "image" || event.Type == "container" && labels["com.docker.swarm.task.id"] == nil
        switch sight(of: isPlain ? nil : labels[ClusterTask.stackLabel]) {
        case .nothing: return nil
        case .whole: return event
        case .outline:
            // The action of an exec includes its command.
            if event.Action.hasPrefix("exec_") { return nil }
            var event = event
            event.Actor.Attributes = event.Actor.Attributes.outline
            event.Actor.Attributes["error"] = event.Actor.Attributes["error"]?.withoutCommands
            return event
        }
    }
}
