package import ClusterModel
import ContainerAPI
package import DockerSchema
import EnginePorts
import ImageStore
package import LinuxSystem
package import Logging
package import NodeNetwork
package import Primitives
import WorkerNode

/// Manages the networks of plain containers on this machine, with their members and addresses.
///
/// A plain container is a ``ClusterTask`` without a service: `name` and `serviceName` hold its name, and its published
/// ports have the mode `host`. Its network memberships are persisted here from
/// ``reserve(container:id:name:definition:)`` until ``release(container:)``; `task.networks` is ignored.
package actor LocalNetworks: ContainerNetworks {
    /// The network namespace that `--network` selects.
    enum Mode: Hashable, Sendable {
        /// Its own namespace, connected to the reserved networks.
        case own
        /// Its own namespace, with only the loopback interface.
        case none
        /// The host's namespace.
        case host
        /// The namespace of another container, given by id or name.
        case container(String)

        init(_ definition: Docker.ContainerCreate) {
            switch definition.HostConfig?.NetworkMode ?? "" {
            case let text where text.hasPrefix("container:"):
                self = .container(String(text.dropFirst("container:".count)))
            case "host": self = .host
            case "none": self = .none
            default: self = definition.config.NetworkDisabled == true ? .none : .own
            }
        }

        /// Whether the container may publish ports. Includes `none`, because such a container may later be connected to
        /// a network where its published ports work.
        var mayPublish: Bool { [.own, .none].contains(self) }
    }

    let machine: NodeNetwork
    let records: NetworkRecords
    /// The attachments to cluster networks.
    package let cluster: ClusterAttachments
    let events: EventHub
    let log: Logger
    /// The directory that holds each container's directory.
    private let containers: String
    /// The node's tasks, whose cluster networks are listed too.
    let tasks: RunningTasks
    var table: NetworkTable
    /// The private subnets that any node of the cluster has a route to.
    package var clusterRoutes: [IPv4Network] = []
    private var attached: [TaskID: ClusterTask] = [:]
    private var promisedPorts = ReservedPorts()

    /// - Parameters:
    ///   - folder: `STATE/engine/networks`.
    ///   - containers: the runtime's directory, with a subdirectory for each plain container.
    ///   - bridgeIPv6: the IPv6 subnet of Docker's `bridge`; nil means IPv4 only.
    /// - Throws: ``Failure`` if the directory is unusable.
    package init(
        _ machine: NodeNetwork, folder: String, containers: String, bridgeIPv6: IPv6Network? = nil,
        tasks: RunningTasks, events: EventHub, log: Logger
    ) throws {
        self.machine = machine
        self.containers = containers
        self.tasks = tasks
        self.events = events
        self.log = log
        cluster = ClusterAttachments(log: log)
        records = try NetworkRecords(folder: folder)
        table = try records.load { log.error("\($0)") }
        try LocalNetworks.settleBridge(&table, records, log)
        do throws(Failure) {
            if let changed = try table.setBridgeIPv6(bridgeIPv6) { try records.save(changed) }
        } catch { log.warning("the network bridge has no IPv6: \(error)") }
    }

    /// Gives Docker's `bridge` a subnet at the first start, and a new one if it has no members and a host route now
    /// overlaps it.
    private static func settleBridge(_ table: inout NetworkTable, _ records: NetworkRecords, _ log: Logger) throws {
        let id = NetworkDefinition.predefinedID(NetworkDefinition.bridgeName)
        let mainRoutes = try NodeNetwork.hostSubnets()
        let routes = readRoutes(log) ?? mainRoutes
        if let known = table.networks[id]?.addresses {
            guard routes.contains(where: { $0.overlaps(known.subnet) }), table.members(of: id).isEmpty else { return }
        }
        let others = table.networks.values.filter { $0.id != id }.compactMap(\.addresses?.subnet)
        let pools = AddressPlan.candidates(ownRoutes: routes)
        guard let subnet = try? AddressPlan.subnet(of: pools, besides: mainRoutes + others) else {
            log.warning("there is no network \"bridge\": this machine has routes to all of its address pools")
            return
        }
        if subnet == table.networks[id]?.addresses?.subnet { return }
        var bridge = NetworkDefinition.predefined(NetworkDefinition.bridgeName, .bridge)
        bridge.created = Clock.wallTime
        bridge.addresses = .init(subnet: subnet, gateway: IPv4Address(value: subnet.address.value + 1))
        try records.save(bridge)
        table.add(bridge)
    }

    // MARK: Containers

    /// Connects a new container to the networks in its definition. For a known container, allocates its addresses
    /// before a start and ignores `definition`.
    ///
    /// - Parameter id: 64 hexadecimal digits.
    /// - Returns: the attachments in interface order; empty if the container has no interfaces.
    /// - Throws: ``Failure`` naming the option that cannot be satisfied. Nothing is stored then.
    func reserve(
        container: TaskID, id: String, name: String, definition: Docker.ContainerCreate
    ) async throws -> [ClusterModel.NetworkAttachment] {
        if table.members[container] == nil {
            try await learn(table.foreignNetworks(of: definition))
            try table.reserve(container, id: id, name: name, definition)
            do {
                try records.save(try table.member(container), of: container, isDurable: true)
            } catch {
                table.remove(container)
                throw error
            }
        } else {
            try await takeClusterPlaces(of: container)
            do { try table.assign(container) } catch {
                await keepClusterPlaces(of: container, isRunning: attached[container] != nil)
                throw error
            }
        }
        return attachments(of: container)
    }

    func attachments(of container: TaskID) -> [ClusterModel.NetworkAttachment] {
        (table.members[container]?.endpoints ?? []).compactMap { endpoint in
            guard let network = table.networks[endpoint.network], let address = endpoint.ipv4 ?? endpoint.asked else {
                return nil
            }
            return NetworkAttachment(
                network: network.networkID, address: address, aliases: endpoint.settings.Aliases ?? [])
        }
    }

    /// Renames a container, including its DNS name.
    func rename(container: TaskID, to name: String) async throws {
        try table.rename(container, to: name)
        try records.save(try table.member(container), of: container, isDurable: true)
        attached[container]?.name = name
        attached[container]?.serviceName = name
        await keepClusterPlaces(of: container, isRunning: attached[container] != nil)
        try await followChange(of: container)
    }

    /// Forgets a removed container.
    func release(container: TaskID) async throws {
        if attached[container] != nil { try await detach(container) }
        promisedPorts.forget(those: container)
        table.remove(container)
        try records.removeMember(container)
        await keepClusterPlaces(of: container, isRunning: false)
    }

    /// Sets up a container's interfaces, DNS names and published ports before its program starts. A container without
    /// its own namespace or networks is only recorded as running.
    ///
    /// - Parameter pid: a process in the container's network namespace.
    package func attach(task: ClusterTask, containerPID pid: Int32) async throws {
        try await takeClusterPlaces(of: task.id)
        try table.assign(task.id)
        let container = try place(task)
        table.started(task.id)
        attached[task.id] = task
        // Publish before anything can fail, because `detach` publishes the disconnect in any case.
        publish("connect", networksOf: task.id)
        do {
            var resolver: String?
            if container.endpoints.isEmpty {
                try await machine.keepUnconnected(container, containerPID: pid)
                resolver = ownResolver(of: task.id)
            } else {
                try await machine.attach(container, containerPID: pid)
            }
            table.members[task.id]?.startedResolver = resolver
            try records.save(try table.member(task.id), of: task.id, isDurable: false)
        } catch {
            let reason = error
            do { try await detach(task.id) } catch { log.error("networks of container \(task.name): \(error)") }
            throw reason
        }
        promisedPorts.forget(those: task.id)
        followLinks(to: task.id)
    }

    /// Updates this container's address in /etc/hosts of the containers that link to it.
    private func followLinks(to container: TaskID) {
        guard let linked = table.members[container], let address = table.bridgeEndpoint(of: linked)?.ipv4 else {
            return
        }
        for (other, member) in table.members where !member.links.isEmpty && attached[other] != nil {
            let aliases = Set(member.links.filter { $0.value == linked.shortID }.keys)
            if aliases.isEmpty { continue }
            do throws(Failure) {
                try OwnHostLines.rewrite(in: "\(containers)/\(member.id)") {
                    ContainerLink.moved($0, aliases, linked.shownHostname, to: address)
                }
            } catch { log.warning("container \(member.name): \(error)") }
        }
    }

    /// Releases an exited container's ports and its addresses, except for static ones. It is no error if the container
    /// was never attached.
    package func detach(_ container: TaskID) async throws {
        if attached[container] != nil { publish("disconnect", networksOf: container) }
        attached.removeValue(forKey: container)
        table.stopped(container)
        do { try await machine.detach(container) } catch {
            await keepClusterPlaces(of: container, isRunning: false)
            throw error
        }
        await keepClusterPlaces(of: container, isRunning: false)
    }

    /// Sockets for the container's supervisor to hold, and to hand back to ``restore(_:)``.
    package func resolverSockets(of task: TaskID) async -> [SharedDescriptor] {
        await machine.resolverSockets(of: task)
    }

    /// Takes over the plain containers that were running before the daemon started. Call once, even with an empty list:
    /// no container or task can be attached until then.
    func restore(_ running: [NodeNetwork.RunningTask]) async throws {
        try await machine.update(table.locals, lans: table.lans)
        var found: [(container: LocalContainer, running: NodeNetwork.RunningTask)] = []
        for entry in running {
            do {
                let container = try place(entry.task)
                table.started(entry.task.id)
                attached[entry.task.id] = entry.task
                await cluster.resume(table.heldClusterPlaces(of: entry.task.id), of: entry.task.id)
                if container.endpoints.isEmpty {
                    // Errors are ignored: the container may have just exited.
                    try? await machine.keepUnconnected(container, containerPID: entry.pid)
                } else {
                    found.append((container, entry))
                }
            } catch { log.error("container \(entry.task.name) has lost its networks: \(error)") }
        }
        for container in table.members.keys where attached[container] == nil { table.stopped(container) }
        try await machine.restore(found)
    }

    /// The container's description for ``NodeNetwork``.
    private func place(_ task: ClusterTask) throws(Failure) -> LocalContainer {
        var placed = table.place(task, try table.member(task.id))
        let binding = table.members[task.id]?.endpoints.first.flatMap { table.networks[$0.network]?.hostBinding }
        // 0.0.0.0 is Docker's default for `host_binding_ipv4`. It is not copied to the ports, which would lose their
        // IPv6 bindings.
        if HostBinding(binding) == .allIPv4 { return placed }
        for index in placed.task.ports.indices where placed.task.ports[index].hostAddress?.isEmpty != false {
            placed.task.ports[index].hostAddress = binding
        }
        return placed
    }

    // MARK: Connecting and disconnecting

    /// Connects a running or stopped container to a network.
    package func connect(
        _ container: TaskID, to network: String, _ settings: Docker.EndpointSettings
    ) async throws {
        if table.isForeign(network) { try await learn([network]) }
        var before = table
        try table.connect(container, to: network, settings)
        if attached[container] != nil, !table.clusterPlaces(of: container).isEmpty {
            do { try await takeClusterPlaces(of: container) } catch {
                try? table.disconnect(container, from: network)
                throw error
            }
            before = table
            try before.disconnect(container, from: network)
        }
        try await keepChange(of: container, before: before)
        if attached[container] != nil { publish("connect", network, of: container) }
    }

    package func disconnect(_ container: TaskID, from network: String) async throws {
        let before = table
        do throws(Failure) { try table.disconnect(container, from: network) } catch {
            throw await refusal(of: error, container, from: network)
        }
        try await keepChange(of: container, before: before)
        if attached[container] != nil { publish("disconnect", network, of: container) }
        await keepClusterPlaces(of: container, isRunning: attached[container] != nil)
    }

    private func keepChange(of container: TaskID, before: NetworkTable) async throws {
        let changed = try table.member(container)
        do {
            try records.save(changed, of: container, isDurable: true)
        } catch {
            table = before
            throw error
        }
        do { try await followChange(of: container) } catch {
            let reason = error
            // The interfaces are unchanged, so roll back the record. If it kept a setting that cannot be applied, the
            // container would not start again.
            if table.members[container] == changed, let former = before.members[container] {
                table.members[container] = former
                do { try records.save(former, of: container, isDurable: true) } catch { log.error("\(error)") }
            }
            await keepClusterPlaces(of: container, isRunning: attached[container] != nil)
            throw reason
        }
        followOwnLines(of: container, before: before.members[container])
        followResolver(of: container)
    }

    /// A container started without a network uses the host's resolvers. Switches its resolv.conf once it joins a
    /// network, unless the file was modified since.
    private func followResolver(of container: TaskID) {
        guard let task = attached[container], let member = table.members[container],
            let started = member.startedResolver, member.endpoints.contains(where: { $0.ipv4 != nil })
        else { return }
        do throws(Failure) {
            try OwnHostLines.rewrite(in: "\(containers)/\(member.id)", "resolv.conf") { text in
                LocalNetworks.digest(text) == started ? resolverFile(for: task) : text
            }
        } catch { log.warning("container \(member.name): \(error)") }
    }

    /// The digest of the container's resolv.conf, or nil if the container supplies its own file.
    private func ownResolver(of container: TaskID) -> String? {
        guard let id = table.members[container]?.id else { return nil }
        return (try? File.readText("\(containers)/\(id)/etc/resolv.conf")).map(LocalNetworks.digest)
    }

    private static func digest(_ text: String) -> String { ContentDigest(hashing: Array(text.utf8)).hex }

    /// Updates a running container's own addresses in its /etc/hosts.
    private func followOwnLines(of container: TaskID, before: NetworkMember?) {
        guard attached[container] != nil, let member = table.members[container] else { return }
        do {
            try OwnHostLines.change(
                in: "\(containers)/\(member.id)", from: before?.endpoints.compactMap(\.ipv4) ?? [],
                to: member.endpoints.compactMap(\.ipv4), names: OwnHostLines.names(hostname: member.shownHostname))
        } catch { log.warning("container \(member.name): \(error)") }
    }

    private func followChange(of container: TaskID) async throws {
        guard let task = attached[container] else { return }
        var failure: (any Error)?
        do { try await machine.change(try place(task)) } catch { failure = error }
        // The container may have exited in the meantime.
        if attached[container] == nil { try await machine.detach(container) }
        if let failure { throw failure }
    }

    // MARK: Queries

    /// The container's endpoints by network name, as `docker inspect` shows them.
    func endpoints(of container: TaskID) -> [String: Docker.EndpointSettings] { table.endpoints(of: container) }

    /// Whether the container's published ports are reachable.
    func hasReachablePorts(to container: TaskID) -> Bool { table.hasReachablePorts(to: container) }

    /// The targets of the container's links.
    func bridgeLinks(of container: TaskID, _ texts: [String]) throws(Failure) -> [ContainerLink] {
        try table.bridgeLinks(of: container, texts)
    }

    /// The content of the container's /etc/resolv.conf, which is written before the container exists.
    nonisolated func resolverFile(for task: ClusterTask) -> String { machine.resolverFile(for: task) }

    /// The address for `host-gateway` in `--add-host`, at which containers reach programs on the host.
    var hostGateway: IPv4Address? {
        table.networks[NetworkDefinition.predefinedID(NetworkDefinition.bridgeName)]?.addresses?.gateway
    }

    /// Allocates a free host port: the first in `range`, or any if it is nil. The port stays reserved for the container
    /// for a limited time.
    ///
    /// - Parameters:
    ///   - binding: the host address.
    ///   - isAgain: whether a port that is already reserved for this container may be returned.
    func freePort(
        _ kind: PortProtocol, at binding: HostBinding, in range: ClosedRange<UInt16>?, for container: TaskID,
        isAgain: Bool = false
    ) async throws -> UInt16 {
        let own = isAgain ? container : nil
        let port = try await machine.freePort(
            kind, at: binding, in: range, except: promisedPorts.taken(besides: own, now: Clock.now))
        // Another request may have reserved the port during the suspension.
        if promisedPorts.taken(besides: own, now: Clock.now).contains(port) {
            return try await freePort(kind, at: binding, in: range, for: container, isAgain: isAgain)
        }
        promisedPorts.promise(port, to: container, now: Clock.now)
        return port
    }
}

