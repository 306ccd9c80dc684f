import ClusterModel
import DockerSchema
import EnginePorts
import NodeNetwork
import Primitives
import SettingParsers

/// A plain container's membership in local networks. It is persisted as JSON.
struct NetworkMember: Codable, Hashable, Sendable {
    /// The container's endpoint in one network.
    struct Endpoint: Codable, Hashable, Sendable {
        /// The network's id.
        var network: String
        /// The N of the interface name `ethN`; unused if ``askedInterface`` is set.
        var interface: Int
        /// The requested settings.
        var settings: Docker.EndpointSettings
        /// Like ``NetworkMember/links``, but valid only while the container is in this network.
        var links: [String: String]?
        /// In dotted notation. Nil while the container is stopped, unless the address is static.
        var address: String?

        var ipv4: IPv4Address? { address.flatMap { IPv4Address($0) } }
        var asked: IPv4Address? { settings.IPAMConfig?.IPv4Address.flatMap { IPv4Address($0) } }
    }

    static let version = 1

    var version = NetworkMember.version
    /// 64 hexadecimal digits.
    var id: String
    var name: String
    /// Empty unless a hostname was requested.
    var hostname: String
    /// The short id of each linked container, by lower-case alias and name; its name, if it did not exist yet.
    var links: [String: String]
    var endpoints: [Endpoint]
    /// If the container was started without a network: the digest of its initial resolv.conf, which lists the host's
    /// resolvers.
    var startedResolver: String?
    /// Set once the container was disconnected from `host`. It still starts in the host's namespace, where the
    /// interfaces of other networks must not be created.
    var hasLeftHost: Bool?

    var allLinks: [String: String] { endpoints.reduce(links) { $0.merging($1.links ?? [:]) { first, _ in first } } }

    var shortID: String { String(id.prefix(12)) }
    /// The hostname as seen inside the container.
    var shownHostname: String { hostname.isEmpty ? shortID : hostname }

    /// The container's DNS names in a network. The first one is used for reverse lookups.
    func names(at endpoint: Endpoint) -> [String] {
        var names: [String] = []
        for name in [name] + (endpoint.settings.Aliases ?? []) + [shortID, hostname]
        where !name.isEmpty && !names.contains(name) { names.append(name) }
        return names
    }

    func mac(at endpoint: Endpoint) -> MACAddress? {
        endpoint.settings.MacAddress.flatMap { MACAddress($0) } ?? endpoint.ipv4.map { MACAddress(container: $0) }
    }

    /// The endpoint's id, which is stable while the container is in the network.
    func endpointID(in network: String) -> String { ContainerDetails.endpointID(of: "\(id)", in: network) }
}

/// Interface names: Docker's `eth0`, `eth1` and so on, or a requested name (`interface_name` in compose files).
extension NetworkMember {
    static let interfaceOption = "com.docker.network.endpoint.ifname"
    static let parametersOption = "com.docker.network.endpoint.sysctls"

    func interface(at endpoint: Endpoint) -> String { endpoint.askedInterface ?? "eth\(endpoint.interface)" }

    func hasInterface(_ name: String) -> Bool { endpoints.contains { interface(at: $0) == name } }

    /// The lowest N for which `ethN` is free.
    var nextInterface: Int { (0...).first { !hasInterface("eth\($0)") } ?? 0 }

    /// Renumbers the interfaces, skipping requested names. Must not be called while the container runs.
    mutating func numberInterfaces() {
        let asked = Set(endpoints.compactMap(\.askedInterface))
        var numbers = (0...).lazy.filter { !asked.contains("eth\($0)") }.makeIterator()
        for index in endpoints.indices where endpoints[index].askedInterface == nil {
            endpoints[index].interface = numbers.next() ?? index
        }
    }
}

extension NetworkMember.Endpoint {
    var askedInterface: String? { settings.DriverOpts?[NetworkMember.interfaceOption] }
}

extension Docker.EndpointSettings {
    /// The endpoint's requested sysctls, or nil if the option is malformed.
    func parameters(of interface: String) -> [InterfaceParameter]? {
        InterfaceParameter.list(DriverOpts?[NetworkMember.parametersOption] ?? "", interface: interface)
    }

    /// Validates the supported options. As in Docker, other options are accepted.
    ///
    /// - Throws: ``Failure`` naming the invalid option.
    func checkOptions(in network: NetworkDefinition) throws(Failure) {
        func refuse(_ key: String, _ reason: String) -> Failure {
            Failure(.invalidArgument, "DriverOpts: \(key): \(reason)")
        }
        for key in [NetworkMember.interfaceOption, NetworkMember.parametersOption]
        where DriverOpts?[key] != nil && network.addresses == nil {
            throw refuse(key, "a container has no interface in network \(network.name)")
        }
        if let name = DriverOpts?[NetworkMember.interfaceOption] {
            let isGood =
                (1...15).contains(name.utf8.count) && ![".", "..", "lo", "all", "default"].contains(name)
                && !name.contains { "/:%".contains($0) || $0.isWhitespace }
            guard isGood else {
                throw refuse(NetworkMember.interfaceOption, "\"\(name)\" is not a name that an interface can have")
            }
        }
        if parameters(of: "eth0") == nil {
            throw refuse(
                NetworkMember.parametersOption,
                "\"\(DriverOpts?[NetworkMember.parametersOption] ?? "")\" is not a list such as "
                    + "net.ipv4.conf.IFNAME.log_martians=1,net.ipv4.conf.IFNAME.arp_ignore=1")
        }
    }
}
