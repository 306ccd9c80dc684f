import ClusterModel
import ClusterWire
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Takes over the node's port when swarmd closes it, and renews the leases that swarmd has stored as granted.
///
/// It never reports the end of a lease. The next swarmd kills it to get the port, and counts every lease in full from then.
final class GrantorProgram: Sendable {
    private let record: String
    private let file: String
    private let address: (host: String, port: Int)
    private let credentials: CredentialStore
    private let client = LeaseClient()
    /// The leases that the leader has last called granted; nil until it answers.
    private let confirmed = Mutex<[LeaseID]?>(nil)
    private let lastRenewal = Mutex(Clock.now)

    /// - Parameter arguments: the record of ``GrantorProcess``, the file of leases, the listener's address, and those of
    ///   the managers.
    init(_ arguments: [String], credentials: CredentialStore) throws {
        guard arguments.count >= 3 else { throw Failure(.invalidArgument, "arguments are missing") }
        record = arguments[0]
        file = arguments[1]
        address = try HostPort.split(arguments[2])
        self.credentials = credentials
        client.managers.withLock { $0 = Array(arguments[3...]) }
    }

    /// Returns when there is nothing to grant, or no source has asked for long.
    func run() async throws {
        try await Task.sleep(for: LeaseLimits.renewalInterval)
        var isListening = false
        // swarmd can end only the recorded process.
        while GrantorProcess.recorded(in: record)?.pid == getpid(), !granted.isEmpty {
            if !isListening {
                lastRenewal.withLock { $0 = Clock.now }
                isListening = listen()
            }
            if Clock.now > lastRenewal.withLock({ $0 }) + FenceLimits.grantorIdleTimeout { return }
            try await Task.sleep(for: LeaseLimits.renewalInterval)
        }
    }

    private var granted: [WriterLease] {
        let (node, allowed) = (credentials.current.identity.node, confirmed.withLock { $0 })
        return ((try? NodeLeases.load(file)) ?? []).map(\.lease).filter {
            $0.grantor == node && $0.phase == .granted && allowed?.contains($0.id) != false
        }
    }

    private var isBehindNAT: Bool {
        let node = credentials.current.identity.node
        return ((try? NodeLeases.load(file)) ?? []).compactMap(\.grantor).contains { $0.node == node && $0.isBehindNAT }
    }

    /// - Returns: false while swarmd has the port.
    private func listen() -> Bool {
        let listener: Int32
        do { listener = try InternetSocket.listenTCP(address.host, port: UInt16(address.port)).release() } catch {
            return false
        }
        let connections = NodeConnections(credentials: credentials) { [client] in client.managers.withLock { $0 } }
        // These tasks end with the process.
        Task { await LeaseClient.repeating { await self.followLeader(connections) } }
        Task { await connections.attendManagers(for: HostPort.join(address.host, address.port)) { self.isBehindNAT } }
        Task {
            do {
                try await NodeListener.serveRenewals(listener: listener, credentials: credentials) {
                    self.renew(for: $0)
                }
            } catch { exit(1) }
        }
        return true
    }

    private func renew(for caller: NodeID) -> [LeaseID] {
        let ids = granted.filter { $0.node == caller }.map(\.id)
        if !ids.isEmpty { lastRenewal.withLock { $0 = Clock.now } }
        return ids
    }

    private func followLeader(_ connections: NodeConnections) async {
        switch await client.askLeader(LeaseRequest(), connections) {
        case .orders(let orders, _):
            let ids = orders.filter { $0.lease.phase == .granted }.map(\.lease.id)
            confirmed.withLock { $0 = ids }
        case .refused: confirmed.withLock { $0 = [] }
        case .unsupported, .unanswered: break
        }
    }
}
