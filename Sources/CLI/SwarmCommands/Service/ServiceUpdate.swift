package import ArgumentParser
import ClusterModel
package import CommandSupport
import DockerSchema
import FoundationEssentials
import Operations
import StackClient
package import SwarmClient

package struct ServiceUpdate: ClusterCommand, WaitingCommand {
    package static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Update a service",
        discussion: """
            Settings without an option stay as they are.

            EXAMPLES
              swarmctl service update --image web:2 --update-order start-first web
              swarmctl service update --env-add LEVEL=debug --publish-rm 80 web
              swarmctl service update --force web     # replace all tasks
            """)

    @OptionGroup package var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @OptionGroup(title: "Service") var options: SpecOptions
    @OptionGroup(title: "Autoscaling") var autoscaling: AutoscaleOptions
    @Flag(help: "Turn off autoscaling and keep the current number of replicas") var noAutoscale = false
    @OptionGroup(title: "Canary and sleep") var traffic: TrafficOptions
    @Flag(help: "Update without a canary; one that is being tested is promoted") var noCanary = false
    @Flag(help: "Keep the tasks running without requests") var noSleep = false
    @OptionGroup(title: "Lists (repeatable)") var lists: ListChanges
    @Option(help: "New image") var image: String?
    @Option(help: "New command and arguments, split as a shell does") var args: String?
    @Flag(help: "Replace the tasks even if nothing changes") var force = false
    @Flag(help: "Roll back to the spec before the last update") var rollback = false
    @Flag(help: "Do not ask the registry for the image's digest") var noResolveImage = false
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String

    package init() {}

    package func validate() throws {
        if noCanary, traffic.setsCanary {
            throw ValidationError("--no-canary and the other --canary options cannot be used together")
        }
        if noSleep, traffic.sleepAfter != nil {
            throw ValidationError("--no-sleep and --sleep-after cannot be used together")
        }
    }

    package func run(_ engine: EngineClient) async throws {
        let current = try await engine.get(["services", service], as: Docker.Service.self)
        let notes = ServiceNotes(rollback ? "rollback" : "update", of: service)
        let interruption = await CommandInterruption { notes.text }
        defer { interruption.end() }
        let requested: RequestedSpec
        var routes = rollback ? [ServiceSpec(routesOf: current.PreviousSpec ?? current.Spec)] : []
        if rollback {
            notes.reach(.sent)
            requested = try await engine.rollBackService(current)
        } else {
            var networks: [String: String] = [:]
            for name in lists.networkRm {
                networks[name] = try await engine.get(
                    ["networks", name], [("scope", "swarm")], as: Docker.Network.self
                ).Id
            }
            requested = try await engine.changeService(current) { service in
                let spec = try changed(
                    service.Spec, networks: networks, environment: ProcessInfo.processInfo.environment,
                    published: service.Endpoint.Ports ?? [])
                routes = [ServiceSpec(routesOf: spec)]
                try await engine.announceRoutes(of: routes)
                let headers = try registry.headers(for: spec.TaskTemplate?.ContainerSpec?.Image ?? "")
                let notice = noResolveImage ? nil : image.flatMap { ImageLookup.notice(of: [$0]) }
                notes.reach(.sent)
                let updated = try await withNotice(notice, after: CommandLimits.imageSilenceSeconds) {
                    try await engine.updateService(
                        service, to: spec, resolvesImage: image != nil && !noResolveImage,
                        scales: options.replicas != nil, headers: headers, printsWarnings: false)
                }
                for warning in try wait.value().relevant(updated.warnings) { Console.error("WARNING: \(warning.text)") }
                return RequestedSpec(spec, version: updated.Version, former: service.Spec)
            }
        }
        notes.reach(.made(progress: nil))
        try await ServiceWait(engine: engine, options: wait, requested: requested, expectsRun: force, notes: notes)
            .run(current, named: service)
        if !wait.detach { await engine.reportRoutes(of: routes, isQuiet: wait.quiet) }
    }

    /// - Parameters:
    ///   - networks: ids of the networks to leave, by the names given.
    ///   - published: the service's ports, including the allocated numbers.
    func changed(
        _ spec: Docker.ServiceSpec, networks: [String: String], environment: [String: String],
        published: [Docker.PortConfig] = []
    ) throws -> Docker.ServiceSpec {
        var spec = spec
        try options.apply(to: &spec)
        try lists.apply(to: &spec, networks: networks, environment: environment, published: published)
        autoscaling.apply(to: &spec)
        if noAutoscale { spec.stopAutoscaling() }
        traffic.apply(to: &spec)
        if noCanary { spec.Labels = spec.Labels?.filter { !CanaryRule.isLabel($0.key) } }
        if noSleep { spec.Labels?[Sleep.label] = nil }
        if let image { spec.setImage(image) }
        if let args { spec.TaskTemplate?.ContainerSpec?.Args = SpecOptions.words(args) }
        let forced = spec.TaskTemplate?.ForceUpdate ?? 0
        if force { spec.TaskTemplate?.ForceUpdate = forced + 1 }
        return spec
    }
}

