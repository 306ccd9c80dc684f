import ClusterModel
import OverlayProtocol
import Primitives

/// Two nodes with one container each, and a third that may relay. The keys are fixed, so this is not for real use.
enum Example {
    static let vni: UInt32 = 4_097
    static let port: UInt16 = 4_789
    static let hosts = [IPv4Address(10, 77, 0, 2), IPv4Address(10, 77, 0, 3)]
    private static let nodes = [NodeID(value: 1), NodeID(value: 2), NodeID(value: 3)]
    static let relay = 2

    private static func keys(of node: Int) throws(Failure) -> KeyPair {
        guard let keys = KeyPair(secretBytes: [UInt8](repeating: UInt8(1 + node), count: 32)) else {
            throw Failure(.unavailable, "libsodium does not work")
        }
        return keys
    }

    static func identity(of node: Int, allowsAES: Bool = true) throws(Failure) -> OverlayInstance.Identity {
        OverlayInstance.Identity(
            cluster: ClusterID(value: 1), node: nodes[node], keys: try keys(of: node), allowsHardwareAES: allowsAES)
    }

    static func entry(of node: Int, at address: IPv4Address) throws(Failure) -> PeerEntry {
        var entry = PeerEntry(
            node: nodes[node], publicKey: try keys(of: node).publicKey, endpoint: UnderlayEndpoint(address, port: port))
        entry.isRelay = node == relay
        return entry
    }

    /// - Parameter peer: the other node's address.
    static func tables(for node: Int, peer: IPv4Address) throws(Failure) -> OverlayTables {
        OverlayTables(
            peers: [try entry(of: 1 - node, at: peer)],
            networks: [
                OverlayNetwork(
                    vni: vni, gateway: IPv4Address(10, 77, 0, 1),
                    gatewayMAC: MACAddress(value: 0x0242_ff00_0000 + UInt64(node)))
            ],
            endpoints: (0..<2).map {
                OverlayEndpoint(vni: vni, mac: MACAddress(container: hosts[$0]), address: hosts[$0], node: nodes[$0])
            })
    }
}
