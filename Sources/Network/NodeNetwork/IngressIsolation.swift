import ClusterModel
import NodeExchange
import Primitives
import SettingParsers

/// The local tasks that may exchange frames only with nodes in the ingress network, and the rules that ensure it.
///
/// Published ports, the front door and probes need no more: their connections come from a node's own address there.
struct IngressIsolation: Hashable, Sendable {
    struct Port: Hashable, Sendable {
        var task: TaskID
        var link: String
        var address: IPv4Address
        var mac: MACAddress
        var isConfined: Bool
    }

    /// Sorted by link.
    private(set) var ports: [Port] = []
    private var tap = ""
    private var subnet = IPv4Network.everything
    /// The nodes' addresses, sorted.
    private var nodes: [IPv4Address] = []

    /// Isolates no task.
    init() {}

    init(_ view: NetworkView, node: NodeID, tasks: [TaskID: LocalTask]) {
        // A removed ingress network stays in the view while it has tasks.
        let networks = view.networks.filter(\.spec.isIngress)
        guard let ingress = networks.first(where: { !$0.isRemoved }) ?? networks.first,
            let allocation = ingress.allocation
        else { return }
        let network = DesiredNetwork(ingress, allocation, node: node)
        for (id, local) in tasks where view.isolatesIngress || local.task.spec.needsIsolation {
            for attachment in local.task.networks where attachment.network == ingress.id {
                ports.append(
                    Port(
                        task: id, link: network.segment.link(to: attachment.address), address: attachment.address,
                        mac: attachment.mac, isConfined: local.task.spec.isConfined))
            }
        }
        if ports.isEmpty { return }
        ports.sort { $0.link < $1.link }
        (tap, subnet, nodes) = (network.tap ?? "", allocation.subnet, allocation.nodeAddresses.values.sorted())
    }

    /// The rules for the bridges of the node's namespace; nil if no task is isolated.
    var ruleset: String? {
        if ports.isEmpty { return nil }
        func set(_ element: (Port) -> String) -> String { "{ \(ports.map(element).joined(separator: ", ")) }" }
        let links = set { "\"\($0.link)\"" }
        let (macs, addresses) = (set { "\"\($0.link)\" . \($0.mac)" }, set { "\"\($0.link)\" . \($0.address)" })
        let nodeMACs = nodes.map { MACAddress(container: $0).description }.joined(separator: ", ")
        func isNoNode(_ field: String) -> String { nodes.isEmpty ? "" : "ether \(field) != { \(nodeMACs) } " }
        let rules = [
            // A task with raw sockets must not pose as another task or as a node. A VLAN tag would hide its addresses.
            "prerouting iifname != \(links) accept",
            "prerouting ether type != { ip, arp, ip6 } drop",
            "prerouting iifname . ether saddr != \(macs) drop",
            "prerouting ether type arp iifname . arp saddr ip != \(addresses) drop",
            "prerouting ip saddr \(subnet) iifname . ip saddr != \(addresses) drop",
            // Frames for this node do not pass `forward`. The overlay itself answers ARP for other nodes.
            "forward iifname \(links) oifname != \"\(tap)\" drop",
            "forward oifname \(links) iifname != \"\(tap)\" drop",
            "forward ether type arp accept",
            "forward iifname \(links) \(isNoNode("daddr"))drop",
            "forward oifname \(links) \(isNoNode("saddr"))drop",
            // A bridge floods the frames for an address that it has not learned, such as a request for another task.
            "postrouting oifname \(links) ether daddr & 01:00:00:00:00:00 == 00:00:00:00:00:00 "
                + "oifname . ether daddr != \(macs) drop",
        ]
        let chains = ["prerouting", "forward", "postrouting"].map {
            ($0, "{ type filter hook \($0) priority filter; policy accept; }")
        }
        return Rulesets.table(NetworkLimits.isolationTable, chains, rules)
    }
}

extension TaskSpec {
    /// Other tasks in the ingress network would be a way around all guards but that of the metadata service.
    fileprivate var needsIsolation: Bool {
        isConfined
            || container.labels.contains {
                ContainerSpec.isGuard($0) && $0.value != EgressRule.Reach.allButMetadata.rawValue
            }
    }
}

extension KernelNetwork {
    /// Sets the rules before any link is attached. Called in the node's namespace.
    ///
    /// A kernel that cannot filter on bridges must not take the network away from all containers, so the failure is only
    /// reported, except to a confined task.
    ///
    /// - Parameter attaching: a container that has not started yet.
    func isolate(_ isolation: IngressIsolation, attaching: TaskID?, isRepair: Bool) throws {
        var fault: String?
        do {
            if let rules = isolation.ruleset {
                try apply(rules, to: .isolation, looks: isRepair)
            } else if isRepair || hasRules(in: .isolation) {
                try remove(.isolation)
            }
        } catch {
            fault =
                "tasks are not isolated in the network ingress: \(error); the kernel needs CONFIG_NF_TABLES_BRIDGE"
        }
        isolationFault = fault
        guard let fault, isolation.ports.contains(where: { $0.task == attaching && $0.isConfined }) else { return }
        throw Failure(.failedPrecondition, fault)
    }
}
