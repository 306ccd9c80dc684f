import ClusterModel
import DockerSchema
import ImageStore
import NodeNetwork
import Primitives

/// A local network, or a cluster network that a plain container is connected to.
package struct NetworkDefinition: Hashable, Sendable {
    enum Kind: String, Hashable, Sendable {
        case bridge
        /// Docker's `host`: the machine's own namespace.
        case host
        /// Docker's `none`.
        case null
        /// A cluster network: the managers created it and allocate its addresses.
        case overlay
        /// On the LAN of an interface of this machine.
        case macvlan
    }

    /// A network's IPv4 addresses.
    struct Addresses: Hashable, Sendable {
        var subnet: IPv4Network
        /// The range for container addresses; nil means the whole subnet.
        var range: IPv4Network?
        var gateway: IPv4Address
        /// Auxiliary addresses by name, which are never allocated.
        var reserved: [String: IPv4Address] = [:]
    }

    /// 64 hexadecimal digits for a local network; a cluster network keeps its id from the cluster.
    var id: String
    var name: String
    var created: Timestamp
    var kind = Kind.bridge
    /// Nil for kinds without addresses.
    var addresses: Addresses?
    var isInternal = false
    var isAttachable = false
    var options: [String: String] = [:]
    var labels: [String: String] = [:]
    /// Whether this is only a template of settings for other networks.
    var isConfigOnly = false
    /// The name of the config-only network that this one was created from.
    var configuration: String?

    static let bridgeName = "bridge"
    static let predefinedNames = [bridgeName, "host", "none"]

    var isPredefined: Bool { NetworkDefinition.predefinedNames.contains(name) }

    /// The id of a predefined network. It is the same on every machine, which is safe because these networks never span
    /// machines.
    static func predefinedID(_ name: String) -> String { ContentDigest(hashing: Array("network \(name)".utf8)).hex }

    static func predefined(_ name: String, _ kind: Kind) -> NetworkDefinition {
        NetworkDefinition(id: predefinedID(name), name: name, created: .zero, kind: kind)
    }

    static let host = predefined("host", .host)
    static let none = predefined("none", .null)

    /// The id that attachments use.
    var networkID: NetworkID {
        if kind == .overlay, let id = NetworkID(id) { return id }
        return NetworkID(value: UInt128(id.prefix(32), radix: 16) ?? 0)
    }

    /// The description for ``NodeNetwork``; nil unless this is a bridge or macvlan network with addresses.
    var local: LocalNetwork? {
        guard kind == .bridge || kind == .macvlan, let addresses else { return nil }
        return LocalNetwork(
            id: networkID, name: name, subnet: addresses.subnet, gateway: addresses.gateway,
            mtu: NetworkOption.mtu.value(in: options).flatMap { UInt32($0) } ?? 1_500, isInternal: isInternal,
            isMasqueraded: NetworkOption.masquerade.value(in: options) != "false",
            isDefault: name == NetworkDefinition.bridgeName,
            parent: kind == .macvlan ? LANOption.parent.value(in: options) : nil, dualSubnet: dualSubnet)
    }

    /// The LAN settings that a config-only network supplies to the cluster's macvlan networks.
    var lan: ParentLAN? {
        guard isConfigOnly, let parent = LANOption.parent.value(in: options) else { return nil }
        return ParentLAN(parent: parent, subnet: addresses?.subnet, ipv6Subnet: dualSubnet?.ipv6)
    }

    /// Nil if the network is IPv4 only.
    var dualSubnet: DualSubnet? {
        guard let subnet = addresses?.subnet else { return nil }
        return options[NetworkSpec.ipv6Option].flatMap { IPv6Network($0) }.flatMap { DualSubnet(subnet, $0) }
    }

    /// The default host address for published ports.
    var hostBinding: String? { NetworkOption.hostBinding.value(in: options) }

    /// Messages for the client that creates the network.
    var warnings: [String] {
        guard let bridge = NetworkOption.bridgeName.value(in: options), !bridge.isEmpty, let addresses else {
            return []
        }
        return [
            "this machine gets no interface \(bridge), because all its networks share \(NodeNetwork.hostLink): "
                + "let firewall rules match the subnet \(addresses.subnet) instead"
        ]
    }
}

