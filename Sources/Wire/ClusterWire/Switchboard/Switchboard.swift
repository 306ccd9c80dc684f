import ClusterMessages
import ClusterModel
import GRPCCore
import Glibc
import NIOCore
import NIOPosix
import Primitives
import Synchronization

/// Connects callers to nodes behind NAT: on a manager, and on a node whose lease such a node grants.
///
/// The caller and the node each get a ticket over gRPC, and present it on a new TCP connection. The manager then copies
/// bytes between the two. They are the caller's TLS connection to the node, so the manager can neither read nor
/// authorize the calls. No bytes share a connection with heartbeats, or a thread with Raft's links.
final class Switchboard: RegistrableRPCService {
    typealias Ticket = [UInt8]

    /// A connection that has presented its ticket. It is not read until the other end has arrived.
    struct Arrival {
        let socket: Int32
        /// The bytes that came with the ticket.
        let early: ByteBuffer
    }

    private enum Expected {
        case caller(of: NodeID)
        case node(for: Arrival)
    }

    private struct Call {
        let caller: NodeID
        var expected: Expected
    }

    private struct State {
        var attendants: [NodeID: AsyncStream<Ticket>.Continuation] = [:]
        var calls: [Ticket: Call] = [:]
        /// Expected and open connections by caller.
        var counts: [NodeID: Int] = [:]
    }

    private let state = Mutex(State())
    private let serves: @Sendable (NodeID) -> Bool
    private let carried = AcceptedConnections()
    private let lifetime: Duration
    private var loop: any EventLoop { MultiThreadedEventLoopGroup.singleton.any() }

    init(lifetime: Duration = SwitchboardLimits.ticketLifetime, serves: @escaping @Sendable (NodeID) -> Bool) {
        self.lifetime = lifetime
        self.serves = serves
    }

    var isCarrying: Bool { state.withLock { !$0.counts.isEmpty } }

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.stream(NodeCalls.attend) { _, writer, caller in
            for await ticket in try self.attend(try caller.member()) { try await writer.write(ValueMessage(ticket)) }
        }
        router.answer(NodeCalls.reach) { request, caller in
            ValueMessage(try self.ticket(to: request.value, for: try caller.member()))
        }
    }

    /// The tickets for a node. Its earlier stream ends, because a router may have forgotten that connection.
    func attend(_ node: NodeID) throws(Failure) -> AsyncStream<Ticket> {
        guard serves(node) else { throw Failure(.unavailable, "this node is not a manager") }
        let (tickets, attendant) = AsyncStream.makeStream(
            of: Ticket.self, bufferingPolicy: .bufferingOldest(SwitchboardLimits.queuedTickets))
        attendant.onTermination = { _ in
            self.state.withLock { if $0.attendants[node] == attendant { $0.attendants[node] = nil } }
        }
        state.withLock { $0.attendants.updateValue(attendant, forKey: node) }?.finish()
        return tickets
    }

    /// The node learns of the call only when the ticket is presented, so a caller may ask all managers at once.
    func ticket(to node: NodeID, for caller: NodeID) throws -> Ticket {
        try state.withLock { state in
            guard state.attendants[node] != nil else {
                throw Failure(.unavailable, "the node has no connection to the manager")
            }
            let (own, all) = (SwitchboardLimits.connectionsPerCaller, SwitchboardLimits.connections)
            guard state.counts[caller, default: 0] < own, state.counts.values.reduce(0, +) < all else {
                throw Failure(
                    .resourceExhausted,
                    "a manager carries at most \(all) connections to nodes behind NAT, and \(own) for one caller")
            }
            state.counts[caller, default: 0] += 1
        }
        return issue(Call(caller: caller, expected: .caller(of: node)))
    }

    /// Takes over a connection's socket, and closes it if the ticket is unknown, used or expired.
    func present(_ ticket: Ticket, _ arrival: Arrival) {
        guard let call = state.withLock({ $0.calls.removeValue(forKey: ticket) }) else {
            close(arrival.socket)
            return
        }
        switch call.expected {
        case .caller(let node):
            let second = issue(Call(caller: call.caller, expected: .node(for: arrival)))
            let attendant = state.withLock { $0.attendants[node] }
            guard case .enqueued? = attendant?.yield(second) else { return withdraw(second) }
        case .node(let waiting):
            let loop = loop
            // One task does it all, so that the loop reads neither socket before they are joined.
            loop.execute { self.carry([waiting, arrival], for: call.caller, on: loop) }
        }
    }

    /// Ends the carried connections, which gRPC's shutdown does not reach.
    func end() {
        for ticket in state.withLock({ Array($0.calls.keys) }) { withdraw(ticket) }
        carried.close()
    }

    private func issue(_ call: Call) -> Ticket {
        let ticket = (0..<SwitchboardLimits.ticketBytes).map { _ in UInt8.random(in: .min ... .max) }
        state.withLock { $0.calls[ticket] = call }
        loop.scheduleTask(in: .init(lifetime)) { self.withdraw(ticket) }
        return ticket
    }

    private func withdraw(_ ticket: Ticket) {
        guard let call = state.withLock({ $0.calls.removeValue(forKey: ticket) }) else { return }
        if case .node(let waiting) = call.expected { close(waiting.socket) }
        release(call.caller)
    }

    private func release(_ caller: NodeID) {
        state.withLock { $0.counts[caller] = $0.counts[caller].flatMap { $0 > 1 ? $0 - 1 : nil } }
    }

    private func carry(_ ends: [Arrival], for caller: NodeID, on loop: any EventLoop) {
        let adopted = ends.map { ClientBootstrap(group: loop).withConnectedSocket($0.socket) }
        Splice.join(adopted[0], adopted[1]).flatMap { one, other in
            for (channel, bytes) in [(one, ends[1].early), (other, ends[0].early)] {
                self.carried.add(channel)
                channel.writeAndFlush(bytes, promise: nil)
            }
            return one.closeFuture.and(other.closeFuture)
        }.whenComplete { _ in self.release(caller) }
    }
}
