import FirewallRules
import Primitives

extension HostReadings {
    /// The names of our own processes.
    private static let own: Set = ["swarmd", "swarm-network", "swarm-fence"]

    private struct Port {
        var kind: Listener.Kind
        var number: UInt16
        var use: String
        /// The command that creates a cluster with another port.
        var option: String

        var name: String { "\(number)/\(kind.rawValue)" }
    }

    private var ports: [Port] {
        [
            Port(
                kind: .tcp, number: membership?.nodePort ?? CheckLimits.nodePort, use: "all traffic between nodes",
                option: "swarmctl init --listen-addr 0.0.0.0:PORT"),
            Port(
                kind: .udp, number: membership?.dataPort ?? CheckLimits.dataPort,
                use: "traffic between containers on different nodes", option: "swarmctl init --data-path-port PORT"),
        ]
    }

    var portFindings: [Finding] {
        ports.compactMap { port in
            let owners = sockets.filter { $0.kind == port.kind && $0.port == port.number }
            guard let owner = owners.first(where: { !HostReadings.own.contains($0.program ?? "") }) else { return nil }
            // Without root, other users' processes are hidden, so the owner may be swarmd.
            guard isRoot || owner.program != nil else { return nil }
            let name = owner.program ?? "the kernel (a VXLAN interface, for example of Docker or Kubernetes)"
            return Finding(
                .ports, .problem, "port \(port.name), needed for \(port.use), is in use by \(name)",
                membership == nil
                    ? "Stop that program, or choose another port for the cluster: \(port.option)"
                    : "Stop that program: this node's cluster uses the port.")
        }
    }

    /// The name of the process that holds the front door's ports.
    public static let doorKeeper = "swarm-http"

    /// The ports of the running front door, or else the standard ones.
    private var doorPorts: [UInt16] {
        let held = Set(sockets.filter { $0.kind == .tcp && $0.program == Self.doorKeeper }.map(\.port))
        return held.isEmpty ? CheckLimits.doorPorts : held.sorted()
    }

    /// Only notes: without the daemon it is unknown whether any service has a host name.
    var doorFindings: [Finding] {
        var found = proxyFindings
        for port in doorPorts {
            let programs = sockets.filter { $0.kind == .tcp && $0.port == port }.compactMap(\.program)
            guard let name = programs.first(where: { $0 != "haproxy" && !$0.hasPrefix("swarm") }) else { continue }
            found.append(
                Finding(
                    .http, .note,
                    "port \(port)/tcp, needed for services with a host name (x-http), is in use by \(name)",
                    "Stop that program before you give a service a host name, or choose other ports: swarmctl http set --ports 8080,8443"
                ))
        }
        return found
    }

    private var reachable: [Interface] { interfaces.filter { !$0.addresses.isEmpty } }

    func has(_ address: IPAddress) -> Bool {
        address.isLoopbackAddress || interfaces.contains { $0.addresses.contains(address) }
    }

    var addressFindings: [Finding] {
        if reachable.isEmpty {
            return [
                Finding(
                    .addresses, .warning, "this machine has no address that other machines can reach",
                    "Connect it to a network. A cluster of one machine works without: swarmctl init --advertise-addr 127.0.0.1"
                )
            ]
        }
        if let address = membership?.address {
            return has(address)
                ? []
                : [
                    Finding(
                        .addresses, .problem,
                        "other nodes reach this one at \(address), but no interface has this address",
                        "Restore the address, or let swarmd use the new one: systemctl restart swarmd")
                ]
        }
        let choice = reachable.flatMap { link in link.addresses.prefix(1).map { "\(link.name) (\($0))" } }
        guard choice.count > 1 else { return [] }
        return [
            Finding(
                .addresses, .note,
                "this machine has several addresses for other nodes: \(choice.joined(separator: ", "))",
                "`join` takes the one that leads to the manager. For a new cluster choose one: swarmctl init --advertise-addr \(reachable[0].name)"
            )
        ]
    }

    var widthFindings: [Finding] {
        reachable.filter { $0.mtu < CheckLimits.packetBytes }.map { link in
            Finding(
                .width, .warning,
                "the MTU of \(link.name) is \(link.mtu) bytes, too small for IPv6 between containers",
                "Raise it to 1500 if the network supports that: ip link set \(link.name) mtu 1500")
        }
    }