/// Network events. Tools that generate proxy or DNS configurations follow them.
extension LocalNetworks {
    /// - Parameter container: the container that the event concerns, if any.
    func publish(_ action: String, _ network: NetworkDefinition, of container: TaskID? = nil) {
        var attributes = ["name": network.name, "type": network.kind.rawValue]
        if let container { attributes["container"] = table.members[container]?.id }
        events.publish(
            NodeEvent(
                kind: "network", action: action, id: network.id, attributes: attributes, time: Clock.wallTime))
    }

    /// - Parameter network: the network's id or name.
    func publish(_ action: String, _ network: String, of container: TaskID) {
        // A removed network has already published its `destroy` event.
        guard let network = try? table.network(network) else { return }
        publish(action, network, of: container)
    }

    func publish(_ action: String, networksOf container: TaskID) {
        for endpoint in table.members[container]?.endpoints ?? [] { publish(action, endpoint.network, of: container) }
    }
}

/// Plain containers in the cluster's attachable networks.
extension LocalNetworks {
    /// Adds the cluster networks among `names` to the table. Unknown names are skipped; the table rejects them later.
    private func learn(_ names: [String]) async throws {
        var found: [NetworkDefinition] = []
        for name in names { if let network = try await clusterNetwork(name) { found.append(network) } }
        // Add them together and just before use, because a cluster network without containers is dropped from the
        // table.
        for network in found {
            try records.save(network)
            table.add(network)
        }
    }