/// The supported driver options of bridge networks.
enum NetworkOption: String, CaseIterable {
    case mtu = "com.docker.network.driver.mtu"
    case masquerade = "com.docker.network.bridge.enable_ip_masquerade"
    case hostBinding = "com.docker.network.bridge.host_binding_ipv4"
    /// Must be true: containers in one network can always reach each other.
    case communication = "com.docker.network.bridge.enable_icc"
    /// The default for `EnableIPv6`.
    case ipv6 = "com.docker.network.enable_ipv6"
    /// Must be `nat`: other machines can only reach published ports.
    case gatewayMode = "com.docker.network.bridge.gateway_mode_ipv4"
    case ipv6GatewayMode = "com.docker.network.bridge.gateway_mode_ipv6"
    /// Only stored and shown, because the bridges are not in the host's namespace.
    case bridgeName = "com.docker.network.bridge.name"

    func value(in options: [String: String]) -> String? { options[rawValue] }

    /// - Throws: ``Failure`` naming an unsupported option or an invalid value.
    static func check(_ options: [String: String]) throws(Failure) {
        for (key, value) in options.sorted(by: { $0.key < $1.key }) {
            let isGood: Bool
            switch NetworkOption(rawValue: key) {
            case .mtu: isGood = UInt32(value).map(LocalNetworkLimits.mtu.contains) ?? false
            case .masquerade, .ipv6: isGood = ["true", "false"].contains(value)
            case .gatewayMode, .ipv6GatewayMode:
                guard value == "nat" else {
                    throw Failure(.unimplemented, "Options: \(key)=\(value) is not supported, only nat")
                }
                isGood = true
            case .hostBinding: isGood = IPv4Address(value) != nil
            case .communication:
                guard value != "false" else {
                    throw Failure(
                        .unimplemented,
                        "Options: \(key)=false is not supported: use separate networks to isolate containers"
                    )
                }
                isGood = value == "true"
            case .bridgeName: isGood = value.utf8.count <= 15 && !value.contains { $0 == "/" || $0.isWhitespace }
            case nil:
                let known = allCases.map(\.rawValue).joined(separator: ", ")
                throw Failure(.unimplemented, "Options: \(key) is not supported, only \(known)")
            }
            guard isGood else {
                throw Failure(.invalidArgument, "Options: \(key): \"\(value)\" is not a valid value for this option")
            }
        }
    }
}

/// Driver options of macvlan networks.
enum LANOption: String, CaseIterable {
    case parent
    case mode = "macvlan_mode"

    func value(in options: [String: String]) -> String? { options[rawValue] }

    /// - Throws: ``Failure`` naming an unsupported option or an invalid value.
    static func check(_ options: [String: String]) throws(Failure) {
        for (key, value) in options.sorted(by: { $0.key < $1.key }) {
            switch LANOption(rawValue: key) {
            case .parent:
                guard (1...15).contains(value.utf8.count), !value.contains(where: { $0 == "/" || $0.isWhitespace })
                else {
                    throw Failure(.invalidArgument, "Options: parent: \"\(value)\" is not an interface's name")
                }
            case .mode:
                guard value == "bridge" else {
                    throw Failure(
                        .unimplemented,
                        "Options: macvlan_mode: \"\(value)\" is not supported; it is bridge, the default")
                }
            case nil:
                throw Failure(
                    .unimplemented,
                    "Options: \(key) is not supported for macvlan networks, only parent")
            }
        }
    }
}

