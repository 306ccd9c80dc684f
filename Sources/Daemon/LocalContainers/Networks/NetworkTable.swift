import ClusterModel
import DockerSchema
import NodeNetwork
import Primitives

/// The local networks, their plain containers and the containers' addresses. Does no I/O.
struct NetworkTable: Hashable, Sendable {
    /// By id, including Docker's predefined networks.
    private(set) var networks: [String: NetworkDefinition]
    var members: [TaskID: NetworkMember] = [:] { didSet { assertSound() } }
    /// The running containers, which own their addresses.
    private(set) var running: Set<TaskID> = [] { didSet { assertSound() } }

    init(_ stored: [NetworkDefinition] = [], members: [TaskID: NetworkMember] = [:]) {
        let all = stored + [.host, .none]
        networks = Dictionary(all.map { ($0.id, $0) }) { first, _ in first }
        self.members = members
    }

    /// Predefined networks first, then by name.
    var sorted: [NetworkDefinition] {
        networks.values.sorted { ($0.isPredefined ? 0 : 1, $0.name, $0.id) < ($1.isPredefined ? 0 : 1, $1.name, $1.id) }
    }

    var subnets: [(subnet: IPv4Network, owner: String)] {
        sorted.filter { !$0.isConfigOnly }
            .compactMap { network in network.addresses.map { ($0.subnet, "network \(network.name)") } }
    }

    // MARK: Networks

    /// Finds a network by id, name or id prefix.
    func network(_ text: String) throws(Failure) -> NetworkDefinition {
        let name = text == "default" ? NetworkDefinition.bridgeName : text
        if let exact = networks[name] ?? networks.values.first(where: { $0.name == name }) { return exact }
        let found = name.isEmpty ? [] : networks.values.filter { $0.id.hasPrefix(name) }
        guard let only = found.first else { throw Failure(.notFound, "network \(text) not found") }
        if found.count > 1 {
            throw Failure(.invalidArgument, "network \(text) is ambiguous (\(found.count) matches found on ID)")
        }
        return only
    }

    mutating func add(_ network: NetworkDefinition) { networks[network.id] = network }

    /// Drops a cluster network from this table. It still exists in the cluster.
    mutating func forget(_ network: NetworkDefinition) { networks.removeValue(forKey: network.id) }

    /// - Throws: ``Failure`` if the network is predefined, belongs to the cluster, has a running container, or
    ///   configures another network.
    mutating func remove(_ id: String) throws(Failure) {
        let network = try network(id)
        if network.isPredefined {
            throw Failure(
                .permissionDenied, "\(network.name) is a pre-defined network and cannot be removed")
        }
        if network.kind == .overlay {
            throw Failure(.permissionDenied, "network \(network.name) belongs to the cluster: remove it on a manager")
        }
        if network.isConfigOnly, let user = sorted.first(where: { $0.configuration == network.name }) {
            throw Failure(
                .permissionDenied, "configuration network \(network.name) is in use by network \(user.name)")
        }
        let users = members(of: network.id).filter { running.contains($0.key) }.map(\.value.name).sorted()
        guard users.isEmpty else {
            throw Failure(
                .permissionDenied,
                "error while removing network: network \(network.name) id \(network.id) has active endpoints ("
                    + users.joined(separator: ", ") + ")")
        }
        networks.removeValue(forKey: network.id)
    }

    func members(of network: String) -> [TaskID: NetworkMember] {
        members.filter { $0.value.endpoints.contains { $0.network == network } }
    }

    // MARK: Containers

    /// - Parameter text: an id, an id prefix or a name.
    func container(_ text: String) throws(Failure) -> TaskID {
        let name = text.hasPrefix("/") ? String(text.dropFirst()) : text
        if let exact = members.first(where: { $0.value.id == name || $0.value.name == name }) { return exact.key }
        let found = name.isEmpty ? [] : members.filter { $0.value.id.hasPrefix(name) }
        guard let only = found.first, found.count == 1 else {
            if found.isEmpty { throw Failure.noSuchContainer(text) }
            throw Failure(.invalidArgument, "Multiple IDs found with provided prefix: \(text)")
        }
        return only.key
    }

    func member(_ container: TaskID) throws(Failure) -> NetworkMember {
        guard let member = members[container] else {
            throw Failure(.notFound, "container \(container) is in no network of this machine")
        }
        return member
    }

    mutating func rename(_ container: TaskID, to name: String) throws(Failure) {
        var member = try member(container)
        member.name = name
        members[container] = member
    }

