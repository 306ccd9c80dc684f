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

    /// - Throws: ``Failure`` if the network has a running container or is predefined.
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
            throw Failure(
                found.isEmpty ? .notFound : .invalidArgument,
                found.isEmpty ? "No such container: \(text)" : "Multiple IDs found with provided prefix: \(text)")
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
        if network.kind == .overlay, settings.EndpointID?.isEmpty == false { settings.MacAddress = nil }
        try Docker.EndpointSettings.check(settings, in: network)
        let endpoint = NetworkMember.Endpoint(
            network: network.id, interface: member.nextInterface, settings: settings, links: try links(settings.Links))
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
        if network.kind == .host || others.contains(where: { $0.kind == .host }) {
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
        // A removed network is known only by its id, and prevents the container from starting.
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
            throw Failure(.invalidArgument, "container cannot be disconnected from host network")
        }
        member.endpoints.removeAll { $0.network == network.id }
        if !running.contains(container) { member.numberInterfaces() }
        members[container] = member
    }

    // MARK: Addresses

    /// Addresses of other containers: those of running ones and, unless `runningOnly`, the static ones of stopped ones.
    private func taken(in network: String, besides container: TaskID, runningOnly: Bool) -> Set<IPv4Address> {
        var taken: Set<IPv4Address> = []
        for (id, member) in members where id != container && (!runningOnly || running.contains(id)) {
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
            let others = taken(in: network.id, besides: container, runningOnly: true)
            if let asked = endpoint.asked {
                guard !others.contains(asked), asked != addresses.gateway, !addresses.reserved.values.contains(asked)
                else { throw Failure(.permissionDenied, "Address already in use: \(asked) in network \(network.name)") }
                member.endpoints[index].address = asked.description
                continue
            }
            if let own = endpoint.ipv4, !others.contains(own), AddressPlan.isUsable(own, in: addresses.subnet) {
                continue
            }
            let busy = taken(in: network.id, besides: container, runningOnly: false)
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
