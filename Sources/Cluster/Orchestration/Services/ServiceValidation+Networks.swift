public import ClusterModel
import ClusterState
import Placing
import Primitives
import SettingParsers

extension ServiceValidation {
    static func checkNetworks(_ spec: ServiceSpec, _ existing: Service?, _ tables: ClusterTables) throws(Failure) {
        var seen: Set<NetworkID> = []
        for attachment in spec.task.networks {
            let name: String
            if let predefined = PredefinedNetwork(attachment.network) {
                name = predefined.rawValue
                guard attachment.address == nil else {
                    throw refuse("user specified IP address is supported on user defined networks only, not on \(name)")
                }
                guard attachment.aliases.isEmpty else {
                    throw refuse("network-scoped aliases are supported for user-defined networks only, not for \(name)")
                }
            } else {
                guard let network = tables.networks[attachment.network], !network.isRemoved else {
                    throw refuse("network \(attachment.network) not found")
                }
                name = network.spec.name
                if network.spec.isIngress {
                    throw refuse("Service cannot be explicitly attached to the ingress network \"\(name)\"")
                }
                if let address = attachment.address {
                    if let why = spec.reasonForSeveralTasks {
                        throw refuse(
                            "the address \(address) in the network \(name) is for one task at a time, but \(why)")
                    }
                    let isHeld = existing?.spec.task.networks.contains {
                        $0.network == attachment.network && $0.address == address
                    }
                    if isHeld != true { try checkAddress(address, in: network, tables) }
                }
            }
            guard seen.insert(attachment.network).inserted else {
                throw refuse("network \"\(name)\" is attached twice")
            }
        }
        if !spec.task.hasInterfaces { try checkCompany(spec) }
        try checkLAN(spec, tables)
    }

    /// A sidecar may be created before its owner. The scheduler then applies the same rules.
    static func checkSidecars(_ spec: ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        func checkTraffic(of owner: ServiceSpec, sidecar: String) throws(Failure) {
            guard owner.canary != nil || owner.sleepsAfter != nil || owner.isAutoscaled else { return }
            throw refuse("\(owner.name) cannot sleep, autoscale or have a canary while \(sidecar) uses its network")
        }
        if let sidecar = tables.sidecars(of: spec).first { try checkTraffic(of: spec, sidecar: sidecar.spec.name) }
        guard let name = spec.task.container.labels[Sidecar.ownerLabel] else { return }
        let start = "\(spec.name) uses the network of \(name) (the container label \(Sidecar.ownerLabel))"
        guard spec.task.networkOwner != nil else {
            throw refuse("\(start), so its only network must be none: give networks to \(name)")
        }
        let container = spec.task.container
        let settings = [
            ("ports", !spec.ports.isEmpty), ("routes", !spec.httpRoutes.isEmpty),
            ("host names", !container.hosts.isEmpty || !container.hostname.isEmpty),
            ("x-egress and x-allow", container.hasGuards),
            ("DNS settings", container.dns != DNSConfig()),
            ("sysctls of the network", container.sysctls.keys.contains { $0.hasPrefix("net.") }),
        ]
        if let (setting, _) = settings.first(where: \.1) { throw refuse("\(start): give its \(setting) to \(name)") }
        if spec.isAutoscaled { throw refuse("\(start), so it cannot autoscale: scale both together") }
        guard let owner = name == spec.name ? spec : tables.service(named: name)?.spec else { return }
        if let refusal = owner.refusal(ofSidecar: spec) { throw refuse(refusal) }
        try checkTraffic(of: owner, sidecar: spec.name)
    }