    mutating func remove(_ container: TaskID) {
        running.remove(container)
        members.removeValue(forKey: container)
    }

    /// Connects a container to a network. A running container gets its address at once.
    ///
    /// - Parameter isNew: the container is being created, so it may still choose `host` or `none`.
    mutating func connect(
        _ container: TaskID, to text: String, _ settings: Docker.EndpointSettings, isNew: Bool = false
    ) throws(Failure) {
        var member = try member(container)
        let network = try network(text)
        if network.isConfigOnly {
            throw Failure(
                .permissionDenied,
                "network \(network.name) is config-only: containers can only join networks that were created from it (--config-from)"
            )
        }
        // As in Docker, a stopped container may be connected again: scripts do that before each start.
        let isAgain = !isNew && !running.contains(container) && network.addresses != nil
        let place = isAgain ? member.endpoints.firstIndex { $0.network == network.id } : nil
        if let place { member.endpoints.remove(at: place) }
        if !isNew || !member.endpoints.isEmpty { try checkCompany(of: network, member) }
        var settings = settings
        // Tools that recreate containers send back the output of inspect, including the derived MAC address.
        if network.kind == .overlay, settings.EndpointID?.isEmpty == false || network.derives(settings.MacAddress) {
            settings.MacAddress = nil
        }
        try Docker.EndpointSettings.check(settings, in: network)
        let endpoint = NetworkMember.Endpoint(
            network: network.id, interface: member.nextInterface, settings: settings,
            links: try links(settings.Links, mustExist: network.isPredefined))
        if let name = endpoint.askedInterface,
            running.contains(container)
                ? member.hasInterface(name) : member.endpoints.contains(where: { $0.askedInterface == name })
        {
            throw Failure(.invalidArgument, "container \(member.name) has another interface named \(name)")
        }
        member.endpoints.insert(endpoint, at: place ?? member.endpoints.count)
        if !running.contains(container) { member.numberInterfaces() }
        let before = members[container]
        members[container] = member
        guard running.contains(container) else { return }
        do {
            try assign(container)
        } catch {
            members[container] = before
            throw error
        }
    }

    private func checkCompany(of network: NetworkDefinition, _ member: NetworkMember) throws(Failure) {
        if member.endpoints.contains(where: { $0.network == network.id }) {
            throw Failure(
                .permissionDenied, "endpoint with name \(member.name) already exists in network \(network.name)")
        }
        let others = member.endpoints.compactMap { networks[$0.network] }
        if (network.kind == .host) != (member.hasLeftHost == true) || others.contains(where: { $0.kind == .host }) {
            throw Failure(
                .invalidArgument,
                "container cannot be connected to or disconnected from host network: it shares the host's interfaces")
        }
        if !others.isEmpty, ([network] + others).contains(where: { $0.kind == .null }) {
            throw Failure(
                .permissionDenied,
                "container cannot be connected to multiple networks with one of the networks in private (none) mode")
        }
    }

    mutating func disconnect(_ container: TaskID, from text: String) throws(Failure) {
        var member = try member(container)
        // An endpoint in a removed network prevents the container from starting. Only the network's id can name it.
        if networks[text] == nil, let place = member.endpoints.firstIndex(where: { $0.network == text }) {
            member.endpoints.remove(at: place)
            members[container] = member
            return
        }
        let network = try network(text)
        guard member.endpoints.contains(where: { $0.network == network.id }) else {
            throw Failure(.permissionDenied, "container \(member.name) is not connected to network \(network.name)")
        }
        if network.kind == .host {
            guard !running.contains(container) else {
                throw Failure(.invalidArgument, "container cannot be disconnected from host network: stop it first")
            }
            member.hasLeftHost = true
        }
        member.endpoints.removeAll { $0.network == network.id }
        if !running.contains(container) { member.numberInterfaces() }
        members[container] = member
    }

    // MARK: Addresses

    /// Whether another running container has the address. Compares texts, because parsing them all is slow.
    private func isInUse(_ address: IPv4Address, in network: String, besides container: TaskID) -> Bool {
        let text = address.description
        return members.contains { id, member in
            member.endpoints.contains { endpoint in
                (endpoint.address.map { $0 == text } ?? (endpoint.asked == address)) && endpoint.network == network
            } && id != container && running.contains(id)
        }
    }

