import ClusterModel
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives

extension ClusterNetwork {
    /// Whether a monitored peer answers through the overlay now. True if there is none to ask, because the node could
    /// not report the condition `overlay` either.
    public func makesRoundTrip() async -> Bool { await machine.makesRoundTrip() }
}

extension NodeNetwork {
    fileprivate func makesRoundTrip() async -> Bool {
        guard let threads, let view = part?.view, let node = part?.membership.node else { return false }
        guard let ingress = view.networks.first(where: \.spec.isIngress)?.allocation else { return true }
        let peers = IngressAddresses(vni: ingress.vni, ingress.nodeAddresses)
            .monitoredPeers(of: node, among: view.peers.map(\.node))
        if peers.isEmpty { return true }
        let addresses = ingress.nodeAddresses.filter { peers.contains($0.key) }
        let calls: OverlayCalls
        do { calls = try await threads.call(addresses) } catch {
            threads.process.tell("updates wait for this node, which cannot test its overlay: \(error)")
            return false
        }
        let end = Clock.now + NetworkLimits.roundTripTimeout
        while !calls.takeRefusal() {
            guard Clock.now < end, (try? await Clock.sleep(for: NetworkLimits.roundTripPoll)) != nil else {
                return false
            }
        }
        return true
    }
}
