public import ClusterModel
public import GRPCCore
public import GRPCNIOTransportHTTP2Posix
import LinuxSystem
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
public import Primitives
internal import Synchronization
internal import X509

/// A node's gRPC listener, with mutual TLS 1.3 and a check of the authorization table before every call.
public struct NodeListener: Sendable {
    public typealias Server = GRPCServer<HTTP2ServerTransport.Posix>

    /// - Parameters:
    ///   - listener: a bound TCP socket, which the server owns from now on.
    ///   - acceptsJoiners: whether to accept machines without a cluster certificate, as managers do. Called at each
    ///     handshake, because a node's role can change.
    ///   - standing: looks up a member in the state.
    ///   - root: the root (PEM) that a member's certificate must chain to; nil allows any trusted root.
    ///   - onRefusal: called with the reason when a peer is rejected during the handshake.
    ///   - links: serves managers' links.
    ///   - tunnels: serves managers' tunnels.
    ///   - patience: timeout for a connection's first bytes, including the handshake.
    ///   - callerCheck: interval at which the caller of a long-running call or a tunnel is authorized again.
    ///   - carriesCalls: whether a node behind NAT may take calls through this one, even if that is no manager.
    ///   - connections: tracks accepted connections, for ``serve(_:_:)`` to close.
    public static func server(
        listener: Int32, credentials: CredentialStore, acceptsJoiners: @escaping @Sendable () -> Bool,
        standing: @escaping @Sendable (PeerIdentity) -> Standing,
        root: @escaping @Sendable (PeerIdentity) -> String? = { _ in nil },
        onRefusal: @escaping @Sendable (String) -> Void,
        services: [any RegistrableRPCService], links: any LinkService, tunnels: TunnelService,
        patience: Duration = WireLimits.firstBytes, callerCheck: Duration = WireLimits.callerCheck,
        carriesCalls: @escaping @Sendable (NodeID) -> Bool = { _ in false },
        connections: AcceptedConnections
    ) throws -> Server {
        let verification = verification(credentials, acceptsJoiners: acceptsJoiners, root: root, onRefusal: onRefusal)
        let security = try HTTP2ServerTransport.Posix.TransportSecurity.mTLS(
            certificateReloader: PresentCertificate(credentials: credentials)
        ) { tls in
            tls.requireALPN = true
            // Only the callback decides, so the system's CA store need not exist.
            tls.trustRoots = .certificates([])
            tls.customVerificationCallback = verification
        }
        credentials.whenDistrusting { connections.close() }
        let authorization = Authorization(clock: credentials.clock, standing: standing, period: callerCheck)
        let linkListener = LinkListener(links, tunnels, authorization, patience: patience)
        let pacer = ConnectionPacer()
        let switchboard = Switchboard { acceptsJoiners() || carriesCalls($0) }
        connections.switchboard.withLock { $0 = switchboard }
        let linkSecurity = try credentials.linkSecurity()
        let mover = LinkMover { channel in
            connections.add(channel)
            return channel.eventLoop.makeCompletedFuture {
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLServerHandler(context: linkSecurity, customVerificationCallbackWithMetadata: verification))
                try linkListener.watch(channel, servesCalls: false)
                try pacer.pace(channel)
            }
        }
        let transport = HTTP2ServerTransport.Posix(
            listeningSocketDescriptor: Int(listener), transportSecurity: security,
            config: .defaults { config in
                config.http2.targetWindowSize = WireLimits.windowBytes
                config.http2.maxConcurrentStreams = WireLimits.calls
                config.rpc.maxRequestPayloadSize = WireLimits.messageBytes
                config.connection.keepalive.time = WireLimits.listenerKeepaliveTime
                config.connection.keepalive.timeout = WireLimits.keepaliveTimeout
                config.connection.keepalive.clientBehavior.allowWithoutCalls = true
                config.connection.keepalive.clientBehavior.minPingIntervalWithoutCalls = .seconds(1)
                // Services batch their messages, and the timer would cost each three more system calls.
                config.connection.flushCoalescing = nil
                // This hook is meant for debugging, but is the only access to a connection before gRPC takes it over.
                config.channelDebuggingCallbacks.onAcceptTCPConnection = { channel in
                    connections.add(channel)
                    return channel.eventLoop.makeCompletedFuture {
                        try linkListener.watch(channel, servesCalls: true)
                        try pacer.pace(channel)
                        try mover.watch(channel)
                        try channel.pipeline.syncOperations.addHandler(TicketReader(switchboard), position: .first)
                    }
                }
                config.channelDebuggingCallbacks.onBindTCPListener = { channel in
                    channel.closeFuture.whenComplete { _ in
                        mover.end()
                        switchboard.end()
                    }
                    return channel.eventLoop.makeSucceededVoidFuture()
                }
            })
        return GRPCServer(
            transport: transport, services: [switchboard] + services,
            interceptors: [authorization])
    }

    private static func verification(
        _ credentials: CredentialStore, acceptsJoiners: @escaping @Sendable () -> Bool,
        root: @escaping @Sendable (PeerIdentity) -> String?, onRefusal: @escaping @Sendable (String) -> Void
    ) -> PeerVerification.Callback {
        { presented, promise in
            let now = credentials.current
            let peer = presented.first.flatMap { try? Certificate(presented: $0) }.flatMap(PeerIdentity.init)
            let only = peer.flatMap(root).flatMap { try? Certificate(pem: $0) }
            let roots = only.map { [$0] } ?? now.roots
            let verification: PeerVerification =
                acceptsJoiners()
                ? .membersAndJoiners(roots: roots, cluster: now.identity.cluster)
                : .members(roots: roots, cluster: now.identity.cluster)
            let onVerdict = { @Sendable (verdict: PeerVerdict) in
                if case .refused(let reason) = verdict { onRefusal(reason) }
            }
            verification.callback(clock: credentials.clock, onVerdict: onVerdict)(presented, promise)
        }
    }

    /// Serves until cancelled.
    ///
    /// The listening socket closes first, because NIO traps (`NIOAsyncWriter`) on a connection that is accepted after
    /// the server has stopped taking them.
    ///
    /// Graceful shutdown waits for clients to respond, so their connections are closed after a timeout. A client whose
    /// machine has lost power never responds, and the kernel would retransmit for 15 minutes (tcp(7), tcp_retries2).
    public static func serve(_ server: Server, _ connections: AcceptedConnections) async throws {
        // A separate task, so that the cancellation handler below can delay its cancellation.
        let serving = Task { try await server.serve() }
        try await withTaskCancellationHandler {
            try await serving.value
        } onCancel: {
            // Shut down the transport directly: a server that is not running yet would keep its socket open.
            server.transport.beginGracefulShutdown()
            Task {
                try? await Clock.sleep(for: WireLimits.lastConnections)
                serving.cancel()
                try? await Clock.sleep(for: WireLimits.shutdownGracePeriod)
                connections.close()
            }
        }
    }
}

