import ClusterWire
import LinuxSystem
import Logging
import Primitives

/// Handles an address change while the daemon runs, such as a new DHCP lease or another network.
extension Daemon {
    /// Polling interval for the machine's addresses. A node is marked down only after three missed heartbeats.
    private static let addressPollInterval = Duration.seconds(1)

    /// Runs until cancelled.
    func followAddress() async {
        var seen: String?
        var lastComplaint: String?
        while !Task.isCancelled {
            try? await Task.sleep(for: Daemon.addressPollInterval)
            guard let membership = knownMembership else { continue }
            let interfaces = Interfaces.all()
            let isThere = interfaces.contains { $0.address.description == membership.host }
            let (settled, complaint) =
                isThere
                ? (membership, nil)
                : Relocation(told: settings.advertiseAddress, interfaces: interfaces).look(at: membership)
            if let complaint, complaint != lastComplaint { log.warning("\(complaint)") }
            lastComplaint = complaint
            let address = settled.advertiseAddress == membership.advertiseAddress ? nil : settled.advertiseAddress
            // Addresses change one at a time, so act only on an address seen in two consecutive polls.
            if let address, address == seen {
                do { try await move() } catch { log.warning("this node is not at \(address) yet: \(error)") }
            }
            seen = address
        }
    }

    private var knownMembership: NodeMembership? {
        switch state {
        case .outside: nil
        case .locked(_, let agent), .member(_, let agent, _): agent.record.value
        }
    }

    /// Restarts the node at its new address. Containers keep running; the old connections are broken anyway.
    private func move() async throws {
        try await changing { daemon in
            daemon.isMoving = true
            defer { daemon.isMoving = false }
            let former = daemon.state
            try await daemon.stopWriting()
            do {
                switch former {
                case .outside: return
                // Reuse the keys in memory, so that an unlocked manager need not be unlocked again.
                case .member(let runtime, _, _):
                    try await daemon.start(
                        try daemon.relocated(runtime.membership), runtime.credentials.current, runtime.keys)
                case .locked: try await daemon.resume()
                }
            } catch {
                daemon.failed(error)
                throw error
            }
        }
    }
}
