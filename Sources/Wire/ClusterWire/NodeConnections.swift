public import ClusterModel
public import GRPCCore
public import GRPCNIOTransportHTTP2Posix
internal import NIOCore
public import Primitives
internal import Synchronization

/// A pool of gRPC clients for other nodes, one per peer and window, shared by all callers and kept until ``close()``.
public final class NodeConnections: Sendable {
    public typealias Client = GRPCClient<HTTP2ClientTransport.Posix>

    /// An address and the peer that is expected there.
    struct End: Hashable {
        let address: String
        /// nil: any manager.
        let node: NodeID?
        /// Empty unless the peer is behind NAT.
        var privateAddress = ""
        var windowBytes = WireLimits.windowBytes
        var isForSession = false
        var isTemporary = false
        /// This node's own listener, if the connection goes only through its ``Switchboard``.
        var switchboard: NodeContact?
    }

    private struct Connection {
        let client: Client
        let running: Task<Void, Never>
    }

    let credentials: CredentialStore
    let links = LinkCalls()
    private let connections = Mutex<[End: Connection]>([:])
    private let verdicts = PeerVerdicts()
    /// Only the verdicts on managers. A call to a former node at a manager's address fails, and says nothing about that
    /// manager.
    private let managerVerdicts = PeerVerdicts()
    let managers: @Sendable () -> [String]
    private let own: NodeContact?
    /// Until when tunnels to a node try the managers first.
    let detours = Mutex<[NodeContact: NIODeadline]>([:])

    /// - Parameters:
    ///   - own: this node, if it advertises an address that it does not have. Many routers do not send a machine's
    ///     connections to its public address back to it.
    ///   - managers: `HOST:PORT` of the current managers, which carry connections to nodes behind NAT.
    public init(
        credentials: CredentialStore, own: NodeContact? = nil, managers: @escaping @Sendable () -> [String] = { [] }
    ) {
        self.own = own
        self.managers = managers
        self.credentials = credentials
    }

    /// The client for a manager's `HOST:PORT`. It connects and reconnects automatically.
    public func client(to address: String) throws -> Client { try client(to: End(address: address, node: nil)) }

    /// The client for the agent's session with a manager. It has a connection of its own, so that it can be closed
    /// without breaking other calls.
    public func sessionClient(to address: String) throws -> Client {
        try client(to: End(address: address, node: nil, isForSession: true))
    }

    /// Closes session clients. Otherwise every node would keep pinging each follower, and calling each dead manager.
    public func dropSessionClients(where isDropped: (_ address: String) -> Bool) {
        end { $0.isForSession && isDropped($0.address) }
    }

    /// The client for a node, which may be a worker.
    public func client(to contact: NodeContact) throws -> Client { try client(to: End(contact)) }

    /// Runs `body` with a client that is closed afterwards, for a node that may be gone for good.
    public func withClient(to contact: NodeContact, _ body: @Sendable (Client) async throws -> Void) async throws {
        var temporary = End(contact)
        temporary.isTemporary = true
        defer { end { $0 == temporary } }
        try await body(try client(to: temporary))
    }

    /// The client for a node behind NAT that attends this one. Its connection depends on no manager.
    ///
    /// - Parameter listener: the `HOST:PORT` on which this node listens.
    public func client(to contact: NodeContact, attending listener: String) throws -> Client {
        var end = End(contact)
        end.switchboard = NodeContact(
            node: credentials.current.identity.node,
            address: HostPort.replacingWildcard(in: listener, with: "127.0.0.1"))
        return try client(to: end)
    }

    /// The client for a node's logs. It has a connection of its own with a small window, because the reader of a log
    /// may stall for as long as the user likes.
    public func logClient(to contact: NodeContact) throws -> Client {
        var end = End(contact)
        end.windowBytes = WireLimits.logWindowBytes
        return try client(to: end)
    }

    func ownPrivateAddress(behind address: String) -> String? { own?.address == address ? own?.privateAddress : nil }

    private typealias Preparation = @Sendable (any Channel) -> EventLoopFuture<Void>

