package import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
package import EnginePorts
import Primitives
package import Problems

/// Answers for the many objects of a list how much the caller sees, and matches each stack's name only once.
package struct Sights {
    private let rights: Rights
    private let isAdministrator: Bool
    private var stacks: [String: Sight] = [:]
    private var services: [ServiceID: Sight] = [:]

    package init(_ caller: Caller) { (rights, isAdministrator) = (caller.rights, caller.isAdministrator) }

    mutating func of(stack: String?) -> Sight {
        if isAdministrator { return .whole }
        if let known = stacks[stack ?? ""] { return known }
        let sight = rights.sight(of: stack)
        stacks[stack ?? ""] = sight
        return sight
    }

    package mutating func of(_ service: Service) -> Sight { isAdministrator ? .whole : of(stack: service.spec.stack) }

    package mutating func of(_ task: ClusterTask, in tables: ClusterTables) -> Sight {
        if isAdministrator { return .whole }
        if let known = services[task.serviceID] { return known }
        let sight = of(stack: tables.stack(of: task))
        services[task.serviceID] = sight
        return sight
    }
}

extension ClusterTables {
    /// The stack of the task's service, or the task's own once the service is removed.
    package func stack(of task: ClusterTask) -> String? {
        if let service = services[task.serviceID] { service.spec.stack } else { task.stack }
    }
}

extension EnginePart {
    package func mayView(service name: String, in tables: ClusterTables) -> Bool {
        caller.rights.mayView(tables.service(named: name)?.spec.stack)
    }

    /// How much the caller sees of a network, secret or config. A deployer's client has to find the external ones of a
    /// compose file, so it sees the outlines of those outside of stacks, and of those that a policy gives its stacks.
    ///
    /// - Parameter kind: as policies name it.
    package func sight(ofShared kind: String, _ name: String, labels: [String: String], in tables: ClusterTables?)
        -> Sight
    {
        let stack = labels[ClusterTask.stackLabel]
        let sight = caller.rights.sight(of: stack)
        guard sight == .nothing, caller.rights.deploysAny else { return sight }
        return stack == nil || isAllowed(kind, name, in: tables) ? .outline : .nothing
    }

    /// Whether a policy gives the network, secret or config to a stack that the caller deploys.
    func isAllowed(_ kind: String, _ name: String, in tables: ClusterTables?) -> Bool {
        guard caller.rights.deploysAny, let tables else { return false }
        var isShared = false
        tables.stacks.forEachUnordered { record in
            guard !isShared, caller.rights.mayDeploy(record.name) else { return }
            isShared = tables.policy(ofStack: record.name).entries.contains {
                $0.kind == kind && Rights.pattern($0.value, matches: name)
            }
        }
        return isShared
    }

