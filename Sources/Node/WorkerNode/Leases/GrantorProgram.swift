import ClusterModel
import ClusterWire
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Takes over the node's port when swarmd closes it, and renews the leases that swarmd has stored as granted.
/// It also carries the calls to grantors behind NAT, as swarmd did.
///
/// It never reports the end of a lease. The next swarmd kills it to get the port, and counts every lease in full from then.
final class GrantorProgram: Sendable {
    private let record: String
    private let file: String
    private let address: (host: String, port: Int)
    private let layout: CgroupLayout
    private let credentials: CredentialStore
    /// The ids of those grantors.
    private let guests: [String]
    private let accepted = AcceptedConnections()
    private let client = LeaseClient()
    /// The leases that the leader has last called granted; nil until it answers.
    private let confirmed = Mutex<[LeaseID]?>(nil)
    private let lastRenewal = Mutex(Clock.now)

    /// - Parameter arguments: the record of ``GrantorProcess``, the file of leases, the listener's address, the
    ///   guests with commas between them, and the managers' addresses.
    init(_ arguments: [String], layout: CgroupLayout, credentials: CredentialStore) throws {
        guard arguments.count >= 4 else { throw Failure(.invalidArgument, "arguments are missing") }
        record = arguments[0]
        file = arguments[1]
        address = try HostPort.split(arguments[2])
        guests = arguments[3].split(separator: ",").map(String.init)
        self.layout = layout
        self.credentials = credentials
        client.managers.withLock { $0 = Array(arguments[4...]) }
    }

    /// Returns when there is nothing to grant or carry, or no source has asked for long.
    func run() async throws {
        try await Clock.sleep(for: LeaseLimits.renewalInterval)
        var isListening = false
        // swarmd can end only the recorded process.
        while GrantorProcess.recorded(in: record)?.pid == getpid(), !granted.isEmpty || !guests.isEmpty {
            if !isListening {
                lastRenewal.withLock { $0 = Clock.now }
                isListening = listen()
            }
            if accepted.isCarrying { lastRenewal.withLock { $0 = Clock.now } }
            if Clock.now > lastRenewal.withLock({ $0 }) + FenceLimits.grantorIdleTimeout { return }
            try await Clock.sleep(for: LeaseLimits.renewalInterval)
        }
    }

    private var granted: [WriterLease] {
        let (node, allowed) = (credentials.current.identity.node, confirmed.withLock { $0 })
        return orders.map(\.lease).filter {
            $0.grantor == node && $0.phase == .granted && allowed?.contains($0.id) != false
        }
    }

    private var orders: [LeaseOrder] { (try? NodeLeases.load(file)) ?? [] }

    /// - Returns: false while swarmd has the port.
    private func listen() -> Bool {
        let listener: Int32
        do { listener = try InternetSocket.listenTCP(address.host, port: UInt16(address.port)).release() } catch {
            return false
        }
        let connections = NodeConnections(credentials: credentials) { [client] in client.managers.withLock { $0 } }
        // These tasks end with the process.
        Task { await LeaseClient.repeating { await self.followLeader(connections) } }
        Task {
            await connections.attend(
                as: credentials.current.identity.node, for: HostPort.join(address.host, address.port),
                orders: { self.orders }, isBehindNAT: { false })
        }
        Task {
            do {
                try await NodeListener.serveRenewals(
                    listener: listener, credentials: credentials, accepted: accepted,
                    carriesCalls: { self.guests.contains("\($0)") }, renew: { self.renew(for: $0) })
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
        // The request also renews this node's own leases, which are to end with its tasks.
        guard orders.contains(where: { $0.lease.grantor == credentials.current.identity.node }) else { return }
        let folder = "/" + record.pathNames.dropLast().joined(separator: "/")
        switch await client.askLeader(FenceState.request(in: folder, layout), connections) {
        case .orders(let orders, _):
            let ids = orders.filter { $0.lease.phase == .granted }.map(\.lease.id)
            confirmed.withLock { $0 = ids }
        case .refused: confirmed.withLock { $0 = [] }
        case .unsupported, .unanswered: break
        }
    }
}
