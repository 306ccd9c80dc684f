public import ClusterModel
import LinuxSystem
import NodeExchange
public import OverlayProtocol
public import Primitives

/// The overlay's path from this node to another one.
public struct NetworkPath: Hashable, Sendable {
    public enum State: Hashable, Sendable {
        case direct
        case relayed(hostname: String)
        case silent
        case untested
    }

    /// The sizes of the IP and UDP headers.
    private static let ipv4HeaderBytes = 28
    private static let ipv6HeaderBytes = 48

    public var node: NodeID
    public var hostname: String
    public var endpoint: String
    public var state: State
    public var figures: PathFigures?

    /// The largest IP packet that is known to arrive, less the bytes that relaying adds.
    public var mtu: Int? {
        figures?.datagramBytes.map { $0 + (endpoint.hasPrefix("[") ? Self.ipv6HeaderBytes : Self.ipv4HeaderBytes) }
    }
}

extension OverlayPeer {
    /// The endpoint to name while none answers. Behind NAT that is the public one, where a firewall has to be opened.
    var outerEndpoint: String { fallbackEndpoints.first ?? endpoint }
}

extension NetworkView {
    /// The paths to the peers, sorted by host name. A peer that shares no network with this node never counts as
    /// silent: nothing needs that path.
    func paths(_ readings: [PathReading], unreachableSince: [NodeID: Instant], now: Instant) -> [NetworkPath] {
        var members = Set(endpoints.map(\.node))
        for allocation in networks.compactMap(\.allocation) { members.formUnion(allocation.nodeAddresses.keys) }
        let readings = Dictionary(readings.map { ($0.node, $0) }) { first, _ in first }
        var names: [NodeID: String] = [:]
        for peer in peers where !peer.hostname.isEmpty { names[peer.node] = peer.hostname }
        func name(_ node: NodeID) -> String { names[node] ?? node.description }

        // No firewall is to blame for the silence of a node that a restored cluster has not heard from.
        let expected = peers.filter { !$0.isUnheard || unreachableSince[$0.node] == nil && readings[$0.node] != nil }
        let paths = expected.map { peer in
            var path = NetworkPath(
                node: peer.node, hostname: name(peer.node), endpoint: peer.outerEndpoint, state: .untested)
            if let since = unreachableSince[peer.node] {
                if members.contains(peer.node), now >= since + OverlayHealth.lastingSilence { path.state = .silent }
            } else if let reading = readings[peer.node] {
                path.state = reading.relay.map { .relayed(hostname: name($0)) } ?? .direct
                (path.endpoint, path.figures) = (reading.endpoint, reading.figures)
            }
            return path
        }
        return paths.sorted { ($0.hostname, $0.node) < ($1.hostname, $1.node) }
    }
}

extension NodeNetwork {
    /// The paths after a test of the idle ones. Nil if the managers have named neither networks nor peers, so that no
    /// client waits for a result.
    ///
    /// - Parameter first: the current readings; nil if the network process does not answer.
    func testedPaths(_ first: [PathReading]?) async throws -> [NetworkPath]? {
        let deadline = Clock.now + NetworkLimits.pathTestTimeout
        var readings = first
        while let part, let view = part.view, let process = threads?.process {
            if part.isViewCurrent, view.networks.isEmpty, view.peers.isEmpty { return nil }
            let paths = view.paths(readings ?? [], unreachableSince: part.unreachableSince, now: Clock.now)
            let isOpen = paths.contains { $0.state == .untested && part.unreachableSince[$0.node] == nil }
            guard isOpen, readings != nil, Clock.now < deadline else { return paths }
            process.testIdlePaths()
            try await Clock.sleep(for: NetworkLimits.pathTestInterval)
            // If the process has just failed, the paths are untested, and the next check gives the reason.
            readings = try? await process.counters().paths
        }
        return []
    }
}
