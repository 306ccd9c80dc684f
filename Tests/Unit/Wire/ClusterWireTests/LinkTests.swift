import ClusterMessages
import ClusterModel
import GRPCCore
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import ClusterWire

/// Links between managers, over real connections to a real listener.
@Suite struct LinkTests {
    /// Answers each proposal with an outcome of the same number. Proposals that arrive together are answered together.
    private final class Answering: LinkService {
        /// On a busy machine a caller may have to connect twice.
        let opened = Mutex(0)
        let ended = Mutex(0)
        var hasEndedAll: Bool { opened.withLock { $0 } == ended.withLock { $0 } }
        private let waiting = Mutex<[UInt64]>([])

        func open(_ hello: LinkHello, from peer: PeerIdentity, _ bell: LinkBell) throws -> LinkUse {
            guard hello.lane == .proposals else { throw Failure(.alreadyExists, "node \(peer.node) is here already") }
            opened.withLock { $0 += 1 }
            return LinkUse(
                next: { [self] in
                    let numbers = waiting.withLock { waiting in
                        defer { waiting = [] }
                        return waiting
                    }
                    if numbers.isEmpty { return nil }
                    return LinkFrame(NumberedFrame.outcomes(numbers))
                },
                receive: { [self] frame in
                    waiting.withLock { $0 += frame.numbers }
                    bell.ring()
                },
                end: { [self] in ended.withLock { $0 += 1 } })
        }
    }

    /// The calling side: sends the given proposals and publishes the frames that it receives.
    private final class Caller: Sendable {
        let bell = LinkBell()
        private struct State {
            var proposals: [NumberedFrame.Proposal] = []
            var sent = 0
            var isWelcome = false
        }

        private let state = Mutex(State())
        let frames: AsyncStream<LinkFrame>
        private let incoming: AsyncStream<LinkFrame>.Continuation

        init() { (frames, incoming) = AsyncStream.makeStream(of: LinkFrame.self) }

        func send(_ number: UInt64, bytes: Int = 0) {
            let transaction = [UInt8](repeating: 7, count: bytes)
            state.withLock { $0.proposals.append(NumberedFrame.Proposal(number: number, transaction: transaction)) }
            bell.ring()
        }

        var use: LinkUse {
            LinkUse(
                next: { [self] in
                    let proposals = state.withLock { state in
                        defer { state.sent = state.proposals.count }
                        return Array(state.proposals[state.sent...])
                    }
                    return proposals.isEmpty ? nil : LinkFrame(NumberedFrame.proposals(proposals))
                },
                receive: { [self] frame in
                    if frame.field == LinkFrame.Field.welcome { state.withLock { $0.isWelcome = true } }
                    incoming.yield(frame)
                },
                end: { [self] in
                    // If the link never got a welcome, the caller reconnects and resends everything.
                    let isOver = state.withLock { state in
                        state.sent = 0
                        return state.isWelcome
                    }
                    if isOver { incoming.finish() }
                })
        }
    }

    private let service = Answering()

    private func world(validity: Duration = .seconds(3600)) throws -> WireWorld {
        let world = try WireWorld(validity: validity, services: [], links: service)
        // The server runs until the process exits, as in LapseTests.
        Task { try await world.server.serve() }
        return world
    }

    /// Reconnects until the peer accepts or rejects the link: other tests block all threads long enough for a handshake
    /// to time out.
    private func keep(
        _ connections: NodeConnections, _ address: String, _ hello: LinkHello, _ bell: LinkBell, _ use: LinkUse
    ) async throws {
        let isWelcome = Atomic(false)
        var watched = use
        watched.receive = { frame in
            if frame.field == LinkFrame.Field.welcome { isWelcome.store(true, ordering: .relaxed) }
            try use.receive(frame)
        }
        while true {
            do {
                try await connections.link(to: address, hello, bell, watched)
            } catch let failure as Failure
                where failure.code == .unavailable && !failure.message.contains("certificate")
            {
                if isWelcome.load(ordering: .relaxed) || Task.isCancelled { throw failure }
            }
        }
    }

    private let proposals = LinkHello(lane: .proposals)

    @Test func framesGoBothWaysWhateverTheirSize() async throws {
        let world = try world()
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let caller = Caller()
        // Proposals queued before the link exists are sent first.
        for number in 1...50 { caller.send(UInt64(number), bytes: number * 997) }
        let link = Task { try await keep(connections, world.address, proposals, caller.bell, caller.use) }
        var isWelcome = false
        var answered: [UInt64] = []
        for await frame in caller.frames {
            if frame.field == LinkFrame.Field.welcome { isWelcome = true }
            answered += frame.numbers
            if answered.count == 50 { caller.send(51, bytes: WireLimits.messageBytes / 2) }
            if answered.count == 51 { break }
        }
        #expect(isWelcome && answered == Array(1...51))
        #expect(service.ended.withLock { $0 } == 0)
        connections.close()
        let failure = await #expect(throws: Failure.self) { try await link.value }
        #expect(failure?.code == .unavailable)
        while service.ended.withLock({ $0 }) == 0 { await Task.yield() }
    }

