import ClusterModel
import LinuxSystem
import Primitives

/// The NAT targets for new flows in a namespace, used to find older flows that still go elsewhere. NAT rules see only
/// the first packet of a flow, and a client that keeps its source port, such as syslog, never starts a new one.
struct Redirections: Hashable, Sendable {
    struct Port: Hashable, Sendable {
        var transport: UInt8
        var number: UInt16
        /// Nil means all addresses.
        var address: IPv4Address?
    }

    private(set) var targets: [Port: Set<TrackedFlow.End>] = [:]
    /// Addresses of lost tasks, whose connections only this node can end.
    private(set) var lost: Set<IPv4Address> = []
    /// ``PortTable/liveAddresses``. Set only in the node's namespace.
    private(set) var live: Set<IPv4Address>?
    /// The address that all of our rules forward to, which tells our flows from other programs'. Set only on the host.
    private(set) var receiver: IPv4Address?

    /// The redirections of the host's namespace.
    static func host(_ ports: PortTable) -> Redirections {
        var found = Redirections()
        found.receiver = NetworkLimits.nodeAddress
        for port in ports.ports where port.isLed {
            let key = Port(transport: port.protocol.number, number: port.port, address: port.hostAddress)
            found.targets[key] =
                port.isForeign ? [] : [TrackedFlow.End(address: NetworkLimits.nodeAddress, port: port.innerPort)]
            for address in port.foreignAddresses {
                found.targets[Port(transport: port.protocol.number, number: port.port, address: address)] = []
            }
        }
        return found
    }

    /// The redirections of the node's namespace.
    static func node(_ ports: PortTable) -> Redirections {
        var found = Redirections()
        found.lost = ports.lostAddresses
        found.live = ports.liveAddresses
        for port in ports.ports {
            let key = Port(transport: port.protocol.number, number: port.innerPort)
            found.targets[key] = Set(port.targets.map { TrackedFlow.End(address: $0.address, port: $0.port) })
        }
        return found
    }

    /// Whether flows that began under `former` may be stale: a port has lost a target or got its first one, or a task
    /// has ended or was lost.
    func strand(flowsOf former: Redirections) -> Bool {
        former.targets.contains { port, ends in !ends.isSubset(of: targets[port] ?? []) }
            || targets.contains { port, ends in !ends.isEmpty && former.targets[port]?.isEmpty != false }
            // An address that was left to a program is now forwarded like the others.
            || former.targets.contains { port, ends in ends.isEmpty && targets[port] == nil }
            || strandConnections(of: former)
    }

    /// Whether there may be connections to tasks that have newly ended or been lost.
    func strandConnections(of former: Redirections?) -> Bool {
        if !lost.isSubset(of: former?.lost ?? []) { return true }
        guard let live else { return false }
        return former?.live?.isSubset(of: live) != true
    }

    /// Whether a flow has another target than a new flow would get. `local` holds the namespace's addresses.
    func isStale(_ flow: TrackedFlow, local: Set<IPv4Address>) -> Bool {
        if flow.transport == TrackedFlow.tcp, flow.isAnswered {
            let receiver = flow.receiver.address
            return flow.isRedirected && (lost.contains(receiver) || live?.contains(receiver) == false)
        }
        // Leave an answered flow alone until its task exits. UDP is the exception, because its flows never close.
        guard flow.transport == TrackedFlow.udp || !flow.isAnswered else { return false }
        let wanted = ends(for: flow)
        if flow.isRedirected {
            return (receiver == nil || receiver == flow.receiver.address) && !wanted.contains(flow.receiver)
        }
        // The flow began while the port had no target or belonged to a host process.
        let address = flow.destination.address
        return !wanted.isEmpty && (local.contains(address) || address.value >> 24 == 127)
    }

    private func ends(for flow: TrackedFlow) -> Set<TrackedFlow.End> {
        let (address, number) = (flow.destination.address, flow.destination.port)
        return targets[Port(transport: flow.transport, number: number, address: address)]
            ?? targets[Port(transport: flow.transport, number: number)] ?? []
    }
}

extension PortProtocol {
    /// The protocol number in the IP header.
    fileprivate var number: UInt8 {
        switch self {
        case .tcp: 6
        case .udp: TrackedFlow.udp
        case .sctp: 132
        }
    }
}
