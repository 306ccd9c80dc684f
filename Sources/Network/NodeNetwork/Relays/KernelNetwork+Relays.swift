import ClusterModel
import LinuxSystem
import Primitives

extension NodeNetwork {
    /// Whether the host has an IPv6 address. The loopback address counts, so this is true unless IPv6 is disabled.
    public static var hasIPv6: Bool { (try? File.readText("/proc/self/net/if_inet6"))?.isEmpty == false }
}

extension NetworkProcess {
    /// The server sockets of host programs in the calling thread's network namespace, without the relays' own sockets.
    func programSockets(_ kind: PortProtocol) throws(Errno) -> [BoundSocket] {
        let sockets = relays.flatMap { descriptors(of: DutyName.relay($0)) }
        let own = Set(sockets.compactMap { try? FileIdentity($0.descriptor).inode })
        return try BoundSocket.all(kind).filter { !own.contains($0.inode) }
    }

    /// The current relays, with their inner ports in the node's namespace.
    var ledRelays: [PortRelay: UInt16] {
        known.duties.reduce(into: [:]) { found, duty in
            guard DutyName.relay(of: duty.key) != nil,
                case .relay(let relay, let port)? = try? NetworkDuty(name: duty.key, bytes: duty.value.bytes)
            else { return }
            found[relay] = port
        }
    }
}

extension KernelNetwork {
    /// Has the network process relay published ports at the host's IPv6 addresses. Runs on the network thread, in the
    /// host's namespace.
    ///
    /// - Returns: whether any existing relay was removed or got a new target.
    func relay(_ ports: PortTable) -> Bool {
        var wanted = ports.relays
        if !NodeNetwork.hasIPv6 { wanted = wanted.filter { $0.key.address.value != 0 } }
        let former = process.ledRelays.filter { wanted[$0.key] != $0.value }
        for relay in former.keys where wanted[relay] == nil { process.drop(DutyName.relay(relay)) }
        var closed: [String] = []
        for (relay, port) in wanted {
            let kept = process.descriptors(of: DutyName.relay(relay))
            do throws(Errno) {
                let sockets = kept.isEmpty ? [SharedDescriptor(try relay.open())] : kept
                process.take(.relay(relay, port: port), sockets)
            } catch {
                // The next repair retries it.
                closed.append("port \(relay.title) of this node does not lead to its container: \(error)")
            }
        }
        closedRelays = closed.sorted()
        return !former.isEmpty
    }
}