    /// Addresses of other containers: those of running ones, and the static ones of stopped ones.
    private func taken(in network: String, besides container: TaskID) -> Set<IPv4Address> {
        var taken = Set<IPv4Address>(minimumCapacity: members.count)
        for (id, member) in members where id != container {
            for endpoint in member.endpoints where endpoint.network == network {
                if let address = endpoint.ipv4 ?? endpoint.asked { taken.insert(address) }
            }
        }
        return taken
    }

    /// Allocates an address in each of the container's networks, keeping existing ones.
    ///
    /// - Throws: ``Failure``; the addresses are left unchanged.
    mutating func assign(_ container: TaskID) throws(Failure) {
        var member = try member(container)
        for index in member.endpoints.indices {
            let endpoint = member.endpoints[index]
            guard let network = networks[endpoint.network] else {
                throw Failure(
                    .notFound,
                    "network \(endpoint.network) not found: container \(member.name) was in it; disconnect it there, or make "
                        + "the container anew")
            }
            guard network.kind != .overlay, let addresses = network.addresses else { continue }
            try checkIPv6(of: endpoint, of: container)
            if let asked = endpoint.asked {
                guard !isInUse(asked, in: network.id, besides: container), asked != addresses.gateway,
                    !addresses.reserved.values.contains(asked)
                else { throw Failure(.permissionDenied, "Address already in use: \(asked) in network \(network.name)") }
                member.endpoints[index].address = asked.description
                continue
            }
            if let own = endpoint.ipv4, !isInUse(own, in: network.id, besides: container),
                AddressPlan.isUsable(own, in: addresses.subnet)
            {
                continue
            }
            let busy = taken(in: network.id, besides: container)
                .union(addresses.reserved.values).union([addresses.gateway])
                .union(ipv4AddressesBlockedByIPv6(in: network, besides: container))
            let free = AddressPlan.address(in: addresses.subnet, range: addresses.range, besides: busy)
            guard let free else {
                throw Failure(
                    .resourceExhausted, "no available IPv4 addresses on this network's address pools: \(network.name)")
            }
            member.endpoints[index].address = free.description
        }
        members[container] = member
    }

    mutating func started(_ container: TaskID) { running.insert(container) }

    /// Releases the container's addresses, except for static ones.
    mutating func stopped(_ container: TaskID) {
        running.remove(container)
        guard var member = members[container] else { return }
        for index in member.endpoints.indices {
            member.endpoints[index].address = member.endpoints[index].asked?.description
        }
        member.numberInterfaces()
        members[container] = member
    }
}

extension Docker.EndpointSettings {
    /// - Throws: ``Failure`` naming a setting that this kind of network does not support.
    fileprivate static func check(_ settings: Self, in network: NetworkDefinition) throws(Failure) {
        try settings.checkOptions(in: network)
        try network.checkIPv6(settings.IPAMConfig)
        if let text = settings.MacAddress, !text.isEmpty,
            MACAddress(text).map({ $0.value != 0 && $0.value >> 40 & 1 == 0 }) != true
        {
            throw Failure(.invalidArgument, "MacAddress: \"\(text)\" is not one that an interface can have")
        }
        if network.kind == .overlay, settings.MacAddress?.isEmpty == false {
            throw Failure(.unimplemented, "MacAddress: in the overlay \(network.name) it follows from the IP address")
        }
        guard let text = settings.IPAMConfig?.IPv4Address, !text.isEmpty else { return }
        guard let addresses = network.addresses, !network.isPredefined else {
            throw Failure(
                .invalidArgument, "user specified IP address is supported on user defined networks only")
        }
        guard let address = IPv4Address(text), AddressPlan.isUsable(address, in: addresses.subnet) else {
            throw Failure(
                .invalidArgument,
                "no configured subnet contains IP address \(text): network \(network.name) has \(addresses.subnet)")
        }
        guard address != addresses.gateway else {
            throw Failure(.invalidArgument, "IPv4Address: \(text) is the gateway of network \(network.name)")
        }
    }
}

extension NetworkTable {
    /// Adds a new container to the networks in its definition.
    ///
    /// - Parameter id: 64 hexadecimal digits.
    /// - Throws: ``Failure`` naming the field. The table is left unchanged.
    mutating func reserve(
        _ container: TaskID, id: String, name: String, _ definition: Docker.ContainerCreate
    ) throws(Failure) {
        let before = self
        do throws(Failure) {
            members[container] = NetworkMember(
                id: id, name: name, hostname: definition.config.Hostname ?? "", links: [:], endpoints: [])
            for (network, settings) in try places(definition) {
                try connect(container, to: network, settings, isNew: true)
            }
            let main = members[container]?.endpoints.first.flatMap { networks[$0.network] }
            let links = try links(definition.HostConfig?.Links, mustExist: main?.isPredefined ?? true)
            members[container]?.links = links
        } catch {
            self = before
            throw error
        }
    }