    /// Obtains the container's missing addresses in cluster networks.
    private func takeClusterPlaces(of container: TaskID) async throws {
        let wanted = table.clusterPlaces(of: container)
        if wanted.isEmpty { return }
        do {
            try table.take(try await cluster.take(wanted, for: container), for: container)
        } catch let refusal as Failure where refusal.code == .permissionDenied {
            guard try await followNetworks(of: container) else { throw refusal }
            let places = table.clusterPlaces(of: container)
            try table.take(try await cluster.take(places, for: container), for: container)
        }
    }

    /// Moves a container to networks that were removed and recreated under the same name while it was stopped.
    ///
    /// - Returns: false if all its networks still exist.
    private func followNetworks(of container: TaskID) async throws -> Bool {
        var hasFollowed = false
        for network in table.overlays(of: container) where try await clusterNetwork(network.id) == nil {
            guard let successor = try await clusterNetwork(network.name) else {
                throw Failure(
                    .notFound,
                    "network \(network.id) not found: \(network.name) was removed from the cluster; make it again, or disconnect "
                        + "the container from it")
            }
            try records.save(successor)
            table.add(successor)
            table.move(container, from: network.id, to: successor.id)
            try records.save(try table.member(container), of: container, isDurable: true)
            hasFollowed = true
        }
        return hasFollowed
    }

    /// Turns "not found" into "not connected" for an existing cluster network: this node only knows those that its
    /// containers are in.
    func refusal(of failure: Failure, _ container: TaskID, from network: String) async -> Failure {
        guard failure.code == .notFound, let member = table.members[container],
            let known = try? await clusterNetwork(network)
        else { return failure }
        return Failure(.permissionDenied, "container \(member.name) is not connected to network \(known.name)")
    }

    /// Returns nil if the cluster has no network with this name or id.
    private func clusterNetwork(_ text: String) async throws -> NetworkDefinition? {
        do {
            return try await cluster.network(text).flatMap { NetworkDefinition(overlay: $0) }
        } catch let failure as Failure where failure.code == .notFound { return nil }
    }

    /// Releases the attachments that a container no longer needs, and drops cluster networks without containers.
    private func keepClusterPlaces(of container: TaskID, isRunning: Bool) async {
        await cluster.keep(isRunning ? table.clusterPlaces(of: container) : [], for: container)
        for network in table.unusedOverlays {
            do {
                try records.remove(network)
                table.forget(network)
            } catch { log.warning("\(error)") }
        }
    }
}
