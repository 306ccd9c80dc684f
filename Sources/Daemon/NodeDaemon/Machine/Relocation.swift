import ClusterWire
import Glibc
import LinuxSystem
import Logging
import Primitives

/// Updates a node's addresses after its machine's address has changed.
///
/// An advertised address that belonged to a local interface is replaced once no interface has it. A host name or NAT
/// address never belonged to one, and is kept. A replaced address is taken again when it returns, as that of a VPN does
/// late in a boot.
struct Relocation {
    /// The most earlier addresses that a node remembers.
    fileprivate static let rememberedAddresses = 8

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
        if settled.dataPathAddress != membership.dataPathAddress, settled.dataPathAddress != settled.host {
            log.notice(
                "this node's data path address is \(settled.dataPathAddress) now, it was \(membership.dataPathAddress)")
        }
        if settled.text != membership.text { try folder.write(settled.text, to: "identity/node.conf") }
        return settled
    }

    /// - Returns: the updated membership, and a warning if other nodes may not reach this node at its address.
    func look(at membership: NodeMembership) -> (settled: NodeMembership, complaint: String?) {
        var settled = membership
        var complaint: String?
        if let told {
            settled.replacedHosts = []
            do { complaint = obey(try read(told), &settled) } catch {
                complaint = "--advertise-addr: \(error). This node stays at \(membership.host)"
            }
        } else if !membership.interface.isEmpty {
            let next = successor(of: membership.host, on: membership.interface)
            if let host = follow(membership.host, to: next, &settled.replacedHosts) {
                settled.move(to: host, port: nil, rebinds: true)
            } else {
                complaint =
                    "no interface of this machine has the advertised address \(membership.host) any more: say with "
                    + "--advertise-addr where other nodes reach it"
            }
        }
        followDataPath(&settled)
        return (notingInterfaces(of: settled), complaint)
    }

    /// Records which interfaces have the node's addresses, so that a later change can be followed.
    func notingInterfaces(of membership: NodeMembership) -> NodeMembership {
        var noted = membership
        noted.interface = interface(of: noted.host) ?? noted.interface
        noted.dataPathInterface =
            noted.dataPathAddress == noted.host ? "" : interface(of: noted.dataPathAddress) ?? noted.dataPathInterface
        return noted
    }

    /// The node's own addresses that no socket can bind. An IPv6 address is listed before it can be bound.
    static func absentAddresses(of membership: NodeMembership) -> [String] {
        let own =
            [membership.listenHost, membership.dataPathAddress]
            + (membership.interface.isEmpty ? [] : [membership.host])
        return Set(own).subtracting(["0.0.0.0", "::"]).sorted().filter(isAbsent)
    }

    static func isAbsent(_ address: String) -> Bool {
        do throws(Errno) { _ = try InternetSocket.bindUDP(address, port: 0) } catch {
            return error.rawValue == EADDRNOTAVAIL
        }
        return false
    }

    private func interface(of host: String) -> String? { interfaces.first { $0.address.description == host }?.name }

    /// - Returns: a warning if the node stays at its address.
    private func obey(_ told: (host: String, port: Int?), _ membership: inout NodeMembership) -> String? {
        let named = interfaces.filter { $0.name == told.host }
        // A link-local address appears before the one that DHCP assigns.
        let usable = named.first { $0.isShared || $0.name == "lo" || $0.address.description == membership.host }
        let exists = if_nametoindex(told.host) != 0 || !named.isEmpty
        if usable == nil, exists || told.host == membership.interface {
            return
                "the interface \(told.host) of --advertise-addr has no address yet: this node stays at \(membership.host)"
        }
        let host = usable?.address.description ?? told.host
        if host != membership.host { membership.interface = interface(of: host) ?? "" }
        let mayBeLate = IPAddress(host) != nil && interface(of: membership.host) == nil
        membership.move(to: host, port: told.port, rebinds: interface(of: host) != nil || mayBeLate)
        return nil
    }

    /// Follows a data path address that does not move with the advertised one, such as the private one behind NAT.
    private func followDataPath(_ membership: inout NodeMembership) {
        let old = membership.dataPathAddress
        guard old != membership.host || membership.interface.isEmpty || !membership.replacedDataPaths.isEmpty else {
            return
        }
        let isToldOwn = told != nil && interface(of: membership.host) != nil
        let next = successor(of: old, on: membership.dataPathInterface) ?? (isToldOwn ? membership.host : nil)
        guard let new = follow(old, to: next, &membership.replacedDataPaths) else { return }
        membership.dataPathAddress = new
        if interface(of: old) == nil || old != membership.host { membership.moveListener(from: old, to: new) }
    }

    /// The address to use: a replaced one that has returned, or else the present one, or else its successor.
    private func follow(_ address: String, to successor: String?, _ replaced: inout [String]) -> String? {
        let outer = interfaces.filter { !$0.isInner }.map(\.address.description)
        if let index = replaced.firstIndex(where: { outer.contains($0) }) {
            defer { replaced.removeSubrange(index...) }
            return replaced[index]
        }
        if interface(of: address) != nil { return address }
        if successor != nil { replaced = Array((replaced + [address]).suffix(Relocation.rememberedAddresses)) }
        return successor
    }

    private func read(_ text: String) throws -> (host: String, port: Int?) {
        // An interface's label, such as `eth0:a`, may contain a colon.
        interfaces.contains { $0.name == text } ? (text, nil) : try HostPort.read(text)
    }

    /// The replacement address: the first one of the same interface or, if that interface no longer exists, the
    /// machine's only address. Nil while the interface exists without an address. Other nodes rely on the address
    /// family, so it never changes.
    private func successor(of address: String, on name: String) -> String? {
        let isIPv6 = IPv6Address(address) != nil
        let usable = interfaces.filter { entry in
            let isSameKind = if case .v6 = entry.address { isIPv6 } else { !isIPv6 }
            return isSameKind && entry.isShared
        }
        if let same = usable.first(where: { $0.name == name }) { return same.address.description }
        let outer = usable.filter { !$0.isInner }
        return if_nametoindex(name) == 0 && outer.count == 1 ? outer[0].address.description : nil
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
        if rebinds { moveListener(from: oldHost, to: newHost) }
        if raftID != 0, advertiseAddress != old {
            let earlier = (movedFrom + [old]).filter { $0 != advertiseAddress }
            movedFrom = Array(earlier.suffix(Relocation.rememberedAddresses))
        }
        managers = managers.map { $0 == old ? advertiseAddress : $0 }
    }

    fileprivate mutating func moveListener(from old: String, to new: String) {
        guard let listened = try? HostPort.split(listenAddress), listened.host == old else { return }
        listenAddress = HostPort.join(new, listened.port)
    }
}