    var firewallFindings: [Finding] {
        var found: [Finding] = []
        if hasLegacyRules {
            found.append(
                Finding(
                    .firewall, .warning,
                    "there are rules of iptables-legacy, which swarmd cannot see: they may block containers",
                    "Switch to nftables: update-alternatives --set iptables /usr/sbin/iptables-nft"))
        }
        guard let ruleset else {
            // A non-root user is already told that the check is incomplete.
            guard isRoot else { return found }
            found.append(
                Finding(
                    .firewall, .note,
                    "the firewall's rules were not checked: nft is missing, or not allowed to read them",
                    "Run apt install nftables, then this command again as root."))
            return found
        }
        let firewall = HostFirewall(ruleset)
        func check(_ port: HostFirewall.Port, _ severity: Finding.Severity, use: String, users: String) {
            let forEverybody = HostFirewall.Port(kind: port.kind, number: port.number, isPublic: true)
            let closed = firewall.chain(blocking: port)
            guard let chain = closed ?? firewall.chain(blocking: forEverybody) else { return }
            let message = "the firewall (\(chain.name)) blocks port \(port.name), needed for \(use)"
            let command = firewall.command(opening: port, in: chain)
            if closed != nil {
                return found.append(Finding(.firewall, severity, message, "Open it for \(users): \(command)"))
            }
            found.append(
                Finding(
                    .firewall, .note, message + ", except for the addresses and interfaces that it trusts",
                    "Unless those include all \(users): \(command)"))
        }
        for port in ports {
            let kind: HostFirewall.Transport = port.kind == .tcp ? .tcp : .udp
            check(HostFirewall.Port(kind: kind, number: port.number), .warning, use: port.use, users: "other nodes")
        }
        // These are notes, because visitors may be meant to arrive at other nodes only.
        for number in doorPorts {
            let port = HostFirewall.Port(kind: .tcp, number: number, isPublic: true)
            check(port, .note, use: "services with a host name (x-http)", users: "clients")
        }
        return found
    }

    /// `upgrade` shows these before it changes anything.
    var overrideFindings: [Finding] {
        let firewall = HostFirewall(ruleset ?? "")
        let (overridden, linkLocal) = (firewall.overriddenRules, firewall.rulesAgainstNodeAddress)
        let setting = "\(HostFirewall.Order.variable)=first"
        var found: [Finding] = []
        if !overridden.isEmpty {
            found.append(
                Finding(
                    .overrides, .warning,
                    "swarmd accepts the traffic of containers before these firewall rules: \(HostFirewall.list(overridden))",
                    firewall.repairs(.last).isEmpty
                        ? "Its own rules cannot go into a chain that the input hook uses too: move these to the forward chain."
                        : "With swarmd 0.7.0 and later they take effect, unless /etc/swarm/swarmd.conf has the line \(setting)"
                ))
        }
        if !linkLocal.isEmpty {
            found.append(
                Finding(
                    .overrides, .warning,
                    "tasks and published ports have the address \(HostFirewall.nodeAddress), which these firewall rules block: "
                        + HostFirewall.list(linkLocal),
                    "Limit them to single addresses, or to the machine's outer interface."))
        }
        return found
    }

    var forwardingFindings: [Finding] {
        let isDecided = HostFirewall(ruleset ?? "").filtersForwarding
        guard settings["net.ipv4.ip_forward"] == 1, ruleset != nil, !hasLegacyRules, !isDecided, reachable.count > 1
        else { return [] }
        return [
            Finding(
                .forwarding, .warning,
                "this machine forwards traffic between its networks for everyone (net.ipv4.ip_forward is 1)",
                "Containers do not need this: sysctl -w net.ipv4.ip_forward=0, and remove it from /etc/sysctl.d")
        ]
    }

    var nameFindings: [Finding] {
        guard nameservers == 0 else { return [] }
        return [
            Finding(
                .names, .warning,
                "/etc/resolv.conf contains no nameserver: images cannot be pulled, and containers cannot resolve outside names",
                "Add one: nameserver 192.0.2.53")
        ]
    }

    var hostnameFindings: [Finding] {
        guard hostname.isEmpty || hostname.split(separator: ".").first == "localhost" else { return [] }
        return [
            Finding(
                .hostname, .warning, "the host name is \"\(hostname)\": you cannot tell this node from others",
                "Change it: hostnamectl set-hostname n1")
        ]
    }
}

extension IPAddress {
    fileprivate var isLoopbackAddress: Bool {
        switch self {
        case .v4(let address): address.value >> 24 == 127
        case .v6(let address): address == IPv6Address(high: 0, low: 1)
        }
    }
}