    /// The network as the caller sees it, without the members of other stacks; nil if the caller sees nothing of it.
    package func shown(_ network: Docker.Network, in tables: ClusterTables?) -> Docker.Network? {
        if caller.isAdministrator { return network }
        var network = network
        switch sight(ofShared: "network", network.Name, labels: network.Labels, in: tables) {
        case .nothing: return nil
        case .outline: network.Labels = network.Labels.outline
        case .whole: break
        }
        if caller.rights.viewsAll { return network }
        network.ContainerNames = nil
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
    package func shown(_ volume: VolumeRecord) -> VolumeRecord? {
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
    package func shown(_ container: ContainerDetails) -> ContainerDetails? {
        if caller.isAdministrator { return container }
        switch caller.rights.sight(of: ContainerStanding(container.task).stack) {
        case .nothing: return nil
        case .whole: return container
        case .outline: return container.outline(in: localTables)
        }
    }
}

extension Service {
    package func outline(in tables: ClusterTables) -> Service {
        var service = self
        service.spec = spec.outline(naming: tables.outline(ofPayload:kind:))
        service.previousSpec = previousSpec?.outline(naming: tables.outline(ofPayload:kind:))
        if let update {
            service.update?.message = decryptedSettings.outline(
                ofError: update.message, quotedBytes: update.quotedBytes)
        }
        if let rebalance { service.rebalance?.message = decryptedSettings.outline(ofError: rebalance.message) }
        return service
    }
}

extension ClusterTask {
    /// - Parameter tables: nil on a worker.
    package func outline(in tables: ClusterTables?) -> ClusterTask {
        var task = self
        let decrypted = decryptedSettings(in: tables)
        task.spec = spec.outline(decrypted) {
            tables?.outline(ofPayload: $0, kind: $1) ?? VersionedName.outline(of: $0)
        }
        if !status.error.isEmpty {
            task.status.error = decrypted.outline(ofError: status.error, quotedBytes: status.quotedBytes)
        }
        return task
    }
}

/// The services' lists of decrypted settings, for tasks and containers that 0.5.0 has deployed without their own.
package struct InheritedLists: Sendable {
    private var lists: [String: String] = [:]

    /// - Parameter tables: nil on a worker, which has no such lists.
    package init(_ tables: ClusterTables?) {
        for service in tables?.services.sorted ?? [] {
            guard let list = service.spec.labels[DecryptedSettings.label] else { continue }
            lists[service.id.description] = list
        }
    }

    /// A container's or task's labels with its service's list.
    package func completed(_ labels: [String: String], service: String? = nil) -> [String: String] {
        guard let id = service ?? labels["com.docker.swarm.service.id"], let list = lists[id] else { return labels }
        return labels.merging([DecryptedSettings.label: list]) { own, _ in own }
    }
}

extension Docker.HTTPStatus {
    /// Hides the versions of secrets, except in the routes of stacks that the caller deploys.
    package mutating func outline(for rights: Rights, in tables: ClusterTables) {
        if rights == .administrator { return }
        for (index, route) in Routes.enumerated()
        where !rights.mayDeploy(tables.service(named: route.Service)?.spec.stack) {
            Routes[index].Certificate.Secret = route.Certificate.Secret.map {
                tables.outline(ofPayload: $0, kind: .secret)
            }
            Routes[index].Certificate.Fault = route.Certificate.Fault?.withoutVersions
        }
        for (index, node) in Nodes.enumerated() { Nodes[index].Fault = node.Fault?.withoutVersions }
    }
}

extension Docker.ClusterVolume {
    package func outline(of entry: VolumeEntry) -> Docker.ClusterVolume {
        var volume = self
        if Backup?.Fault != nil { volume.Backup?.Fault = entry.backup?.quotingFault.withoutCommands.withoutVersions }
        volume.Problems = entry.problems.map { QuotingText($0.text, quotedBytes: $0.quotedBytes).withoutCommands }
        return volume
    }
}

extension ContainerDetails {
    /// The container without the fields that `TaskSpec.outline` leaves out.
    fileprivate func outline(in tables: ClusterTables?) -> ContainerDetails {
        var container = self
        let decrypted = task?.decryptedSettings(in: tables) ?? DecryptedSettings()
        container.hide(decrypted)
        container.task = task?.outline(in: tables)
        (container.command, container.execs) = ([], [])
        container.state.health?.Log = []
        container.state.error = decrypted.outline(
            ofError: state.error, quotedBytes: task?.status.quotedBytes(in: state.error) ?? 0)
        var config = container.definition.config
        (config.Env, config.Cmd, config.Entrypoint, config.Healthcheck) = ([], nil, nil, nil)
        config.Labels = config.Labels?.outline(decrypted)
        container.definition.config = config
        guard var host = container.definition.HostConfig else { return container }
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

    /// Hides what `DecryptedSettings.hide(in:)` hides in a spec.
    private mutating func hide(_ decrypted: DecryptedSettings) {
        if decrypted.contains("hostname") {
            definition.config.Hostname = HiddenLabels.value
            for name in networks.keys { networks[name]?.DNSNames = nil }
        }
        if decrypted.contains("user") { definition.config.User = HiddenLabels.value }
        if decrypted.contains("working_dir") { definition.config.WorkingDir = HiddenLabels.value }
        for (index, mount) in mounts.enumerated()
        where mount.kind == "bind" && decrypted.contains("volumes.\(mount.target)") {
            mounts[index].source = HiddenLabels.value
        }
        guard var host = definition.HostConfig else { return }
        if decrypted.contains("group_add") { host.GroupAdd = nil }
        if decrypted.contains("dns") { host.Dns = nil }
        if decrypted.contains("dns_search") { host.DnsSearch = nil }
        if decrypted.contains("dns_opt") { host.DnsOptions = nil }
        if decrypted.contains("extra_hosts") { host.ExtraHosts = nil }
        host.Sysctls = host.Sysctls?.filter { !decrypted.contains("sysctls.\($0.key)") }
        for (index, mount) in (host.Mounts ?? []).enumerated()
        where mount.mountType == "bind" && decrypted.contains("volumes.\(mount.Target ?? "")") {
            host.Mounts?[index].Source = HiddenLabels.value
        }
        definition.HostConfig = host
    }
}

extension Rights {
    /// The labels that a filter may match. Matching a hidden value would confirm guesses.
    package func shown(_ labels: [String: String]) -> [String: String] {
        self == .administrator || mayDeploy(labels[ClusterTask.stackLabel]) ? labels : labels.outline
    }

    /// The event as this caller sees it; nil if it sees nothing of it.
    ///
    /// - Parameter labels: the labels of the event's object.
    package func shown(_ event: Docker.Event, labels: [String: String]) -> Docker.Event? {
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
            event.Actor.Attributes = event.Actor.Attributes.outline(DecryptedSettings(labels))
            let quoted = event.Actor.Attributes.removeValue(forKey: ClusterEvent.quotedBytes).flatMap { UInt16($0) }
            event.Actor.Attributes["error"] = event.Actor.Attributes["error"].map {
                DecryptedSettings(labels).outline(ofError: $0, quotedBytes: quoted ?? 0)
            }
            if ["secret", "config"].contains(event.Type), labels[ClusterTask.stackLabel] != nil,
                let name = VersionedName(event.Actor.Attributes["name"] ?? "")
            {
                event.Actor.Attributes["name"] = name.outline(id: event.Actor.ID)
            }
            return event
        }
    }
}
