import ClusterModel
import LinuxSystem
import NameService
import NodeExchange
import OverlayProtocol
import Primitives

/// A job that the network process performs until told otherwise. A new duty replaces an earlier one with the same name.
enum NetworkDuty: Sendable {
    /// Runs the data path of a cluster. Comes with the UDP socket.
    case membership(ClusterNetwork.Membership)
    /// The managers' view of peers, endpoints and names.
    case view(NetworkView)
    /// Carries a network's traffic to other nodes. Comes with its TAP.
    case tap(vni: UInt32, mtu: UInt32)
    /// Answers a container's DNS queries. Comes with its resolver's UDP and TCP sockets, in that order.
    case container(ServedContainer)
    /// The DNS names of the local networks.
    case localNames([LocalNames])
    /// The host's resolvers.
    case upstreams([String])
    /// Accepts IPv6 traffic on a published port and forwards it to `port` in the node's namespace. Comes with its
    /// socket.
    case relay(PortRelay, port: UInt16)

    var name: String {
        switch self {
        case .membership: DutyName.membership
        case .view: DutyName.view
        case .tap(let vni, _): DutyName.tap(vni)
        case .container(let container): DutyName.container(container.task)
        case .localNames: DutyName.localNames
        case .upstreams: DutyName.upstreams
        case .relay(let relay, _): DutyName.relay(relay)
        }
    }
}

/// Called by a thread of the network process with the name of a duty that it cannot perform, and the reason.
typealias DutyRefusal = @Sendable (String, Errno) -> Void

/// The names of duties are part of the protocol.
enum DutyName {
    static let membership = "membership"
    static let view = "view"
    static let localNames = "local names"
    static let upstreams = "upstreams"
    private static let taps = "tap "
    private static let containers = "container "
    private static let relays = "relay "

    static func tap(_ vni: UInt32) -> String { taps + String(vni) }
    static func container(_ task: TaskID) -> String { containers + task.description }
    static func relay(_ relay: PortRelay) -> String { relays + relay.description }

    /// The order in which duties are sent to a new process, so that it knows names, peers and networks before it reads
    /// queued packets.
    static func precedes(_ first: String, _ second: String) -> Bool { (rank(first), first) < (rank(second), second) }

    private static func rank(_ name: String) -> Int {
        name == membership ? 1 : name.hasPrefix(containers) || name.hasPrefix(relays) ? 2 : 0
    }

    static func vni(of name: String) -> UInt32? {
        name.hasPrefix(taps) ? UInt32(name.dropFirst(taps.count)) : nil
    }

    static func task(of name: String) -> TaskID? {
        name.hasPrefix(containers) ? TaskID(String(name.dropFirst(containers.count))) : nil
    }

    static func relay(of name: String) -> PortRelay? {
        name.hasPrefix(relays) ? PortRelay(String(name.dropFirst(relays.count))) : nil
    }
}

/// A container whose DNS queries the network process answers.
struct ServedContainer: Hashable, Sendable {
    var task: TaskID
    var networks: [NetworkID]
    /// Nil means the host's resolvers.
    var upstreams: [String]?
    /// Link aliases, visible only to this container.
    var links: [String: String] = [:]
    /// The stack of its service; empty if there is none.
    var stack = ""
    /// Search domains for single-label names.
    var search: [String] = []
}

/// The DNS names of a local network.
struct LocalNames: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        var address: IPv4Address
        var names: [String]
        /// Overrides the IPv6 address derived from `address`.
        var givenIPv6: IPv6Address?
    }

    var network: NetworkID
    var name: String
    var isInternal: Bool
    var isHidden: Bool
    var entries: [Entry]
    /// Set if the network has IPv6.
    var dualSubnet: DualSubnet?

    var table: NameTable {
        let given = entries.compactMap { entry in entry.givenIPv6.map { (entry.address, $0) } }
        return NameTable(
            entries.map { NameTable.Entry(address: $0.address, names: $0.names) }, networkName: name,
            isInternal: isInternal, isHidden: isHidden, dualSubnet: dualSubnet,
            givenIPv6: Dictionary(given) { first, _ in first })
    }
}
