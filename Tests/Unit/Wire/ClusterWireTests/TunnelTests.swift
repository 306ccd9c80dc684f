import ClusterMessages
import ClusterModel
import GRPCCore
import Glibc
import LinuxSystem
import NIOCore
import NIOPosix
import NodeExchange
import Primitives
import Synchronization
import Testing

@testable import ClusterWire

/// Tunnels to a node's local socket, over real connections to a real listener.
@Suite(.timeLimit(.minutes(5))) struct TunnelTests {
    private final class Callers: Sendable {
        private let known = Mutex<[NodeID]>([])
        var nodes: [NodeID] { known.withLock { $0 } }
        func add(_ node: NodeID) { known.withLock { $0.append(node) } }
    }

    /// The membership that the managers have sent to the node.
    private final class Members: Sendable {
        private let told = Mutex(KnownMembers())
        func standing(of peer: PeerIdentity) -> Standing { told.withLock { $0.standing(of: peer) } }

        func take(_ sequence: UInt64, managers: [UInt128], removed: [UInt128] = []) {
            let message = AssignmentMessage(
                kind: .incremental, sequence: sequence, updates: [], managers: [],
                managerNodes: managers.map { NodeID(value: $0) }, removedNodes: removed.map { NodeID(value: $0) },
                heartbeatPeriod: .seconds(5))
            told.withLock { $0.take(message) }
        }
    }

    /// Echoes its input. Sends the byte count and closes at the end of input, or immediately if a read starts with "!".
    private final class Echo: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer
        private var count = 0

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let bytes = unwrapInboundIn(data)
            count += bytes.readableBytes
            context.writeAndFlush(data, promise: nil)
            if bytes.readableBytesView.first == UInt8(ascii: "!") { sayAll(context) }
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            if case .inputClosed? = event as? ChannelEvent { sayAll(context) }
        }

        private func sayAll(_ context: ChannelHandlerContext) {
            let channel = context.channel
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "|\(count)"))).whenComplete { _ in
                channel.close(promise: nil)
            }
        }
    }

    private final class Collector: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        private var received = ByteBuffer()
        let all: EventLoopPromise<ByteBuffer>

        init(_ all: EventLoopPromise<ByteBuffer>) { self.all = all }

        func handlerAdded(context: ChannelHandlerContext) {
            if !context.channel.isActive { all.succeed(received) }
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            received.writeImmutableBuffer(unwrapInboundIn(data))
        }

        func channelInactive(context: ChannelHandlerContext) { all.succeed(received) }

        func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
    }

    private func withWorld(
        _ members: Members = Members(), _ body: (WireWorld, any EventLoopGroup, Callers) async throws -> Void
    ) async throws {
        let folder = "/tmp/tunnel-\(getpid())-\(UInt32.random(in: 0 ... .max))"
        try File.createFolders(folder, mode: 0o700)
        defer { try? File.removeTree(folder) }
        let group = MultiThreadedEventLoopGroup.singleton
        let local = try await ServerBootstrap(group: group)
            .childChannelOption(ChannelOptions.allowRemoteHalfClosure, value: true)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Echo()) }
            }
            .bind(unixDomainSocketPath: folder + "/api").get()
        let callers = Callers()
        let world = try WireWorld(
            validity: .seconds(3600), role: .worker, services: [],
            tunnels: TunnelService(socketPath: folder + "/api") { callers.add($0.node) },
            standing: { members.standing(of: $0) }, callerCheck: .milliseconds(20))
        // The server runs until the process exits, as in LinkTests.
        Task { try await world.server.serve() }
        try await body(world, group, callers)
        try await local.close()
    }

    /// Sends the bytes, then half-closes if `endsSending` is set. Returns everything received until the peer closed.
    private func exchange(
        _ bytes: ByteBuffer, over channel: any Channel, endsSending: Bool = true
    ) async throws -> ByteBuffer {
        let all = channel.eventLoop.makePromise(of: ByteBuffer.self)
        try await channel.eventLoop.submit {
            try channel.pipeline.syncOperations.addHandler(Collector(all))
        }.get()
        try? await channel.setOption(ChannelOptions.autoRead, value: true).get()
        try await channel.writeAndFlush(bytes)
        if endsSending { try await channel.close(mode: .output).get() }
        return try await all.futureResult.get()
    }

    @Test func anAddressTestPassesOnlyForTheNodeThatListensThere() async throws {
        try await withWorld { world, _, _ in
            let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
            defer { connections.close() }
            // The listener does not know the call, like an older manager.
            try await connections.run(
                AddressTest(node: NodeID(value: 1), address: world.address), alsoOn: [world.address])
            let refusal = await #expect(throws: Failure.self) {
                try await connections.run(AddressTest(node: NodeID(value: 2), address: world.address))
            }
            #expect(refusal?.code == .failedPrecondition)
        }
    }

    @Test func bytesPassBothWaysAndAHalfCloseIsForwarded() async throws {
        try await withWorld { world, group, callers in
            let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
            defer { connections.close() }
            let channel = try await connections.tunnel(
                to: NodeContact(node: NodeID(value: 1), address: world.address), on: group.next())
            // More than all buffers on the path can hold.
            let bytes = ByteBuffer(repeating: 7, count: 24 << 20)
            let answer = try await exchange(bytes, over: channel)
            #expect(answer.readableBytes == (24 << 20) + 9)
            #expect(String(buffer: answer.getSlice(at: 24 << 20, length: 9) ?? ByteBuffer()) == "|25165824")
            #expect(callers.nodes == [NodeID(value: 3)])
        }
    }

    /// This happens when a program exits while its client keeps typing.
    @Test func aServerCloseEndsATunnelThatTheClientKeepsOpen() async throws {
        try await withWorld { world, group, _ in
            let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
            defer { connections.close() }
            let channel = try await connections.tunnel(
                to: NodeContact(node: NodeID(value: 1), address: world.address), on: group.next())
            let answer = try await exchange(ByteBuffer(string: "!bye"), over: channel, endsSending: false)
            #expect(String(buffer: answer) == "!bye|4")
        }
    }

    /// Users see this error after `docker exec web.2`.
    @Test func anUnreachableNodeGivesAReadableError() async throws {
        try await withWorld { world, group, _ in
            let listener = try await ServerBootstrap(group: group).bind(host: "127.0.0.1", port: 0).get()
            let port = try #require(listener.localAddress?.port)
            try await listener.close()
            let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
            defer { connections.close() }
            let failure = await #expect(throws: Failure.self) {
                _ = try await connections.tunnel(
                    to: NodeContact(node: NodeID(value: 1), address: "127.0.0.1:\(port)"), on: group.next())
            }
            #expect(failure?.description == "the node at 127.0.0.1:\(port) cannot be reached: connection refused")
        }
    }

    /// A former manager's certificate stays valid for months.
    @Test func aDemotedManagerLosesItsTunnelAndCannotOpenAnother() async throws {
        let members = Members()
        try await withWorld(members) { world, group, callers in
            let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
            defer { connections.close() }
            members.take(1, managers: [1, 3])
            let open = try await connections.tunnel(
                to: NodeContact(node: NodeID(value: 1), address: world.address), on: group.next())
            async let rest = exchange(ByteBuffer(string: "hello"), over: open, endsSending: false)
            while callers.nodes.isEmpty { await Task.yield() }
            members.take(2, managers: [1])
            // The client has not closed the tunnel, so this returns only when the node does.
            _ = try? await rest
            let later = try await connections.tunnel(
                to: NodeContact(node: NodeID(value: 1), address: world.address), on: group.next())
            let answer = try? await exchange(ByteBuffer(string: "hello"), over: later)
            #expect((answer?.readableBytes ?? 0) == 0 && callers.nodes.count == 1)
        }
    }

    @Test func aWorkerCannotOpenATunnel() async throws {
        try await withWorld { world, group, callers in
            let connections = NodeConnections(credentials: world.worker)
            defer { connections.close() }
            let channel = try await connections.tunnel(
                to: NodeContact(node: NodeID(value: 1), address: world.address), on: group.next())
            let answer = try? await exchange(ByteBuffer(string: "hello"), over: channel)
            #expect((answer?.readableBytes ?? 0) == 0 && callers.nodes.isEmpty)
        }
    }
}
