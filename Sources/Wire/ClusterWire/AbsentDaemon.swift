import ClusterMessages
public import ClusterModel
import GRPCCore
import GRPCNIOTransportHTTP2Posix
public import Primitives

extension NodeListener {
    /// Serves only renewals of leases at a node's port, and the ``Switchboard`` for their grantors, until cancelled.
    public static func serveRenewals(
        listener: Int32, credentials: CredentialStore, accepted: AcceptedConnections,
        carriesCalls: @escaping @Sendable (NodeID) -> Bool, renew: @escaping @Sendable (NodeID) -> [LeaseID]
    ) async throws {
        try SegmentSize.limit(onListener: listener)
        let service = AbsentDaemon(renew: renew)
        // Tunnels fail as they do at a socket without a listener.
        let server = try server(
            listener: listener, credentials: credentials, acceptsJoiners: { false }, standing: { .member($0.role) },
            onRefusal: { _ in }, services: [service], links: service,
            tunnels: TunnelService(socketPath: "/dev/null") { _ in }, carriesCalls: carriesCalls, connections: accepted)
        try await serve(server, accepted)
    }
}

/// Answers all other calls with `unavailable`. Callers would take `unimplemented` for an older version.
private struct AbsentDaemon: RegistrableRPCService, LinkService {
    private static let absence = "swarmd is not running there, or is locked"

    let renew: @Sendable (NodeID) -> [LeaseID]

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.answer(NodeCalls.renewLeases) { _, caller in ListMessage(renew(try caller.member())) }
        let served = [NodeCalls.renewLeases.descriptor, NodeCalls.attend.descriptor, NodeCalls.reach.descriptor]
            .map(\.fullyQualifiedMethod)
        for name in AuthorizationTable.callers.keys where !served.contains(name) {
            let parts = name.split(separator: "/").map(String.init)
            guard parts.count == 2 else { continue }
            router.registerHandler(
                forMethod: MethodDescriptor(fullyQualifiedService: parts[0], method: parts[1]),
                deserializer: MessageBytes<EmptyMessage>(), serializer: MessageBytes<EmptyMessage>()
            ) { _, _ in throw RPCError(code: .unavailable, message: Self.absence) }
        }
    }

    func open(_ hello: LinkHello, from peer: PeerIdentity, _ bell: LinkBell) throws -> LinkUse {
        throw Failure(.unavailable, Self.absence)
    }
}
