public import Primitives

/// The addresses at which other nodes call a node.
public struct NodeContact: Hashable, Sendable {
    public var node: NodeID
    /// `HOST:PORT` of the node's listener, as the managers see it. Nodes behind one router share it.
    public var address: String
    /// `HOST:PORT` behind NAT, or empty. Nodes behind different routers may share it.
    public var privateAddress: String

    public init(node: NodeID, address: String, privateAddress: String = "") {
        self.node = node
        self.address = address
        self.privateAddress = privateAddress
    }

    public var isBehindNAT: Bool { !privateAddress.isEmpty }
}

extension Node {

    /// Nil until a worker has registered. Managers must be reachable at their advertised address.
    public var contact: NodeContact? {
        let hidden = manager == nil ? description?.privateAddress(seenAt: status.address) : nil
        return agentAddress.map { NodeContact(node: id, address: $0, privateAddress: hidden ?? "") }
    }

    /// Whether the managers test the node's advertised address before it becomes one of them. With NAT at either end,
    /// its session with the leader does not show that they can call it.
    public func needsAddressTest(by managers: [Node]) -> Bool {
        ([self] + managers).contains { $0.overlayEndpoints.count > 1 }
    }

    /// The places where overlay datagrams may reach the node, each `ADDRESS:PORT`: the one that it binds, a manager's
    /// advertised address, and the one that the leader observes. The latter two count only if NAT may lead them to the first.
    public var overlayEndpoints: [String] {
        guard let text = description?.overlayEndpoint, !text.isEmpty else { return [] }
        guard let bound = NumericEndpoint(text) else { return [text] }
        var hosts = [bound.host]
        for case let host? in [manager.flatMap { NumericEndpoint($0.address)?.host }, IPAddress(status.address)]
        where bound.mayBeTranslated(to: host) && !hosts.contains(host) && description?.hasOther(host) == false {
            hosts.append(host)
        }
        return [text] + hosts.dropFirst().map { NumericEndpoint(host: $0, port: bound.port).text }
    }
}

extension NodeDescription {
    /// `HOST:PORT` of the node's listener at its own address; nil unless its connections arrive from a foreign one.
    public func privateAddress(seenAt observed: String) -> String? {
        guard let bound = NumericEndpoint(overlayEndpoint), let host = IPAddress(observed),
            bound.mayBeTranslated(to: host), !hasOther(host)
        else { return nil }
        return NumericEndpoint(host: bound.host, port: agentPort ?? Node.usualPort).text
    }

    fileprivate func hasOther(_ host: IPAddress) -> Bool { otherAddresses.contains { IPAddress($0) == host } }
}

private struct NumericEndpoint {
    var host: IPAddress
    var port: UInt16

    var text: String { if case .v6 = host { "[\(host)]:\(port)" } else { "\(host):\(port)" } }

    /// NAT keeps the IP version. A loopback address belongs to a local proxy, and leads no other node anywhere.
    func mayBeTranslated(to other: IPAddress) -> Bool {
        switch (host, other) {
        case (.v4(let own), .v4(let other)): own != other && other.value >> 24 != 127
        case (.v6(let own), .v6(let other)): own != other && other != IPv6Address(high: 0, low: 1)
        default: false
        }
    }
}

extension NumericEndpoint {
    init?(_ text: String) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]),
            let host = IPAddress(String(text[..<colon].filter { $0 != "[" && $0 != "]" }))
        else { return nil }
        self.init(host: host, port: port)
    }
}
