import ArgumentParser
import CommandSupport
import DockerSchema
import StackClient
import SwarmClient

/// The network options of a container.
struct ContainerNetworkOptions: ParsableArguments {
    @Option(
        name: [.customShort("p"), .long],
        help: "Publish a port: [ADDRESS:][HOST-PORT:]CONTAINER-PORT[/PROTOCOL]; repeatable") var publish: [String] = []
    @Flag(name: [.customShort("P"), .long], help: "Publish all exposed ports on random host ports")
    var publishAll = false
    @Option(help: "Expose a port for --publish-all: PORT[/PROTOCOL]; repeatable") var expose: [String] = []
    @Option(
        name: [.customLong("network"), .customLong("net")],
        help: "Network: NAME, host, none, container:NAME, or name=NAME,alias=NAME,ip=ADDRESS; repeatable")
    var network: [String] = []
    @Option(
        name: [.customLong("network-alias"), .customLong("net-alias")],
        help: "Additional name of the container in its network; repeatable")
    var networkAlias: [String] = []
    @Option(help: "IPv4 address in the network, such as 172.30.100.104") var ip: String?
    @Option(help: "IPv6 address in the network, such as 2001:db8::33") var ip6: String?
    /// Passed on so that the daemon rejects it with a specific error.
    @Option(help: .hidden) var linkLocalIp: [String] = []
    @Option(help: "MAC address, such as 92:d0:c6:0a:29:33") var macAddress: String?
    @Option(help: "Add a link to another container: CONTAINER[:ALIAS]; repeatable") var link: [String] = []
    @Option(name: .shortAndLong, help: "Host name in the container (default: its ID)") var hostname: String?
    @Option(help: "Domain name in the container") var domainname: String?
    @Option(
        name: .customLong("add-host"),
        help: "Add a line to /etc/hosts: NAME:ADDRESS, where host-gateway means this machine; repeatable")
    var hosts: [String] = []
    @Option(help: "DNS server; repeatable") var dns: [String] = []
    @Option(name: [.customLong("dns-option"), .customLong("dns-opt")], help: "DNS option, such as ndots:2; repeatable")
    var dnsOption: [String] = []
    @Option(help: "DNS search domain; repeatable") var dnsSearch: [String] = []

    func apply(to create: inout Docker.ContainerCreate) throws {
        create.config.Hostname = hostname
        create.config.Domainname = domainname
        let published = try publish.flatMap(PublishFlag.parse)
        let ports = try published.map(\.port) + expose.flatMap(PublishFlag.exposed)
        create.config.ExposedPorts =
            ports.isEmpty ? nil : Dictionary(ports.map { ($0, Docker.Empty()) }) { first, _ in first }

        var host = create.HostConfig ?? Docker.HostConfig()
        if !published.isEmpty {
            host.PortBindings = Dictionary(grouping: published, by: \.port).mapValues { $0.map(\.binding) }
        }
        host.PublishAllPorts = publishAll ? true : nil
        host.Links = try link.map(ContainerNetworkOptions.link).nonEmptyList
        host.ExtraHosts = try hosts.map(HostFlag.entry).map { host in
            let isAddress = host.address == "host-gateway" || AddressText.isValid(host.address)
            guard isAddress else {
                throw CommandFailure("host \"\(host.name)\": \"\(host.address)\" is not an address")
            }
            return "\(host.name):\(host.address)"
        }.nonEmptyList
        host.Dns = try dns.map { try AddressText.checked($0, of: "dns") }.nonEmptyList
        host.DnsOptions = dnsOption.nonEmptyList
        host.DnsSearch = dnsSearch.nonEmptyList
        let networks = try networks()
        host.NetworkMode = network.isEmpty ? nil : networks.first?.name
        create.HostConfig = host
        create.NetworkingConfig = ContainerNetworkOptions.endpoints(of: networks)
    }

    private static func link(_ text: String) throws -> String {
        guard (1...2).contains(text.split(separator: ":", omittingEmptySubsequences: false).count), !text.isEmpty else {
            throw CommandFailure("link \"\(text)\" is not CONTAINER[:ALIAS]")
        }
        return text
    }

    /// Options such as `--ip` and `--network-alias` apply to the first network.
    private func networks() throws -> [ContainerNetworkFlag] {
        var networks = try network.map { try ContainerNetworkFlag($0) }
        if networks.isEmpty { networks = [try ContainerNetworkFlag("default")] }
        guard Set(networks.map(\.name)).count == networks.count else {
            throw CommandFailure("--network: the same network is given twice")
        }
        guard networks.count == 1 || networks.allSatisfy(\.isUserDefined) else {
            throw CommandFailure(
                "--network: host, none, bridge and container:NAME cannot be combined with other networks")
        }
        var first = networks[0]
        if !networkAlias.isEmpty {
            guard first.isUserDefined else {
                throw CommandFailure("--network-alias works only in networks that you created: add --network NAME")
            }
            guard first.endpoint.Aliases == nil else { throw twice("--network-alias", "alias=") }
            first.endpoint.Aliases = networkAlias
        }
        if let ip {
            guard first.endpoint.IPAMConfig?.IPv4Address == nil else { throw twice("--ip", "ip=") }
            let address = try AddressText.checked(ip, of: "ip")
            first.addresses { $0.IPv4Address = address }
        }
        if let ip6 {
            guard first.endpoint.IPAMConfig?.IPv6Address == nil else { throw twice("--ip6", "ip6=") }
            let address = try AddressText.checked(ip6, of: "ip6")
            first.addresses { $0.IPv6Address = address }
        }
        if !linkLocalIp.isEmpty { first.addresses { $0.LinkLocalIPs = linkLocalIp } }
        if let macAddress {
            guard first.endpoint.MacAddress == nil else { throw twice("--mac-address", "mac-address=") }
            first.endpoint.MacAddress = try AddressText.hardware(macAddress)
        }
        if first.isUserDefined { first.endpoint.Links = link.nonEmptyList }
        networks[0] = first
        return networks
    }

    private func twice(_ option: String, _ field: String) -> CommandFailure {
        CommandFailure("\(option) and \(field) in --network cannot be used together: remove one of them")
    }

    /// Returns nil if the daemon's defaults suffice.
    private static func endpoints(of networks: [ContainerNetworkFlag]) -> Docker.NetworkingConfig? {
        let asked = networks.filter { $0.isUserDefined || $0.endpoint != Docker.EndpointSettings() }
        guard !asked.isEmpty else { return nil }
        return Docker.NetworkingConfig(
            EndpointsConfig: Dictionary(asked.map { ($0.name, $0.endpoint) }) { first, _ in first })
    }
}