    static func checkGuards(_ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables) throws(Failure) {
        let misplaced = spec.labels.filter { ContainerSpec.isGuard($0) && former?.labels[$0.key] == nil }
        if let label = misplaced.keys.min() {
            throw refuse(
                "the label \(label) has no effect on a service: give it to the containers, by --container-label or labels"
            )
        }
        guard spec.task.container.hasGuards else { return }
        let lan = spec.task.networks.compactMap { tables.networks[$0.network]?.spec }.first { !$0.isOverlay }
        try spec.task.container.checkGuards(
            ports: spec.ports, former: former?.task.container.labels ?? [:],
            bypass: spec.task.predefinedNetwork == .host
                ? "the network host" : lan.map { "the macvlan network \($0.name)" })
    }

    /// The limits of DNS (RFC 1035 section 2.3.4) for a name and for each of its labels.
    private static let (nameBytes, labelBytes) = (253, 63)

    /// A warning for each alias that does not fit into a DNS query.
    public static func warningsOfAliases(in spec: ServiceSpec) -> [String] {
        spec.task.networks.flatMap(\.aliases).compactMap { alias in
            let labels = alias.utf8.split(separator: UInt8(ascii: "."))
            guard alias.utf8.count > nameBytes || labels.contains(where: { $0.count > labelBytes }) else { return nil }
            return "the alias \"\(alias.prefix(nameBytes))\" cannot be looked up: DNS allows \(labelBytes) characters "
                + "between dots, and \(nameBytes) in all; choose a shorter one"
        }
    }

    /// Rejects host-mode ports of a service with only macvlan networks, and the client address label with any. A node
    /// cannot reach its own macvlan containers, and their replies to outside addresses would leave through the LAN's
    /// router.
    private static func checkLAN(_ spec: ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        let networks = spec.task.networks.compactMap { tables.networks[$0.network] }
        guard let macvlan = networks.first(where: { !$0.spec.isOverlay })?.spec.name else { return }
        if networks.count == spec.task.networks.count, networks.allSatisfy({ !$0.spec.isOverlay }),
            let port = spec.ports.first(where: { $0.mode == .host })
        {
            throw refuse(
                "EndpointSpec: port \(port.targetPort) in mode host cannot lead to the macvlan network \(macvlan): clients reach the "
                    + "containers at their own addresses; leave the port out, or add an overlay network")
        }
        if spec.keepsClientAddress {
            throw refuse(
                "the label \(ClientAddress.label) cannot be used in the macvlan network \(macvlan): replies would "
                    + "bypass the node. Remove the label: "
                    + "tasks already see the addresses of clients that connect directly"
            )
        }
    }

    private static func checkAddress(
        _ address: IPv4Address, in network: Network, _ tables: ClusterTables
    ) throws(Failure) {
        guard network.allocation != nil || network.spec.subnet != nil else {
            throw refuse(
                "no configured subnet contains IP address \(address): make the network \(network.spec.name) with one")
        }
        var book = AddressBook(tables, cursors: [:], expecting: network)
        _ = try book.take(address, from: network.id)
    }

    /// Rejects settings that cannot work in the network host or none. Docker accepts some of them, and the tasks then
    /// fail.
    private static func checkCompany(_ spec: ServiceSpec) throws(Failure) {
        let isOfNode = spec.task.predefinedNetwork == .host
        let name = isOfNode ? "host" : "none"
        if spec.task.networks.count > 1 {
            throw refuse(
                "service \"\(spec.name)\" cannot be in the network \(name) and in others: "
                    + (isOfNode
                        ? "its containers have the interfaces of their node" : "its containers have no interfaces"))
        }
        if let port = spec.ports.first(where: { !isOfNode || $0.mode == .ingress }) {
            throw refuse(
                "EndpointSpec: port \(port.targetPort) cannot be published in \(name) network mode: "
                    + (isOfNode
                        ? "clients reach it directly on the node; leave the port out"
                        : "the container has no network access; leave the port out"))
        }
        if isOfNode, let name = spec.task.container.sysctls.keys.filter({ $0.hasPrefix("net.") }).min() {
            throw refuse("ContainerSpec: sysctl \"\(name)\" not allowed in host network namespace: it is the node's")
        }
    }
}