    /// Finds the route of each new connection; nil for a peer with only one address.
    private func routing(to end: End) -> Preparation? {
        var end = end
        if end.privateAddress.isEmpty { end.privateAddress = ownPrivateAddress(behind: end.address) ?? "" }
        if end.privateAddress.isEmpty { return nil }
        return { [end] channel in
            self.route(to: end, on: channel.eventLoop)
                .map { Result<CallRoute, any Error>.success($0) }.recover { .failure($0) }
                .flatMapThrowing {
                    try channel.pipeline.syncOperations.addHandler(CallRouteHandler($0), position: .first)
                }
        }
    }

    func client(to end: End) throws -> Client {
        if let known = connections.withLock({ $0[end]?.client }) { return known }
        let security = try HTTP2ClientTransport.Posix.TransportSecurity.mTLS(
            certificateReloader: PresentCertificate(credentials: credentials)
        ) { NodeConnections.verify(&$0, verification(of: end)) }
        let client = try NodeConnections.client(
            to: end.address, security, windowBytes: end.windowBytes, isForSession: end.isForSession,
            preparation: routing(to: end))
        return connections.withLock { connections in
            if let other = connections[end]?.client { return other }
            // The pool owns this task, and cancels it in `close()` or `drop(_:)`.
            let running = Task { _ = try? await client.runConnections() }
            connections[end] = Connection(client: client, running: running)
            return client
        }
    }

    /// Changes whenever this node closes its connections to the address.
    public func generation(of address: String) -> ConnectionGeneration { links.generation(of: address) }

    /// Closes the clients and links for an address that is no longer used, or to force an immediate reconnect.
    public func drop(_ address: String) {
        links.end(to: address)
        end { $0.address == address }
    }

    private func end(_ isEnded: (End) -> Bool) {
        let ended = connections.withLock { connections in
            let ended = connections.filter { isEnded($0.key) }
            for end in ended.keys { connections[end] = nil }
            return ended.values
        }
        for connection in ended {
            connection.client.beginGracefulShutdown()
            connection.running.cancel()
        }
    }

    /// Closes connections whose peer certificate has expired since the handshake, so that the next one verifies the
    /// peer's current certificate.
    public func dropExpired() {
        for address in verdicts.expired(at: credentials.clock()) {
            verdicts.set(nil, at: address)
            drop(address)
        }
    }

    /// Closes all connections. Later calls reconnect and present the node's then current certificate.
    public func close() {
        links.end()
        end { _ in true }
    }

    /// The reason why the peer at `address` was rejected in the last handshake; nil if it was not rejected.
    public func problem(at address: String) -> String? { verdicts.problem(at: address) }

    /// The reason why this node rejects all managers at these addresses; nil if any was accepted or has not responded.
    public func refusal(ofAll addresses: [String]) -> String? {
        let problems = addresses.map { managerVerdicts.problem(at: $0) }
        return problems.contains(nil) ? nil : problems.first ?? nil
    }

    /// Verifies that the peer is a manager, against the roots that this node trusts at the time of each handshake.
    func verification(ofManagerAt address: String) -> PeerVerification.Callback {
        verification(of: End(address: address, node: nil))
    }

    func verification(of end: End) -> PeerVerification.Callback {
        { [credentials, verdicts, managerVerdicts] presented, promise in
            let now = credentials.current
            let (roots, cluster) = (now.roots, now.identity.cluster)
            let verification =
                end.node.map { PeerVerification.node($0, roots: roots, cluster: cluster) }
                ?? .managers(roots: roots, cluster: cluster)
            let callback = verification.callback(clock: credentials.clock) { verdict in
                verdicts.set(verdict, at: end.address)
                if end.node == nil { managerVerdicts.set(verdict, at: end.address) }
            }
            callback(presented, promise)
        }
    }