/// The options of `update` that add to or remove from a list.
struct ListChanges: ParsableArguments {
    @Option(help: "Add or change a label of the service: KEY=VALUE") var labelAdd: [String] = []
    @Option(help: "Remove a label of the service: KEY") var labelRm: [String] = []
    @Option(help: "Add or change a label of the containers: KEY=VALUE") var containerLabelAdd: [String] = []
    @Option(help: "Remove a label of the containers: KEY") var containerLabelRm: [String] = []
    @Option(help: "Add or change an environment variable: KEY=VALUE, or KEY for its current value here") var envAdd:
        [String] = []
    @Option(help: "Remove an environment variable: KEY") var envRm: [String] = []
    @Option(
        help: "Publish a port on every node: PUBLISHED:TARGET[/PROTOCOL], or target=PORT,published=PORT[,mode=host]")
    var publishAdd: [String] = []
    @Option(
        help:
            "Remove published ports: PUBLISHED:TARGET[/PROTOCOL] for one, TARGET for all that lead there, or PUBLISHED")
    var publishRm: [String] = []
    @Option(help: "Add a mount: type=volume|bind|tmpfs|image,source=SOURCE,target=PATH[,readonly]") var mountAdd:
        [String] = []
    @Option(help: "Remove a mount, by its path in the container") var mountRm: [String] = []
    @Option(help: "Attach to a network: NAME, or name=NAME,alias=NAME,ip=ADDRESS") var networkAdd: [String] = []
    @Option(help: "Detach from a network: NAME") var networkRm: [String] = []
    @Option(help: "Give containers a secret as a file: NAME, or source=NAME,target=FILE[,uid=,gid=,mode=]")
    var secretAdd: [String] = []
    @Option(help: "Remove a secret: NAME") var secretRm: [String] = []
    @Option(help: "Give containers a config as a file: NAME, or source=NAME,target=PATH[,uid=,gid=,mode=]")
    var configAdd: [String] = []
    @Option(help: "Remove a config: NAME") var configRm: [String] = []
    @Option(help: "Run only on nodes that match, such as node.labels.zone==eu or 'node.labels.zone in (eu, us)'")
    var constraintAdd: [String] = []
    @Option(help: "Remove a constraint, written as when it was added") var constraintRm: [String] = []
    @Option(help: "Spread tasks evenly over values of a node label: spread=node.labels.zone") var placementPrefAdd:
        [String] = []
    @Option(help: "Remove a placement preference: spread=LABEL") var placementPrefRm: [String] = []
    @Option(help: "Reserve other resources of the node for each task, such as gpu=1") var genericResourceAdd: [String] =
        []
    @Option(help: "Remove a reservation of other resources: KIND") var genericResourceRm: [String] = []
    @Option(help: "Add a group to the user: NAME|GID") var groupAdd: [String] = []
    @Option(help: "Remove a group of the user: NAME|GID") var groupRm: [String] = []
    @Option(help: "Add a Linux capability, such as NET_ADMIN") var capAdd: [String] = []
    @Option(help: "Drop a Linux capability, or ALL") var capDrop: [String] = []
    @Option(help: "Add or change a kernel parameter: KEY=VALUE") var sysctlAdd: [String] = []
    @Option(help: "Remove a kernel parameter: KEY") var sysctlRm: [String] = []
    @Option(help: "Add or change a ulimit: NAME=SOFT[:HARD]") var ulimitAdd: [String] = []
    @Option(help: "Remove a ulimit: NAME") var ulimitRm: [String] = []
    @Option(help: "Add a DNS server") var dnsAdd: [String] = []
    @Option(help: "Remove a DNS server") var dnsRm: [String] = []
    @Option(help: "Add a DNS option, such as ndots:2") var dnsOptionAdd: [String] = []
    @Option(help: "Remove a DNS option") var dnsOptionRm: [String] = []
    @Option(help: "Add a DNS search domain") var dnsSearchAdd: [String] = []
    @Option(help: "Remove a DNS search domain") var dnsSearchRm: [String] = []
    @Option(help: "Add a line to /etc/hosts: NAME:ADDRESS") var hostAdd: [String] = []
    @Option(help: "Remove a line from /etc/hosts: NAME:ADDRESS") var hostRm: [String] = []
    @OptionGroup var devices: DeviceChanges