    /// The networks of a definition, starting with the one from `--network`.
    private func places(
        _ definition: Docker.ContainerCreate
    ) throws(Failure) -> [(network: String, settings: Docker.EndpointSettings)] {
        let mode = definition.HostConfig?.NetworkMode ?? ""
        if mode.hasPrefix("container:") { return [] }
        var found: [(network: String, settings: Docker.EndpointSettings)] = []
        let first = definition.config.NetworkDisabled == true ? "none" : mode.isEmpty ? "default" : mode
        found.append((try network(first).id, Docker.EndpointSettings()))
        let named = definition.NetworkingConfig?.EndpointsConfig ?? [:]
        for (name, settings) in named.sorted(by: { $0.key < $1.key }) {
            let (id, settings) = (try network(name).id, settings ?? Docker.EndpointSettings())
            if let known = found.firstIndex(where: { $0.network == id }) {
                found[known].settings = settings
            } else {
                found.append((id, settings))
            }
        }
        // The legacy container-wide MAC address, which predates per-network ones.
        if let mac = definition.config.MacAddress, !mac.isEmpty, found[0].settings.MacAddress?.isEmpty != false {
            found[0].settings.MacAddress = mac
        }
        return found
    }

    /// Resolves `--link` values, `NAME[:ALIAS]`, to a map from names to short container ids.
    ///
    /// - Parameter mustExist: false in user-defined networks, where a link only adds a DNS name. Its target may be
    ///   created later, and is then found by name.
    func links(_ texts: [String]?, mustExist: Bool) throws(Failure) -> [String: String] {
        var links: [String: String] = [:]
        for text in texts ?? [] {
            let parts = text.split(separator: ":").map { $0.split(separator: "/").last.map(String.init) ?? "" }
            guard let target = parts.first, parts.count <= 2, let alias = parts.last else {
                throw Failure(.invalidArgument, "Links: \"\(text)\" is not NAME:ALIAS")
            }
            let other: NetworkMember
            do throws(Failure) { other = try member(try container(target)) } catch {
                if !mustExist, error.code == .notFound {
                    links[alias.lowercased()] = target.lowercased()
                    continue
                }
                throw error.prefixed("could not get container for \(target)")
            }
            // Store the id, which survives a rename of the other container.
            for name in [alias, target] { links[name.lowercased()] = other.shortID }
        }
        return links
    }
}

/// Cluster networks, whose addresses the managers allocate.
extension NetworkTable {
    /// A container's attachments to cluster networks.
    func clusterPlaces(of container: TaskID) -> [ContainerAttachment] {
        guard let member = members[container] else { return [] }
        return member.endpoints.compactMap { endpoint in
            guard let network = networks[endpoint.network], network.kind == .overlay else { return nil }
            return ContainerAttachment(
                container: container, network: network.networkID, names: member.names(at: endpoint),
                asked: endpoint.asked)
        }
    }

    /// Like ``clusterPlaces(of:)``, with the addresses that the running container has.
    func heldClusterPlaces(of container: TaskID) -> [ContainerAttachment] {
        clusterPlaces(of: container).map { place in
            var place = place
            let endpoint = members[container]?.endpoints.first { networks[$0.network]?.networkID == place.network }
            if let address = endpoint?.ipv4 { (place.asked, place.outcome) = (address, .given(address)) }
            return place
        }
    }

    mutating func take(_ places: [ContainerAttachment], for container: TaskID) throws(Failure) {
        var member = try member(container)
        for index in member.endpoints.indices {
            let network = networks[member.endpoints[index].network]?.networkID
            guard let address = places.first(where: { $0.network == network })?.address else { continue }
            member.endpoints[index].address = address.description
        }
        members[container] = member
    }

    func overlays(of container: TaskID) -> [NetworkDefinition] {
        (members[container]?.endpoints ?? []).compactMap { networks[$0.network] }.filter { $0.kind == .overlay }
    }

    /// Moves a stopped container's endpoint to another network.
    mutating func move(_ container: TaskID, from old: String, to new: String) {
        guard var member = members[container],
            let index = member.endpoints.firstIndex(where: { $0.network == old })
        else { return }
        member.endpoints[index].network = new
        member.endpoints[index].address = member.endpoints[index].asked?.description
        members[container] = member
    }

