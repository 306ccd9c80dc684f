import ClusterMessages
import ClusterModel
import GRPCCore
import NIOCore
import NIOSSL
import NIOTLS
import Primitives
import Synchronization

/// The search for a node behind NAT, which precedes each connection to it: its public address, then its private one,
/// then the managers.
extension NodeConnections {
    func route(to end: End, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        if let own = end.switchboard, let node = end.node { return detour(to: node, through: End(own), on: loop) }
        let direct = directRoute(to: end, on: loop)
        guard let node = end.node else { return direct }
        return direct.orElse(after: SwitchboardLimits.detourDelay) { self.detour(to: node, on: loop) }
    }

    /// Skips the wait for a direct route if that has recently been in vain.
    func tunnelRoute(to contact: NodeContact, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        let (end, now) = (End(contact), NIODeadline.now())
        let isDetoured = detours.withLock { detours in
            detours = detours.filter { $0.value > now }
            return detours[contact] != nil
        }
        if isDetoured {
            return detour(to: contact.node, on: loop)
                .orElse(after: SwitchboardLimits.detourDelay) { self.directRoute(to: end, on: loop) }
        }
        return route(to: end, on: loop).map { route in
            let expiry = now + TimeAmount(SwitchboardLimits.detourMemory)
            if route.ticket != nil { self.detours.withLock { $0[contact] = expiry } }
            return route
        }
    }

    private func directRoute(to end: End, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        probe(end, on: loop).orElse(after: SwitchboardLimits.privateAddressDelay) {
            self.probe(End(address: end.privateAddress, node: end.node), on: loop)
        }
    }

    /// Makes a whole handshake, because another node may answer at either address.
    func probe(_ end: End, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        HostPort.connect(to: end.address, on: loop).flatMap { channel in
            let (done, address) = (loop.makePromise(of: Void.self), channel.remoteAddress)
            let limit = loop.scheduleTask(in: .init(WireLimits.tunnelHandshake)) {
                done.fail(Failure(.unavailable, "\(end.address) does not answer"))
            }
            channel.closeFuture.whenComplete { _ in done.fail(ChannelError.eof) }
            do {
                let security = try NIOSSLClientHandler(
                    context: try self.credentials.linkSecurity(), serverHostname: nil,
                    customVerificationCallbackWithMetadata: self.verification(of: end))
                try channel.pipeline.syncOperations.addHandlers([security, HandshakeWatcher(done)])
            } catch { done.fail(error) }
            return done.futureResult.always { _ in
                limit.cancel()
                loop.execute { channel.close(promise: nil) }
            }.map { address.map { CallRoute(address: $0) } }.unwrap(orError: ChannelError.eof)
        }
    }

    /// Asks all managers at once, so that lost ones cost no time and the nearest one carries the connection.
    private func detour(to node: NodeID, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        let none: EventLoopFuture<CallRoute> = loop.makeFailedFuture(Failure(.unavailable, "no manager is known"))
        return managers().reduce(none) { earlier, manager in
            earlier.orElse(after: .zero) {
                self.detour(to: node, through: End(address: manager, node: nil), on: loop)
            }
        }
    }

    private func detour(to node: NodeID, through carrier: End, on loop: any EventLoop) -> EventLoopFuture<CallRoute> {
        loop.makeFutureWithTask { try await self.ticket(for: node, from: carrier) }
            .flatMap { ticket in
                self.resolve(carrier.address, on: loop).map { CallRoute(address: $0, ticket: ticket) }
            }
    }

    private func ticket(for node: NodeID, from carrier: End) async throws -> Switchboard.Ticket {
        var options = CallOptions.defaults
        options.waitForReady = false
        options.timeout = SwitchboardLimits.answerTimeout
        do {
            return try await client(to: carrier).ask(NodeCalls.reach, ValueMessage(node), options: options).value
        } catch let error as RPCError {
            throw Failure(
                .unavailable,
                "it does not answer directly, and the manager at \(carrier.address) cannot pass the call on: "
                    + error.message)
        }
    }

    /// A name resolves to that of its addresses at which the manager listens.
    private func resolve(_ manager: String, on loop: any EventLoop) -> EventLoopFuture<SocketAddress> {
        let address = ownPrivateAddress(behind: manager) ?? manager
        if let (host, port) = try? HostPort.split(address), let found = try? SocketAddress(ipAddress: host, port: port)
        {
            return loop.makeSucceededFuture(found)
        }
        return HostPort.connect(to: address, on: loop).map { channel in
            defer { channel.close(promise: nil) }
            return channel.remoteAddress
        }.unwrap(orError: ChannelError.eof)
    }
}

private final class HandshakeWatcher: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let done: EventLoopPromise<Void>

    init(_ done: EventLoopPromise<Void>) { self.done = done }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent { done.succeed(()) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { done.fail(error) }
}

extension EventLoopFuture where Value: Sendable {
    /// Starts `second` when this future fails or `delay` has passed. The first success wins. If both fail, the error is
    /// that of `second`.
    func orElse(
        after delay: Duration, _ second: @escaping @Sendable () -> EventLoopFuture<Value>
    ) -> EventLoopFuture<Value> {
        let (winner, turn) = (eventLoop.makePromise(of: Value.self), eventLoop.makePromise(of: Void.self))
        let timer = eventLoop.scheduleTask(in: .init(delay)) { turn.succeed(()) }
        whenComplete { result in
            timer.cancel()
            guard case .success(let value) = result else { return turn.succeed(()) }
            winner.succeed(value)
            turn.fail(CancellationError())
        }
        turn.futureResult.flatMap { second() }.whenComplete { result in
            switch result {
            case .success(let value): winner.succeed(value)
            case .failure(let error): self.whenFailure { _ in winner.fail(error) }
            }
        }
        return winner.futureResult
    }
}