    /// The caller gets the reason, whether the listener or the service rejects it.
    @Test func aRefusedCallerIsToldWhy() async throws {
        let world = try world()
        let caller = Caller()
        let worker = NodeConnections(credentials: world.worker)
        let notAManager = await #expect(throws: Failure.self) {
            try await keep(worker, world.address, proposals, caller.bell, caller.use)
        }
        #expect(notAManager?.code == .permissionDenied && notAManager?.message == "a worker may not call swarm.v1.Link")
        let manager = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let refused = await #expect(throws: Failure.self) {
            try await keep(manager, world.address, LinkHello(lane: .messages), LinkBell(), LinkUse())
        }
        #expect(refused?.code == .alreadyExists && refused?.message.contains("is here already") == true)
    }

    /// A removed node's certificate passes the handshake; only the cluster state shows that it is revoked.
    @Test func aRemovedNodeIsRefused() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [], links: service, standing: { _ in .revoked })
        Task { try await world.server.serve() }
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let failure = await #expect(throws: Failure.self) {
            try await keep(connections, world.address, proposals, LinkBell(), LinkUse())
        }
        #expect(failure?.code == .unauthenticated && failure?.message.contains("was removed") == true)
    }

    /// The holder of a root key can issue a certificate for any node, but does not have that node's key.
    @Test func aCertificateForAnotherKeyThanTheNodesIsRefused() async throws {
        let own = try WireWorld(validity: .seconds(3600), services: []).member(3, .manager).certificate.keyDigest()
        let world = try WireWorld(
            validity: .seconds(3600), services: [], links: service, standing: { .member($0.role, key: own) })
        Task { try await world.server.serve() }
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let failure = await #expect(throws: Failure.self) {
            try await keep(connections, world.address, proposals, LinkBell(), LinkUse())
        }
        #expect(failure?.code == .unauthenticated && failure?.message.contains("for another key") == true)
    }

    @Test func onlyARootChangeTriggersTheDistrustCallback() throws {
        let (world, other) = (
            try WireWorld(validity: .seconds(3600), services: []), try WireWorld(validity: .seconds(3600), services: [])
        )
        let store = world.store(try world.member(3, .manager))
        let ends = Mutex(0)
        store.whenDistrusting { ends.withLock { $0 += 1 } }
        store.replace(with: try world.member(3, .manager))
        #expect(ends.withLock { $0 } == 0)
        store.replace(with: try other.member(3, .manager))
        #expect(ends.withLock { $0 } == 1)
    }

    /// R26: a link accepts no frames once the caller's certificate has expired.
    @Test func aLinkEndsWhenItsCallersCertificateExpires() async throws {
        let world = try world()
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let caller = Caller()
        let link = Task { try await keep(connections, world.address, proposals, caller.bell, caller.use) }
        caller.send(1)
        for await frame in caller.frames where frame.numbers == [1] {
            world.clock.move(by: .seconds(3601))
            caller.send(2)
        }
        let failure = await #expect(throws: Failure.self) { try await link.value }
        #expect(failure?.code == .permissionDenied && failure?.message.contains("expired at") == true)
    }

    @Test func aFrameAboveTheLimitEndsTheLink() async throws {
        let world = try world()
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let caller = Caller()
        caller.send(1, bytes: WireLimits.messageBytes + 1)
        let failure = await #expect(throws: Failure.self) {
            try await keep(connections, world.address, proposals, caller.bell, caller.use)
        }
        #expect(failure?.message.contains("the limit is \(WireLimits.messageBytes)") == true)
    }

    @Test func bothEndsRunOnTheLoopOfLinks() async throws {
        struct Placed: LinkService {
            func open(_ hello: LinkHello, from peer: PeerIdentity, _ bell: LinkBell) throws -> LinkUse {
                guard EventLoops.ofLinks.inEventLoop else { throw Failure(.internal, "the listener's loop is shared") }
                return LinkUse()
            }
        }
        let world = try WireWorld(validity: .seconds(3600), services: [], links: Placed())
        Task { try await world.server.serve() }
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let use = LinkUse(receive: { _ in throw Failure(.internal, "own loop: \(EventLoops.ofLinks.inEventLoop)") })
        let failure = await #expect(throws: Failure.self) {
            try await keep(connections, world.address, proposals, LinkBell(), use)
        }
        #expect(failure?.message == "own loop: true")
    }

    /// The listener's shutdown waits for all accepted connections.
    @Test func aGracefulShutdownClosesAllLinks() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [], links: service)
        let serving = Task { try await world.server.serve() }
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        // A closed link leaves nothing for the shutdown to wait for.
        await #expect(throws: Failure.self) {
            try await keep(connections, world.address, LinkHello(lane: .messages), LinkBell(), LinkUse())
        }
        let caller = Caller()
        let link = Task { try await keep(connections, world.address, proposals, caller.bell, caller.use) }
        caller.send(1)
        for await frame in caller.frames where !frame.numbers.isEmpty { world.server.beginGracefulShutdown() }
        await #expect(throws: Failure.self) { try await link.value }
        try await serving.value
        #expect(service.hasEndedAll)
    }

    /// This is how a node shuts down.
    @Test func aListenerThatIsCancelledEndsItsLinks() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [], links: service)
        let serving = Task { try await NodeListener.serve(world.server, world.connections) }
        let connections = NodeConnections(credentials: world.store(try world.member(3, .manager)))
        let caller = Caller()
        let link = Task { try await keep(connections, world.address, proposals, caller.bell, caller.use) }
        caller.send(1)
        for await frame in caller.frames where !frame.numbers.isEmpty { serving.cancel() }
        await #expect(throws: Failure.self) { try await link.value }
        _ = await serving.result
        #expect(service.hasEndedAll)
    }

    /// The listener's certificate is verified as on any other connection.
    @Test func aListenerOfAnotherClusterIsRejected() async throws {
        let (world, other) = (try world(), try world())
        let connections = NodeConnections(credentials: other.store(try other.member(3, .manager)))
        let failure = await #expect(throws: Failure.self) {
            try await keep(connections, world.address, proposals, LinkBell(), LinkUse())
        }
        #expect(failure?.message == "its certificate is not of this cluster")
    }
}