    func apply(
        to spec: inout Docker.ServiceSpec, networks: [String: String], environment: [String: String],
        published: [Docker.PortConfig] = []
    ) throws {
        spec.Labels = try ListChange.pairs(
            spec.Labels, adding: try FlagValue.pairs(labelAdd), removing: labelRm, by: "label-rm")
        var task = spec.TaskTemplate ?? Docker.TaskSpec()
        var container = task.ContainerSpec ?? Docker.ContainerSpec()
        try applyProcess(to: &container, environment: environment)
        try applyFiles(to: &container)
        try applyNames(to: &container)
        try devices.apply(to: &container)
        task.ContainerSpec = container
        try applyPlacement(to: &task, networks: networks)
        spec.TaskTemplate = task
        try applyPorts(to: &spec, published: published)
    }

    private func applyProcess(to container: inout Docker.ContainerSpec, environment: [String: String]) throws {
        container.Labels = try ListChange.pairs(
            container.Labels, adding: try FlagValue.pairs(containerLabelAdd), removing: containerLabelRm,
            by: "container-label-rm")
        let key = { (text: String) in String(text.prefix { $0 != "=" }) }
        // Normalizes the spelling: CAP_NET_ADMIN, net_admin.
        let capability = { (name: String) in
            let name = name.uppercased()
            return name.hasPrefix("CAP_") ? String(name.dropFirst(4)) : name
        }
        let added = FlagValue.environment(envAdd, own: environment)
        container.Env = try ListChange.keyed(container.Env, adding: added, removing: envRm, by: "env-rm", key: key)
        container.Groups = try ListChange.keyed(
            container.Groups, adding: groupAdd, removing: groupRm, by: "group-rm"
        ) { $0 }
        // Adding a capability removes it from the dropped ones, and vice versa.
        container.CapabilityDrop = try ListChange.keyed(
            container.CapabilityDrop, adding: capDrop, removing: capAdd.map(capability), key: capability)
        container.CapabilityAdd = try ListChange.keyed(
            container.CapabilityAdd, adding: capAdd, removing: capDrop.map(capability), key: capability)
        container.Sysctls = try ListChange.pairs(
            container.Sysctls, adding: try FlagValue.pairs(sysctlAdd), removing: sysctlRm, by: "sysctl-rm")
        container.Ulimits = try ListChange.keyed(
            container.Ulimits, adding: try ulimitAdd.map(UlimitFlag.parse), removing: ulimitRm, by: "ulimit-rm"
        ) { $0.Name ?? "" }
    }

    private func applyFiles(to container: inout Docker.ContainerSpec) throws {
        container.Mounts = try ListChange.keyed(
            container.Mounts, adding: try mountAdd.map(MountFlag.parse), removing: mountRm, by: "mount-rm"
        ) { $0.Target ?? "" }
        try ListChange.check(secretRm, by: "secret-rm", among: (container.Secrets ?? []).compactMap(\.SecretName))
        container.Secrets = try ListChange.keyed(
            container.Secrets?.filter { !secretRm.contains($0.SecretName ?? "") },
            adding: try secretAdd.map(FileFlag.secret), removing: []
        ) { $0.File?.Name ?? "" }
        try ListChange.check(configRm, by: "config-rm", among: (container.Configs ?? []).compactMap(\.ConfigName))
        container.Configs = try ListChange.keyed(
            container.Configs?.filter { !configRm.contains($0.ConfigName ?? "") },
            adding: try configAdd.map(FileFlag.config), removing: []
        ) { $0.File?.Name ?? "" }
    }

    private func applyNames(to container: inout Docker.ContainerSpec) throws {
        container.Hosts = try ListChange.keyed(
            container.Hosts, adding: try hostAdd.map(HostFlag.parse), removing: try hostRm.map(HostFlag.parse),
            by: "host-rm"
        ) { $0 }
        container.dns.Nameservers = try ListChange.keyed(
            container.dns.Nameservers, adding: dnsAdd, removing: dnsRm, by: "dns-rm"
        ) { $0 }
        container.dns.Options = try ListChange.keyed(
            container.dns.Options, adding: dnsOptionAdd, removing: dnsOptionRm, by: "dns-option-rm"
        ) { $0 }
        container.dns.Search = try ListChange.keyed(
            container.dns.Search, adding: dnsSearchAdd, removing: dnsSearchRm, by: "dns-search-rm"
        ) { $0 }
    }