    /// Cluster networks that no container is connected to.
    var unusedOverlays: [NetworkDefinition] {
        let used = Set(members.values.flatMap { $0.endpoints.map(\.network) })
        return sorted.filter { $0.kind == .overlay && !used.contains($0.id) }
    }

    /// The network names in a definition that are not local networks.
    func foreignNetworks(of definition: Docker.ContainerCreate) -> [String] {
        let mode = definition.HostConfig?.NetworkMode ?? ""
        if mode.hasPrefix("container:") || definition.config.NetworkDisabled == true { return [] }
        let named = [mode] + (definition.NetworkingConfig?.EndpointsConfig ?? [:]).keys.sorted()
        return named.filter(isForeign)
    }

    func isForeign(_ text: String) -> Bool {
        if text.isEmpty || text == "default" { return false }
        return !networks.values.contains { $0.kind != .overlay && ($0.id == text || $0.name == text) }
    }
}

extension NetworkDefinition {
    /// Whether the MAC address follows from an IP address of this network.
    fileprivate func derives(_ text: String?) -> Bool {
        guard let mac = text.flatMap({ MACAddress($0) }), let subnet = addresses?.subnet else { return false }
        let address = IPv4Address(value: UInt32(truncatingIfNeeded: mac.value))
        return MACAddress(container: address) == mac && AddressPlan.isUsable(address, in: subnet)
    }

    /// Converts a cluster network. Returns nil if it has no subnet yet.
    init?(overlay network: ClusterModel.Network) {
        guard let allocation = network.allocation else { return nil }
        self.init(
            id: network.id.description, name: network.spec.name, created: network.meta.createdAt, kind: .overlay,
            addresses: Addresses(
                subnet: allocation.subnet, range: network.spec.range, gateway: allocation.gateway,
                reserved: network.spec.reserved),
            isInternal: network.spec.isInternal, isAttachable: true,
            options: network.spec.driverOptions.filter {
                [NetworkSpec.ipv6Option, NetworkSpec.configurationOption].contains($0.key)
            },
            labels: network.spec.labels)
    }
}

extension NetworkTable {
    var locals: [LocalNetwork] { sorted.compactMap(\.local) }
    /// The LAN settings, by name of the config-only network.
    var lans: [String: ParentLAN] {
        Dictionary(sorted.compactMap { network in network.lan.map { (network.name, $0) } }) { first, _ in first }
    }

    /// The interfaces of a container whose addresses are allocated.
    func place(_ task: ClusterTask, _ member: NetworkMember) -> LocalContainer {
        let exit = exit(of: member)
        let endpoints = member.endpoints.compactMap { endpoint -> LocalEndpoint? in
            guard let network = networks[endpoint.network], network.addresses != nil, let address = endpoint.ipv4,
                let mac = member.mac(at: endpoint)
            else { return nil }
            return LocalEndpoint(
                network: network.networkID, interface: member.interface(at: endpoint), address: address, mac: mac,
                names: member.names(at: endpoint), isExit: network.id == exit,
                givenIPv6: network.dualSubnet == nil ? nil : endpoint.askedIPv6,
                parameters: endpoint.settings.parameters(of: member.interface(at: endpoint)) ?? [])
        }
        return LocalContainer(task: task, endpoints: endpoints, links: member.allLinks)
    }

    /// The network for the default route: highest priority first, then by name.
    private func exit(of member: NetworkMember) -> String? {
        let outward = member.endpoints.compactMap { endpoint -> (priority: Int, name: String, id: String)? in
            guard let network = networks[endpoint.network], network.addresses != nil, !network.isInternal else {
                return nil
            }
            return (-(endpoint.settings.GwPriority ?? 0), network.name, network.id)
        }
        return outward.min { ($0.priority, $0.name) < ($1.priority, $1.name) }?.id
    }

    /// Whether the container's published ports are reachable, which needs a network that is neither internal nor
    /// macvlan.
    func hasReachablePorts(to container: TaskID) -> Bool {
        let own = (members[container]?.endpoints ?? []).compactMap { networks[$0.network] }
        return own.contains { network in
            [.bridge, .overlay].contains(network.kind) && !network.isInternal
                && network.options[NetworkSpec.configurationOption] == nil
        }
    }

    // MARK: Docker's representation

