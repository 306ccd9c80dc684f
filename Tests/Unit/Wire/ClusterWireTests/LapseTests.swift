import ClusterMessages
import ClusterModel
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import NodeExchange
import Primitives
import Testing

@testable import ClusterWire

/// R26: certificate expiry over real connections, with clocks that the test controls.
@Suite struct LapseTests {
    /// Answers each message of a session with the number of messages so far.
    private struct Counting: RegistrableRPCService {
        func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
            router.exchange(NodeCalls.session) { request, response, _ in
                var count: UInt64 = 0
                for try await _ in request {
                    count += 1
                    var message = AssignmentMessage.blank
                    message.sequence = count
                    try await response.write(IfKnown(.assignments(message)))
                }
            }
        }
    }

    /// Sends one message and returns the reply's sequence number, or throws the rejection.
    private func ask(_ connections: NodeConnections, _ address: String) async throws -> UInt64 {
        try await ask(try connections.client(to: address))
    }

    private func ask(_ client: NodeConnections.Client) async throws -> UInt64 {
        var options = CallOptions.defaults
        // Other tests block every thread for a while.
        options.timeout = .seconds(300)
        return try await client.exchange(
            NodeCalls.session, options: options, writing: { try await $0.write(.farewell) }
        ) { messages in
            var last: UInt64 = 0
            for try await message in messages { last = message.sequence }
            return last
        }
    }

    private func running(
        _ world: WireWorld, _ body: @escaping @Sendable (NodeConnections) async throws -> Void
    ) async throws {
        let connections = NodeConnections(credentials: world.worker)
        defer { connections.close() }
        // The server runs until the process exits: stopping it while it accepts a connection trips a precondition in
        // NIO (NIOAsyncWriter, 2.101).
        Task { try await world.server.serve() }
        try await body(connections)
    }

    @Test func anExpiredMemberIsRejectedWithARemedyAndAcceptedAfterRenewal() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [Counting()])
        try await running(world) { connections in
            #expect(try await ask(connections, world.address) == 1)
            world.clock.move(by: .seconds(3601))
            let refusal = await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            #expect(refusal?.code == .permissionDenied)
            #expect(refusal?.message.contains("expired at") == true)
            #expect(refusal?.message.contains("swarmctl join --renew TOKEN") == true)
            world.worker.replace(with: try world.member(2, .worker))
            // The existing connection still uses the old certificate.
            await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            connections.close()
            #expect(try await ask(connections, world.address) == 1)
        }
    }

    /// A stream opened before the certificate expired accepts no messages after the expiry.
    @Test func aStreamEndsWhenItsCertificateExpires() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [Counting()])
        try await running(world) { connections in
            let client = try connections.client(to: world.address)
            let (turns, next) = AsyncStream.makeStream(of: Void.self)
            next.yield()
            let refusal = await #expect(throws: RPCError.self) {
                try await client.exchange(
                    NodeCalls.session,
                    writing: { writer in for await _ in turns { try await writer.write(.farewell) } }
                ) { messages in
                    for try await message in messages {
                        #expect(message.sequence == 1)
                        world.clock.move(by: .seconds(3601))
                        next.yield()
                        next.finish()
                    }
                }
            }
            #expect(refusal?.code == .permissionDenied && refusal?.message.contains("node \(NodeID(value: 2))") == true)
        }
    }

    /// The worker has renewed its certificate and the manager has not. A new handshake checks the current certificates.
    @Test func aConnectionToAnExpiredPeerIsNotKept() async throws {
        let world = try WireWorld(validity: .seconds(400 * 86_400), services: [Counting()])
        try await running(world) { connections in
            #expect(try await ask(connections, world.address) == 1)
            world.clock.move(by: .seconds(91 * 86_400))
            #expect(try await ask(connections, world.address) == 1)
            connections.dropExpired()
            await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            let problem = try #require(connections.problem(at: world.address))
            #expect(problem.contains("certificate of node \(NodeID(value: 1)) expired at"))
        }
    }

    private struct Renewing: RegistrableRPCService {
        func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
            router.answer(NodeCalls.renew) { _, caller in
                .notLeader(leader: "\(try #require(caller.peer).node)")
            }
        }
    }

    /// R27: the certificate was issued while a clock was ahead, and the node has no other.
    @Test func aMemberWhoseCertificateIsNotValidYetMayAskForAnotherOne() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [Counting(), Renewing()])
        try await running(world) { connections in
            world.clock.move(by: .seconds(86_400))
            world.worker.replace(with: try world.member(2, .worker))
            world.clock.move(by: .seconds(-86_400))
            let refusal = await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            #expect(refusal?.code == .permissionDenied && refusal?.message.contains("is valid from") == true)
            let client = try connections.client(to: world.address)
            let request = RenewalRequest(advertisedAddress: "")
            guard case .notLeader(let leader) = try await client.ask(NodeCalls.renew, request) else {
                throw Failure(.internal, "another answer")
            }
            #expect(leader == "\(NodeID(value: 2))")
            // An expired certificate cannot be renewed without a token.
            world.clock.move(by: .seconds(3 * 86_400))
            await #expect(throws: RPCError.self) { try await client.ask(NodeCalls.renew, request) }
        }
    }

    /// R27: the peer's certificate is not yet valid by the local clock.
    @Test func aManagersNotYetValidCertificateIsReportedWithTheLocalTime() async throws {
        let world = try WireWorld(validity: .seconds(3600), services: [Counting()])
        try await running(world) { connections in
            world.clock.move(by: .seconds(-86_400))
            await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            let problem = try #require(connections.problem(at: world.address))
            #expect(problem.contains("is valid from") && problem.contains(world.clock.now.rfc3339.prefix(16)))
        }
    }

    /// A peer that answers at a manager's address with a worker's key receives no data and is not trusted.
    @Test func aWorkerIsNotTakenForAManager() async throws {
        let world = try WireWorld(validity: .seconds(3600), role: .worker, services: [Counting()])
        try await running(world) { connections in
            await #expect(throws: RPCError.self) { try await ask(connections, world.address) }
            #expect(connections.problem(at: world.address) == "it is not a manager")
            let link = await #expect(throws: Failure.self) {
                try await connections.link(
                    to: world.address, LinkHello(lane: .proposals), LinkBell(),
                    LinkUse())
            }
            #expect(link?.message == "it is not a manager")
        }
    }

    @Test func aNodeIsKnownByItsCertificateNotByItsAddress() async throws {
        let world = try WireWorld(validity: .seconds(3600), role: .worker, services: [Counting()])
        try await running(world) { connections in
            let one = try connections.client(to: NodeContact(node: NodeID(value: 1), address: world.address))
            #expect(try await ask(one) == 1)
            let other = try connections.client(to: NodeContact(node: NodeID(value: 3), address: world.address))
            await #expect(throws: RPCError.self) { try await ask(other) }
            #expect(connections.problem(at: world.address)?.contains("another node than") == true)
        }
    }
}

extension IfKnown<ManagerMessage> {
    /// The sequence number of an assignment message; 0 for other messages.
    fileprivate var sequence: UInt64 { if case .assignments(let message) = value { message.sequence } else { 0 } }
}