/// The open connections that a listener has accepted.
public final class AcceptedConnections: Sendable {
    private let channels = Mutex<[ObjectIdentifier: any Channel]>([:])
    fileprivate let switchboard = Mutex<Switchboard?>(nil)

    public init() {}

    /// Whether any of them is passed on to a node behind NAT.
    public var isCarrying: Bool { switchboard.withLock { $0 }?.isCarrying == true }

    func add(_ channel: any Channel) {
        let id = ObjectIdentifier(channel)
        channels.withLock { $0[id] = channel }
        channel.closeFuture.whenComplete { _ in self.channels.withLock { $0[id] = nil } }
    }

    func close() {
        for channel in channels.withLock({ Array($0.values) }) { channel.close(mode: .all, promise: nil) }
    }

    /// Tells the connections' handlers that the listener ends.
    func quiesce() {
        for channel in channels.withLock({ Array($0.values) }) {
            channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
        }
    }
}

/// `HOST:PORT`, with IPv6 addresses in brackets.
public enum HostPort {
    /// The default port on which nodes listen.
    public static let usualPort = Int(Node.usualPort)

    /// - Parameter host: an IPv6 address must come without brackets.
    public static func join(_ host: String, _ port: Int) -> String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Whether a TCP connection to the address succeeds.
    public static func answers(_ address: String) async -> Bool {
        let attempt = connect(to: address, on: MultiThreadedEventLoopGroup.singleton.next())
        guard let channel = try? await attempt.get() else { return false }
        channel.close(mode: .all, promise: nil)
        return true
    }

    static func connect(to address: String, on loop: any EventLoop) -> EventLoopFuture<any Channel> {
        do {
            let (host, port) = try split(address)
            return ClientBootstrap(group: loop).connectTimeout(.init(WireLimits.linkConnect))
                .connect(host: host, port: port)
        } catch { return loop.makeFailedFuture(error) }
    }

    /// Turns the address of a listener on all interfaces into one to connect to.
    public static func replacingWildcard(in listener: String, with local: String) -> String {
        guard let (host, port) = try? split(listener), ["0.0.0.0", "::"].contains(host) else { return listener }
        return join(local, port)
    }

    /// - Returns: the host without brackets.
    /// - Throws: ``Failure`` `invalidArgument` naming the text.
    public static func split(_ text: String) throws(Failure) -> (host: String, port: Int) {
        guard let colon = text.lastIndex(of: ":"), let port = Int(text[text.index(after: colon)...]),
            (0...65_535).contains(port), colon != text.startIndex, let host = host(text[..<colon])
        else { throw Failure(.invalidArgument, "\"\(text)\" is not an address of the form HOST:PORT or [IPV6]:PORT") }
        return (host, port)
    }

    /// Parses `HOST[:PORT]` as users write it. An IPv6 address needs brackets only if a port follows.
    public static func read(_ text: String) throws(Failure) -> (host: String, port: Int?) {
        if let address = IPv6Address(text) { return (address.description, nil) }
        if text.hasSuffix("]"), let host = host(text[...]) { return (host, nil) }
        if !text.contains(":") { return (text, nil) }
        let (host, port) = try split(text)
        return (host, port)
    }

    /// Extracts the host from a peer address in gRPC's format: `ipv4:10.0.0.1:40000`, `ipv6:[2001:db8::1]:40000`.
    public static func host(ofPeer text: String) -> String {
        let scheme = text.prefix { $0 != ":" }
        guard let (host, _) = try? split(String(text.dropFirst(scheme.utf8.count + 1))) else { return text }
        // An IPv4 client of a dual-stack listener has an IPv4-mapped address.
        let mapped = host.hasPrefix("::ffff:") ? IPv4Address(String(host.dropFirst(7))) : nil
        return mapped?.description ?? host
    }

    private static func host(_ text: Substring) -> String? {
        guard text.contains(":") || text.hasPrefix("[") else { return String(text) }
        // Without brackets, the port cannot be distinguished from the IPv6 address.
        guard text.hasPrefix("["), text.hasSuffix("]") else { return nil }
        return IPv6Address(String(text.dropFirst().dropLast()))?.description
    }
}
