public import ClusterMessages
public import ClusterModel
internal import ConnectionFaults
internal import NIOCertificateReloading
public import NIOCore
internal import NIOPosix
internal import NIOSSL
public import Primitives
internal import Synchronization

/// This node's outbound links, by peer address.
final class LinkCalls: Sendable {
    private struct State {
        var channels: [ObjectIdentifier: (address: String, channel: any Channel)] = [:]
        /// How often all links were closed, and in `endsTo` those to one address. A link that was still connecting at
        /// such a time is not added afterwards.
        var ends: UInt64 = 0
        var endsTo: [String: UInt64] = [:]

        func generation(of address: String) -> ConnectionGeneration {
            ConnectionGeneration(all: ends, own: endsTo[address] ?? 0)
        }
    }

    private let state = Mutex(State())

    /// Call this before the link reads its credentials, so that ``add(_:_:_:)`` notices any closing since then.
    func generation(of address: String) -> ConnectionGeneration { state.withLock { $0.generation(of: address) } }

    /// Returns false, and adds nothing, if the links were closed since `generation`.
    func add(_ channel: any Channel, _ address: String, _ generation: ConnectionGeneration) -> Bool {
        state.withLock { state in
            guard state.generation(of: address) == generation else { return false }
            state.channels[ObjectIdentifier(channel)] = (address, channel)
            return true
        }
    }

    func remove(_ channel: any Channel) {
        state.withLock { _ = $0.channels.removeValue(forKey: ObjectIdentifier(channel)) }
    }

    /// Closes the links to `address`, or all links if it is nil.
    func end(to address: String? = nil) {
        let ended = state.withLock { state in
            if let address { state.endsTo[address, default: 0] += 1 } else { state.ends += 1 }
            return state.channels.values.filter { address == nil || $0.address == address }.map(\.channel)
        }
        for channel in ended { channel.close(promise: nil) }
    }
}

extension NodeConnections {
    /// Opens a link to the manager at `HOST:PORT` and runs it until it closes or the task is cancelled.
    ///
    /// - Parameter bell: wakes this end of the link.
    /// - Returns: never; it always throws.
    /// - Throws: ``Failure`` with the reason why the link closed or could not be opened.
    public func link(to address: String, _ hello: LinkHello, _ bell: LinkBell, _ use: LinkUse) async throws {
        let generation = links.generation(of: address)
        let call = try await call(address, hello, bell, use)
        let isKept = links.add(call.channel, address, generation)
        defer { links.remove(call.channel) }
        try await withTaskCancellationHandler {
            call.channel.eventLoop.execute { isKept ? call.handler.value.begin() : call.channel.close(promise: nil) }
            do {
                try await call.over.get()
            } catch {
                throw problem(at: address).map { Failure(.unavailable, $0) } ?? error
            }
        } onCancel: {
            call.channel.close(promise: nil)
        }
    }

    private struct Call: Sendable {
        let channel: any Channel
        let handler: NIOLoopBound<LinkHandler>
        /// Fails with the reason once the handler has finished the link.
        let over: EventLoopFuture<Void>
    }

    private func call(
        _ address: String, _ hello: LinkHello, _ bell: LinkBell, _ use: LinkUse
    ) async throws -> Call {
        let (host, port) = try HostPort.split(address)
        let context = try credentials.linkSecurity()
        let verification = verification(ofManagerAt: address)
        do {
            return try await ClientBootstrap(group: EventLoops.ofLinks)
                .connectTimeout(.init(WireLimits.linkConnect))
                .connect(host: host, port: port) { channel in
                    let over = channel.eventLoop.makePromise(of: Void.self)
                    return channel.eventLoop.makeCompletedFuture {
                        let security = try NIOSSLClientHandler(
                            context: context, serverHostname: LinkMover.serverName,
                            customVerificationCallbackWithMetadata: verification)
                        let handler = LinkHandler(.caller(hello, use), bell: bell, onEnd: { over.fail($0) })
                        try channel.pipeline.syncOperations.addHandlers(
                            [security, IdleStateHandler.ofLinks(), handler])
                        return Call(
                            channel: channel, handler: NIOLoopBound(handler, eventLoop: channel.eventLoop),
                            over: over.futureResult)
                    }.flatMapErrorThrowing { error in
                        over.fail(error)
                        throw error
                    }
                }
        } catch let error as CancellationError {
            throw error
        } catch { throw Failure(.unavailable, "\(address) cannot be reached: \(ConnectionFault(error))") }
    }

    /// Opens a tunnel to a node's API for its tasks. The returned channel carries HTTP from its first byte on, and has
    /// auto-read turned off.
    ///
    /// - Throws: ``Failure`` `unavailable` if the node does not respond or does not support tunnels.
    public func tunnel(to contact: NodeContact, on loop: any EventLoop) async throws(Failure) -> any Channel {
        let address = contact.address
        do {
            let route = contact.isBehindNAT ? try await tunnelRoute(to: contact, on: loop).get() : nil
            let (host, port) = try HostPort.split(address)
            let context = try credentials.linkSecurity()
            let verification = verification(of: End(contact))
            let channel = try await ClientBootstrap(group: loop).connectTimeout(.init(WireLimits.linkConnect))
                .channelOption(ChannelOptions.allowRemoteHalfClosure, value: true)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        let security = try NIOSSLClientHandler(
                            context: context, serverHostname: nil, customVerificationCallbackWithMetadata: verification)
                        if let route {
                            try channel.pipeline.syncOperations.addHandler(CallRouteHandler(.success(route)))
                        }
                        try channel.pipeline.syncOperations.addHandlers([security, TunnelReadBuffer()])
                        SilentHost.watch(channel)
                    }
                }
                .connect(host: host, port: port).get()
            // If the peer's process hangs, its kernel still accepts the connection, but the handshake never completes.
            let limit = channel.eventLoop.scheduleTask(in: .init(WireLimits.tunnelHandshake)) {
                channel.close(promise: nil)
            }
            defer { limit.cancel() }
            try await channel.writeAndFlush(ByteBuffer(bytes: Preface.tunnel))
            try await channel.eventLoop.submit {
                try channel.syncOptions?.setOption(ChannelOptions.autoRead, value: false)
                try channel.pipeline.syncOperations.handler(type: TunnelReadBuffer.self).open()
            }.get()
            return channel
        } catch {
            throw Failure(
                .unavailable, problem(at: address) ?? "the node at \(address) cannot be reached",
                cause: ConnectionFault(error))
        }
    }
}

extension CredentialStore {
    /// TLS without gRPC, for either end. It requires the peer's certificate, and trusts none without a callback.
    func linkSecurity() throws -> NIOSSLContext {
        var configuration = TLSConfiguration.makeClientConfiguration()
        // Certificates name the node's id, not its address. The verification callback checks the identity.
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates([])
        configuration.minimumTLSVersion = .tlsv13
        configuration.setCertificateReloader(PresentCertificate(credentials: self))
        return try NIOSSLContext(configuration: configuration)
    }
}