    private func applyPlacement(to task: inout Docker.TaskSpec, networks: [String: String]) throws {
        let spaceless = { (text: String) in text.filter { !$0.isWhitespace } }
        var placement = task.Placement ?? Docker.Placement()
        placement.Constraints = try ListChange.keyed(
            placement.Constraints, adding: constraintAdd, removing: constraintRm.map(spaceless), by: "constraint-rm",
            key: spaceless)
        let removed = try placementPrefRm.map(PlacementFlag.parse).compactMap { $0.Spread?.SpreadDescriptor }
        placement.Preferences = try ListChange.keyed(
            placement.Preferences, adding: try placementPrefAdd.map(PlacementFlag.parse), removing: removed,
            by: "placement-pref-rm"
        ) { $0.Spread?.SpreadDescriptor ?? "" }
        task.Placement = placement == Docker.Placement() ? nil : placement
        if !genericResourceAdd.isEmpty || !genericResourceRm.isEmpty {
            var resources = task.Resources ?? Docker.ResourceRequirements()
            var reservations = resources.Reservations ?? Docker.Resources()
            reservations.GenericResources = try ListChange.keyed(
                reservations.GenericResources, adding: try genericResourceAdd.map(GenericResourceFlag.parse),
                removing: genericResourceRm, by: "generic-resource-rm", key: GenericResourceFlag.kind)
            resources.Reservations = reservations
            task.Resources = resources
        }
        let joined = (task.Networks ?? []).compactMap(\.Target)
        for name in networkRm where !joined.contains(name) && !joined.contains(networks[name] ?? name) {
            throw CommandFailure("--network-rm \(name): the service is not in this network")
        }
        task.Networks = try ListChange.keyed(
            task.Networks, adding: try networkAdd.map(NetworkFlag.parse),
            removing: networkRm + networkRm.compactMap { networks[$0] }
        ) { $0.Target ?? "" }
    }

    private func applyPorts(to spec: inout Docker.ServiceSpec, published: [Docker.PortConfig]) throws {
        guard !publishAdd.isEmpty || !publishRm.isEmpty else { return }
        let former = spec.EndpointSpec?.Ports ?? []
        let numbered = published.count == former.count ? published : former
        let removed = Set(try publishRm.flatMap { try PortFlag.places(of: $0, in: numbered) })
        var ports = former.indices.filter { !removed.contains($0) }.map { former[$0] }
        for port in try publishAdd.flatMap(PortFlag.parse) {
            ports.removeAll { port.replaces($0) }
            ports.append(port)
        }
        spec.EndpointSpec = Docker.EndpointSpec(Mode: spec.EndpointSpec?.Mode, Ports: ports.nonEmptyList)
    }
}

enum ListChange {
    /// - Parameter option: the name of the removal option, for the error about a missing element.
    static func pairs(
        _ current: [String: String]?, adding added: [String: String], removing removed: [String], by option: String
    ) throws -> [String: String]? {
        guard !added.isEmpty || !removed.isEmpty else { return current }
        try check(removed, by: option, among: Array((current ?? [:]).keys) + added.keys)
        let kept = (current ?? [:]).filter { !removed.contains($0.key) }
        return kept.merging(added) { $1 }
    }

    /// An added element replaces the one with the same key, at its position.
    ///
    /// - Parameter option: as in ``pairs(_:adding:removing:by:)``; nil if missing elements are not an error.
    static func keyed<Element>(
        _ current: [Element]?, adding added: [Element], removing removed: [String], by option: String? = nil,
        key: (Element) -> String
    ) throws -> [Element]? {
        guard !added.isEmpty || !removed.isEmpty else { return current }
        if let option { try check(removed, by: option, among: ((current ?? []) + added).map(key)) }
        var list = (current ?? []).filter { !removed.contains(key($0)) }
        for element in added {
            if let index = list.firstIndex(where: { key($0) == key(element) }) {
                list[index] = element
            } else {
                list.append(element)
            }
        }
        return list.nonEmptyList
    }

    /// - Throws: ``CommandFailure`` for a missing element, listing the existing ones.
    static func check(_ removed: [String], by option: String, among present: [String]) throws {
        guard let missing = removed.first(where: { !present.contains($0) }) else { return }
        let known = present.isEmpty ? "none" : Set(present).sorted().joined(separator: ", ")
        throw CommandFailure("--\(option) \(missing): not found in the service, which has: \(known)")
    }
}