    /// Runs `body` with a temporary connection that trusts only the token's root, for a machine that joins or rejoins.
    ///
    /// - Throws: ``Failure`` `unavailable` if the peer's certificate was rejected; otherwise the error of `body`.
    public static func withJoiner<Result: Sendable>(
        to address: String, credentials: JoinerCredentials, rootDigest: String,
        clock: @escaping @Sendable () -> Timestamp, _ body: @Sendable (Client) async throws -> Result
    ) async throws -> Result {
        let verdicts = PeerVerdicts()
        let security = HTTP2ClientTransport.Posix.TransportSecurity.mTLS(
            certificateChain: [.bytes(Array(try credentials.certificatePEM().utf8), format: .pem)],
            privateKey: .bytes(Array(try credentials.keyPEM().utf8), format: .pem)
        ) {
            let verification = PeerVerification.managerUnder(rootDigest: rootDigest)
            verify(&$0, verification.callback(clock: clock, onVerdict: { verdicts.set($0, at: address) }))
        }
        let client = try client(to: address, security)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await client.runConnections() }
            defer { client.beginGracefulShutdown() }
            do {
                return try await body(client)
            } catch let error as RPCError {
                guard let problem = verdicts.problem(at: address) else { throw error }
                throw Failure(.unavailable, problem)
            }
        }
    }

    private static func verify(
        _ tls: inout HTTP2ClientTransport.Posix.TransportSecurity.TLS, _ callback: @escaping PeerVerification.Callback
    ) {
        // Certificates name the node's id, not its address. The verification callback checks the identity.
        tls.serverCertificateVerification = .noHostnameVerification
        tls.trustRoots = .certificates([])
        tls.customVerificationCallback = callback
    }

    private static func client(
        to address: String, _ security: HTTP2ClientTransport.Posix.TransportSecurity,
        windowBytes: Int = WireLimits.windowBytes, isForSession: Bool = false, preparation: Preparation? = nil
    ) throws -> Client {
        let (host, port) = try HostPort.split(address)
        let config = HTTP2ClientTransport.Posix.Config.defaults { config in
            config.http2.targetWindowSize = windowBytes
            config.backoff.initial = WireLimits.connectBackoffFirst
            config.backoff.max = WireLimits.connectBackoffLast
            config.connection.keepalive = .init(
                time: isForSession ? WireLimits.sessionKeepaliveTime : WireLimits.keepaliveTime,
                timeout: WireLimits.keepaliveTimeout, allowWithoutCalls: true)
            // Messages are batched already, and the timer would cost each three more system calls.
            if isForSession { config.connection.flushCoalescing = nil }
            config.channelDebuggingCallbacks.onCreateTCPConnection = preparation
        }
        let target: any ResolvableTarget =
            switch IPAddress(host) {
            case .v4: .ipv4(address: host, port: port)
            case .v6: .ipv6(address: host, port: port)
            case nil: .dns(host: host, port: port)
            }
        return GRPCClient(
            transport: try HTTP2ClientTransport.Posix(target: target, transportSecurity: security, config: config))
    }
}

extension NodeConnections.End {
    init(_ contact: NodeContact) {
        self.init(address: contact.address, node: contact.node, privateAddress: contact.privateAddress)
    }
}

/// Counts how often a node has closed all its connections, and those to one address.
public struct ConnectionGeneration: Hashable, Sendable {
    let all: UInt64
    let own: UInt64
}

/// The last verification result for each peer address.
private final class PeerVerdicts: Sendable {
    private let known = Mutex<[String: PeerVerdict]>([:])

    func problem(at address: String) -> String? {
        guard case .refused(let reason) = known.withLock({ $0[address] }) else { return nil }
        return reason
    }

    /// Addresses whose peer was accepted with a certificate that has expired since.
    func expired(at now: Timestamp) -> [String] {
        known.withLock { known in
            known.filter { if case .accepted(let end) = $0.value { end < now } else { false } }.keys.sorted()
        }
    }

    func set(_ verdict: PeerVerdict?, at address: String) {
        known.withLock { known in
            // Older connections may still be open, so keep the earliest expiry, which closes them all.
            if case .accepted(let end) = verdict, case .accepted(let earlier) = known[address], earlier < end { return }
            known[address] = verdict
        }
    }
}
