import ClusterWire
import Glibc
import Logging
import Primitives

/// Updates a node's addresses after its machine's address has changed.
///
/// An advertised address that belonged to a local interface is replaced once no interface has it. A host name or NAT
/// address never belonged to one, and is kept.
struct Relocation {
    /// The value of `swarmd --advertise-addr`: ADDRESS|INTERFACE[:PORT].
    var told: String?
    var interfaces: [Interfaces.Address]

    /// Updates the membership and persists it.
    ///
    /// - Throws: ``Failure`` if it cannot be written.
    func settle(_ membership: NodeMembership, in folder: StateFolder, log: Logger) throws -> NodeMembership {
        let (settled, complaint) = look(at: membership)
        if let complaint { log.warning("\(complaint)") }
        if settled.advertiseAddress != membership.advertiseAddress {
            log.notice("this node's address is \(settled.advertiseAddress) now, it was \(membership.advertiseAddress)")
        }
        if settled.text != membership.text { try folder.write(settled.text, to: "identity/node.conf") }
        return settled
    }

    /// - Returns: the updated membership, and a warning if other nodes may not reach this node at its address.
    func look(at membership: NodeMembership) -> (settled: NodeMembership, complaint: String?) {
        var settled = membership
        var complaint: String?
        let told: (host: String, port: Int?)?
        do {
            told = try self.told.map(read)
        } catch {
            return (membership, "--advertise-addr: \(error). This node stays at \(membership.host)")
        }
        if let told, if_nametoindex(told.host) != 0, !interfaces.contains(where: { $0.name == told.host }) {
            complaint =
                "the interface \(told.host) of --advertise-addr has no address yet: this node stays at \(membership.host)"
        } else if let told {
            let host = interfaces.first { $0.name == told.host }?.address.description ?? told.host
            let own = interfaces.map(\.address.description)
            settled.move(to: host, port: told.port, rebinds: own.contains(host) || !own.contains(membership.host))
            settled.interface = interfaces.first { $0.address.description == host }?.name ?? ""
        } else if let own = interfaces.first(where: { $0.address.description == membership.host }) {
            settled.interface = own.name
        } else if !membership.interface.isEmpty {
            if let host = successor(of: membership) {
                settled.move(to: host, port: nil, rebinds: true)
            } else {
                complaint =
                    "no interface of this machine has the advertised address \(membership.host) any more: say with "
                    + "--advertise-addr where other nodes reach it"
            }
        }
        return (settled, complaint)
    }

    private func read(_ text: String) throws -> (host: String, port: Int?) {
        // An interface's label, such as `eth0:a`, may contain a colon.
        interfaces.contains { $0.name == text } ? (text, nil) : try HostPort.read(text)
    }

    /// The replacement address: the first one of the same interface or, if that interface no longer exists, the
    /// machine's only address. Nil while the interface exists without an address. Other nodes rely on the address
    /// family, so it never changes.
    private func successor(of membership: NodeMembership) -> String? {
        let isIPv6 = IPv6Address(membership.host) != nil
        let usable = interfaces.filter { entry in
            let isSameKind = if case .v6 = entry.address { isIPv6 } else { !isIPv6 }
            return isSameKind && entry.isShared
        }
        if let same = usable.first(where: { $0.name == membership.interface }) { return same.address.description }
        let outer = usable.filter { !$0.isInner }
        return if_nametoindex(membership.interface) == 0 && outer.count == 1 ? outer[0].address.description : nil
    }
}

extension NodeMembership {
    /// Replaces every occurrence of the old address with the new one.
    ///
    /// - Parameter rebinds: false for an address behind NAT, which no socket can bind.
    fileprivate mutating func move(to newHost: String, port newPort: Int?, rebinds: Bool) {
        let (oldHost, old) = (host, advertiseAddress)
        advertiseAddress = HostPort.join(newHost, newPort ?? (try? HostPort.split(old))?.port ?? HostPort.usualPort)
        if rebinds, dataPathAddress == oldHost { dataPathAddress = newHost }
        if rebinds, let listened = try? HostPort.split(listenAddress), listened.host == oldHost {
            listenAddress = HostPort.join(newHost, listened.port)
        }
        managers = managers.map { $0 == old ? advertiseAddress : $0 }
    }
}