extension NetworkDefinition {
    /// Creates a definition from a `POST /networks/create` request.
    ///
    /// - Parameters:
    ///   - taken: subnets that must not be overlapped, with their owners.
    ///   - takenIPv6: the same for IPv6.
    ///   - configuration: the config-only network that `ConfigFrom` names.
    ///   - pools: the candidates for an automatic subnet.
    /// - Throws: ``Failure`` naming the field.
    init(
        _ request: Docker.NetworkCreate, id: String, now: Timestamp,
        besides taken: [(subnet: IPv4Network, owner: String)],
        _ takenIPv6: [(subnet: IPv6Network, owner: String)] = [], from configuration: NetworkDefinition? = nil,
        pools: [IPv4Network] = AddressPlan.pools
    ) throws(Failure) {
        self.init(id: id, name: request.Name ?? "", created: now)
        isConfigOnly = request.ConfigOnly == true
        kind = isConfigOnly ? .null : request.Driver == "macvlan" ? .macvlan : .bridge
        if request.EnableIPv4 == false {
            throw Failure(.invalidArgument, "EnableIPv4: IPv4 cannot be disabled")
        }
        if request.Ingress == true {
            throw Failure(.invalidArgument, "Ingress: only an overlay network can be the ingress network")
        }
        if let scope = request.Scope, !scope.isEmpty, scope != "local" {
            throw Failure(
                .invalidArgument,
                "Scope: a network with this driver is on one machine, and its scope is local: leave the scope out, or "
                    + "use the driver overlay for a network of all nodes")
        }
        if let driver = request.IPAM?.Driver, !driver.isEmpty, driver != "default" {
            throw Failure(.invalidArgument, "IPAM.Driver: \"\(driver)\" is not supported; use default")
        }
        if let option = request.IPAM?.Options?.keys.min() {
            throw Failure(.unimplemented, "IPAM.Options: \(option) is not supported")
        }
        labels = request.Labels ?? [:]
        isAttachable = request.Attachable ?? false
        var configs = (request.IPAM?.Config ?? []).filter { !$0.isOfIPv6 }
        guard configs.count <= 1 else {
            throw Failure(.invalidArgument, "IPAM.Config: at most one IPv4 subnet is possible, not \(configs.count)")
        }
        options = request.Options ?? [:]
        isInternal = request.Internal ?? false
        var knownIPv6: String?
        if let configuration {
            guard configs.isEmpty, options.isEmpty, !isInternal, !isConfigOnly, request.EnableIPv6 != true else {
                throw Failure(
                    .invalidArgument,
                    "user specified configurations are not supported if the network depends on a configuration network: "
                        + "its settings come from \(configuration.name)")
            }
            self.configuration = configuration.name
            (options, isInternal) = (configuration.options, configuration.isInternal)
            knownIPv6 = options.removeValue(forKey: NetworkSpec.ipv6Option)
            configs = configuration.docker.IPAM.Config ?? []
        }
        try checkOptions()
        var request = request
        if configuration == nil, NetworkOption.ipv6.value(in: options) == "true" {
            request.EnableIPv6 = request.EnableIPv6 ?? true
        }
        options[NetworkSpec.ipv6Option] = knownIPv6
        let config = configs.first ?? Docker.IPAMConfig()
        if config.Subnet?.isEmpty != false, kind != .bridge {
            if isConfigOnly, config == Docker.IPAMConfig(), request.EnableIPv6 != true { return }
            throw Failure(.invalidArgument, "IPAM.Config: the subnet of the LAN is required (--subnet)")
        }
        addresses = try Addresses(config, pools: pools, besides: isConfigOnly ? [] : taken)
        try takeIPv6(request, beside: try GivenAddresses(config), besides: isConfigOnly ? [] : takenIPv6)
    }

    private func checkOptions() throws(Failure) {
        let ofLAN = options.filter { LANOption(rawValue: $0.key) != nil }
        switch kind {
        case .macvlan:
            try LANOption.check(options)
            guard !isInternal else {
                throw Failure(
                    .unimplemented,
                    "Internal: not possible for macvlan networks, whose containers are on the LAN: use a bridge network"
                )
            }
            guard LANOption.parent.value(in: options) != nil else {
                throw Failure(
                    .invalidArgument,
                    "Options: parent is missing: the node's interface on the LAN, such as -o parent=eth0")
            }
        case .null:
            try LANOption.check(ofLAN)
            try NetworkOption.check(options.filter { ofLAN[$0.key] == nil })
        case .bridge, .host, .overlay: try NetworkOption.check(options)
        }
    }
}

extension NetworkDefinition.Addresses {
    fileprivate init(
        _ config: Docker.IPAMConfig, pools: [IPv4Network], besides taken: [(subnet: IPv4Network, owner: String)]
    ) throws(Failure) {
        let given = try GivenAddresses(config)
        guard let network = given.subnet else {
            subnet = try AddressPlan.subnet(of: pools, besides: taken.map(\.subnet))
            gateway = IPv4Address(value: subnet.address.value + 1)
            return
        }
        guard (8...30).contains(network.prefixLength) else {
            throw Failure(
                .invalidArgument,
                "IPAM.Config[0].Subnet: \(network) is too small or too large: use a prefix length from /8 to /30")
        }
        if let other = taken.first(where: { $0.subnet.overlaps(network) }) {
            throw Failure(
                .permissionDenied,
                "Pool overlaps with other one on this address space: \(network) overlaps \(other.subnet) of \(other.owner)"
            )
        }
        (subnet, range, reserved) = (network, given.range, given.reserved)
        gateway =
            given.gateway ?? AddressPlan.address(in: network, range: nil, besides: Set(reserved.values))
            ?? network.address
    }
}
