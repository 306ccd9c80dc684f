public import ClusterMessages
internal import NIOCore
internal import NIOSSL
internal import X509

/// Recognizes links among the connections of a node's listener, and authorizes their callers.
///
/// gRPC accepts every connection, but sees none of its events until the first bytes show which protocol it uses.
final class LinkListener: Sendable {
    private let service: any LinkService
    private let authorization: Authorization
    private let patience: Duration
    private let tunnels: TunnelService

    /// - Parameter patience: timeout for a connection's first bytes.
    init(_ service: any LinkService, _ tunnels: TunnelService, _ authorization: Authorization, patience: Duration) {
        self.service = service
        self.tunnels = tunnels
        self.authorization = authorization
        self.patience = patience
    }

    /// Inserts a ``LinkRecognizer`` after TLS on a newly accepted connection. Call this on the connection's event loop.
    ///
    /// - Parameter servesCalls: whether gRPC's handlers follow.
    func watch(_ channel: any Channel, servesCalls: Bool) throws {
        let pipeline = channel.pipeline.syncOperations
        let security = try pipeline.handler(type: NIOSSLServerHandler.self)
        let tunnel: LinkRecognizer.MakeTunnel = { [self] pipeline in
            let member = try LinkListener.member(pipeline)
            let node = try authorization.require(member, method: AuthorizationTable.tunnel)
            tunnels.onCall(node)
            close(channel, onceRefused: member)
            return TunnelEnd(channel, socketPath: tunnels.socketPath)
        }
        let recognizer = LinkRecognizer(patience: patience, servesCalls: servesCalls, makeTunnel: tunnel) { [self] in
            try handler($0)
        }
        try pipeline.addHandler(recognizer, position: .after(security))
    }

    /// Periodically authorizes a tunnel's caller again. A tunnel may last as long as a user's shell and carries opaque
    /// bytes, so nothing else would check it.
    private func close(_ channel: any Channel, onceRefused member: CallingMember?) {
        let period = TimeAmount(authorization.period)
        let looks = channel.eventLoop.scheduleRepeatedTask(initialDelay: period, delay: period) { [authorization] _ in
            let node = try? authorization.require(member, method: AuthorizationTable.tunnel)
            if node == nil { channel.close(promise: nil) }
        }
        channel.closeFuture.whenComplete { _ in looks.cancel() }
    }

    /// Creates the handler for an inbound link whose hello has not arrived yet.
    func handler(_ pipeline: ChannelPipeline.SynchronousOperations) throws -> LinkHandler {
        let member = try LinkListener.member(pipeline)
        let bell = LinkBell()
        let admission = LinkHandler.Admission(
            admit: { [service, authorization] hello in
                let node = try authorization.require(member, method: AuthorizationTable.link)
                return try service.open(hello, from: node, bell)
            },
            check: { [authorization] in
                if let lapse = member?.lapse(at: authorization.clock()) { throw lapse }
            })
        return LinkHandler(.called(admission), bell: bell)
    }

    private static func member(_ pipeline: ChannelPipeline.SynchronousOperations) throws -> CallingMember? {
        let chain = try pipeline.nioSSL_peerValidatedCertificateChain()
        return try chain.flatMap { CallingMember(try Certificate(presented: $0.leaf)) }
    }
}

/// The destination of a node's inbound tunnels: the part of its API that managers use for its tasks.
public struct TunnelService: Sendable {
    /// Path of a unix socket that serves HTTP.
    let socketPath: String
    /// Called with the manager that opens a tunnel.
    let onCall: @Sendable (PeerIdentity) -> Void

    public init(socketPath: String, onCall: @escaping @Sendable (PeerIdentity) -> Void) {
        self.socketPath = socketPath
        self.onCall = onCall
    }
}

/// Serves the inbound links of a node's listener.
public protocol LinkService: Sendable {
    /// Accepts a link from a peer with a manager's certificate. The state may list that peer as demoted.
    ///
    /// - Parameter bell: wakes this end of the link.
    /// - Throws: the reason for rejecting the link.
    func open(_ hello: LinkHello, from peer: PeerIdentity, _ bell: LinkBell) throws -> LinkUse
}
