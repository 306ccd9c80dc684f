import ClusterWire
import Primitives

/// A node's listen, advertise and data path addresses.
struct NodeAddresses: Sendable {
    /// `HOST:PORT` each.
    var listen: String
    var advertise: String
    /// A local address, without a port.
    var dataPath: String
    /// The interface with the advertised address; empty for a host name or a NAT address.
    var interface: String

    /// Fills in defaults: the port, and the address that leads to the managers or is the machine's only one.
    ///
    /// - Parameters:
    ///   - listen: `ADDRESS[:PORT]`, or empty: all addresses.
    ///   - advertise: `ADDRESS|NAME|INTERFACE[:PORT]`, or empty.
    ///   - dataPath: `ADDRESS|INTERFACE`, or empty.
    ///   - former: the node's previous addresses, if any. The previous data path address is kept if it differed from
    ///     the advertised one, or if the new advertised address is not local.
    ///   - towardManagers: the local address of the route to the managers, for a machine that joins.
    ///   - interfaces: the addresses of this machine.
    /// - Throws: ``Failure`` `invalidArgument`, listing the candidate addresses if there are several.
    init(
        listen: String, advertise: String, dataPath: String, former: NodeMembership? = nil,
        towardManagers: IPAddress? = nil, interfaces: [Interfaces.Address]
    ) throws(Failure) {
        var listened = try NodeAddresses.read(
            listen.isEmpty ? "0.0.0.0" : listen, port: HostPort.usualPort, interfaces, "listen address")
        var (host, port) = listened
        if !advertise.isEmpty {
            (host, port) = try NodeAddresses.read(advertise, port: listened.port, interfaces, "advertise address")
        } else if ["0.0.0.0", "::"].contains(host) {
            // A route over the loopback interface, as to a tunnel's end, does not tell where others reach this machine.
            let routed = interfaces.filter { $0.address == towardManagers && $0.isShared }.prefix(1)
            host = try NodeAddresses.onlyOne(of: routed.isEmpty ? interfaces : Array(routed))
        }
        // Default to `::` only for an IPv6 address, because a machine without IPv6 could not listen there.
        if listen.isEmpty, IPv6Address(host) != nil { listened.host = "::" }
        self.listen = HostPort.join(listened.host, listened.port)
        self.advertise = HostPort.join(host, port)
        let own = interfaces.first { $0.address.description == host }
        interface = own?.name ?? ""
        let kept = former.map { [$0.dataPathAddress] } ?? []
        let follows = former.map { $0.dataPathAddress == $0.host } ?? true
        let outward = NodeAddresses.outward(of: interfaces, advertised: host, towardManagers)
        self.dataPath = try NodeAddresses.dataPath(
            dataPath, else: (follows ? [host] + kept : kept + [host]) + [listened.host] + outward, interfaces,
            advertised: host)
    }

    /// The local addresses that NAT may translate to the advertised one, the likeliest first.
    private static func outward(of interfaces: [Interfaces.Address], advertised: String, _ towardManagers: IPAddress?)
        -> [String]
    {
        func isIPv6(_ text: String) -> Bool { IPv6Address(text) != nil }
        let usable = interfaces.filter { $0.isShared && !$0.isInner && isIPv6("\($0.address)") == isIPv6(advertised) }
        let routed = usable.filter { $0.address == towardManagers } + usable.filter(\.isDefault)
        return (usable.count == 1 ? usable : routed).map(\.address.description)
    }

    private static func dataPath(
        _ told: String, else candidates: [String], _ interfaces: [Interfaces.Address], advertised: String
    ) throws(Failure) -> String {
        func own(_ text: String) -> String? {
            let address = IPAddress(text)
            return interfaces.first { $0.name == text || $0.address == address }?.address.description
        }
        let list = interfaces.map { "\($0.address) on \($0.name)" }.joined(separator: ", ")
        guard told.isEmpty else {
            if let address = own(told) { return address }
            throw Failure(.invalidArgument, "data path address: this machine has no \"\(told)\" (it has \(list))")
        }
        if let address = candidates.lazy.compactMap(own).first { return address }
        throw Failure(
            .invalidArgument,
            "advertise address: this machine has no \"\(advertised)\" (it has \(list)); if others reach it there, choose the "
                + "address for traffic between containers with --data-path-addr")
    }

    private static func onlyOne(of interfaces: [Interfaces.Address]) throws(Failure) -> String {
        let outer = interfaces.filter { $0.isShared && !$0.isInner }
        let shared = outer.isEmpty ? interfaces.filter(\.isShared) : outer
        // Prefer IPv4: a machine usually has one IPv4 address but many IPv6 addresses.
        let ipv4 = shared.filter { if case .v4 = $0.address { true } else { false } }
        let candidates = ipv4.isEmpty ? shared : ipv4
        guard let first = candidates.first else {
            throw Failure(.failedPrecondition, "this machine has no IP address: specify one with --advertise-addr")
        }
        guard candidates.count == 1 else {
            let list = candidates.map { "\($0.address) on \($0.name)" }.joined(separator: ", ")
            throw Failure(
                .invalidArgument,
                "could not choose an IP address to advertise since this system has multiple addresses (\(list)) - "
                    + "specify one with --advertise-addr")
        }
        return first.address.description
    }

    /// Parses an address given by the user.
    ///
    /// - Parameters:
    ///   - port: the default port.
    ///   - what: the kind of address, for error messages.
    private static func read(
        _ text: String, port: Int, _ interfaces: [Interfaces.Address], _ what: String
    ) throws(Failure) -> (host: String, port: Int) {
        let host: String
        var port = port
        do {
            let read = try HostPort.read(text)
            host = read.host
            port = read.port ?? port
        } catch { throw Failure(error.code, "\(what): \(error.message)") }
        guard port > 0, isHost(host) else {
            throw Failure(.invalidArgument, "\(what): \"\(text)\" is not an address of the form HOST[:PORT]")
        }
        return (interfaces.first { $0.name == host }?.address.description ?? host, port)
    }

    /// Whether the text is an IP address or a host name. Text without letters must be a valid address.
    private static func isHost(_ text: String) -> Bool {
        if IPAddress(text) != nil { return true }
        let allowed = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
        return allowed && text.contains(where: \.isLetter)
    }
}