    /// The container's endpoints by network name.
    func endpoints(of container: TaskID) -> [String: Docker.EndpointSettings] {
        guard let member = members[container] else { return [:] }
        var found: [String: Docker.EndpointSettings] = [:]
        for endpoint in member.endpoints {
            guard let network = networks[endpoint.network] else { continue }
            found[network.name] = shown(endpoint, member, network, isRunning: running.contains(container))
        }
        return found
    }

    private func shown(
        _ endpoint: NetworkMember.Endpoint, _ member: NetworkMember, _ network: NetworkDefinition, isRunning: Bool
    ) -> Docker.EndpointSettings {
        var shown = endpoint.settings
        shown.NetworkID = network.id
        let isAddressed = isRunning && network.addresses != nil
        shown.EndpointID = isRunning ? member.endpointID(in: network.id) : ""
        shown.Gateway = isAddressed && !network.isInternal ? network.addresses?.gateway.description : ""
        shown.IPAddress = isAddressed ? endpoint.address : ""
        shown.IPPrefixLen = isAddressed ? network.addresses.map { Int($0.subnet.prefixLength) } : 0
        shown.MacAddress = isAddressed ? member.mac(at: endpoint)?.description : endpoint.settings.MacAddress ?? ""
        (shown.IPv6Gateway, shown.GlobalIPv6Address, shown.GlobalIPv6PrefixLen) = ("", "", 0)
        if isAddressed {
            shown.showIPv6(
                endpoint.ipv6(in: network.dualSubnet), in: network.dualSubnet,
                gateway: network.isInternal ? nil : network.addresses?.gateway)
        }
        if [.bridge, .macvlan, .overlay].contains(network.kind), !network.isPredefined {
            // Compose recreates an endpoint whose aliases lack the short id.
            let aliases = endpoint.settings.Aliases ?? []
            shown.Aliases = aliases.contains(member.shortID) ? aliases : aliases + [member.shortID]
            shown.DNSNames = member.names(at: endpoint)
        }
        return shown
    }

    /// A network with its running containers.
    func shown(_ network: NetworkDefinition) -> Docker.Network {
        var shown = network.docker
        shown.Options[NetworkSpec.ipv6Option] = nil
        if let configuration = network.options[NetworkSpec.configurationOption] {
            shown.Driver = NetworkDefinition.Kind.macvlan.rawValue
            shown.ConfigFrom = Docker.ConfigSource(Network: configuration)
            shown.Options[NetworkSpec.configurationOption] = nil
        }
        for (container, member) in members(of: network.id) where running.contains(container) {
            guard let endpoint = member.endpoints.first(where: { $0.network == network.id }) else { continue }
            let length = network.addresses.map { "/\($0.subnet.prefixLength)" } ?? ""
            shown.Containers[member.id] = Docker.NetworkMember(
                Name: member.name, EndpointID: member.endpointID(in: network.id),
                MacAddress: member.mac(at: endpoint)?.description ?? "",
                IPv4Address: endpoint.address.map { $0 + length } ?? "",
                IPv6Address: endpoint.ipv6(in: network.dualSubnet).map { address in
                    "\(address)/\(network.dualSubnet?.ipv6.prefixLength ?? 0)"
                } ?? "")
        }
        return shown
    }
}

extension NetworkTable {
    /// Called after every change. Does nothing unless ``Invariants`` are checked.
    func assertSound() {
        invariant(contradiction == nil, "the table of networks contradicts itself: \(contradiction ?? "")")
    }

    /// Describes a violated invariant of the table, or nil if there is none.
    var contradiction: String? {
        if let stranger = running.first(where: { members[$0] == nil }) {
            return "container \(stranger) runs, and is unknown"
        }
        var owners: [String: String] = [:]
        for (container, member) in members {
            if Set(member.endpoints.map(\.network)).count < member.endpoints.count {
                return "container \(member.name) is twice in a network"
            }
            if Set(member.endpoints.map(member.interface)).count < member.endpoints.count {
                return "container \(member.name) has two interfaces of one name"
            }
            // Overlays are skipped, because the managers allocate their addresses.
            for endpoint in member.endpoints where running.contains(container) {
                guard let network = networks[endpoint.network], network.kind != .overlay, let address = endpoint.address
                else { continue }
                if endpoint.ipv4 == network.addresses?.gateway {
                    return "container \(member.name) has the gateway's address"
                }
                if let other = owners.updateValue(member.name, forKey: "\(address) in network \(network.name)") {
                    return "containers \(other) and \(member.name) run at \(address) in network \(network.name)"
                }
            }
        }
        return nil
    }
}
