import ClusterModel
import Glibc
import NIOCore
import NIOEmbedded
import Primitives
import Testing

@testable import ClusterWire

@Suite(.timeLimit(.minutes(5))) struct SwitchboardTests {
    private let home = NodeID(value: 2)
    private let caller = NodeID(value: 3)
    private let switchboard = Switchboard(lifetime: .seconds(300)) { _ in true }

    /// Presents a ticket, and returns the far end of its connection.
    private func present(_ ticket: [UInt8]) throws -> Int32 {
        var pair: [Int32] = [0, 0]
        let result = socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &pair)
        try #require(result == 0)
        switchboard.present(ticket, .init(socket: pair[0], early: ByteBuffer()))
        return pair[1]
    }

    private func isOpen(_ socket: Int32) -> Bool {
        var byte: UInt8 = 0
        return recv(socket, &byte, 1, Int32(MSG_DONTWAIT)) != 0
    }

    /// Another test's child process may hold a copy of the other end until it executes its program.
    private func closes(_ socket: Int32, within timeout: Duration = .seconds(60)) async throws -> Bool {
        let deadline = ContinuousClock.now + timeout
        while isOpen(socket), ContinuousClock.now < deadline { try await Task.sleep(for: .milliseconds(10)) }
        return !isOpen(socket)
    }

    @Test func onlyManagersConnectAndOnlyToNodesThatAttend() {
        #expect(throws: Failure.self) { try Switchboard(serves: { _ in false }).attend(home) }
        #expect(throws: Failure.self) { try switchboard.ticket(to: home, for: caller) }
    }

    @Test func aTicketCountsOnceAndReachesTheNodesNewestStream() async throws {
        let (stale, fresh) = (try switchboard.attend(home), try switchboard.attend(home))
        let ticket = try switchboard.ticket(to: home, for: caller)
        let (first, second) = (try present(ticket), try present(ticket))
        defer { for socket in [first, second] { close(socket) } }
        let lost = await stale.first { _ in true }
        let sent = await fresh.first { _ in true }
        #expect(lost == nil)
        #expect(sent?.count == SwitchboardLimits.ticketBytes && sent != ticket)
        #expect(try await closes(second))
        #expect(isOpen(first))
        switchboard.end()
        #expect(try await closes(first))
    }

    @Test func oneCallerCannotUseUpAManager() throws {
        let tickets = try switchboard.attend(home)
        defer { withExtendedLifetime(tickets) {} }
        for _ in 0..<SwitchboardLimits.connectionsPerCaller { _ = try switchboard.ticket(to: home, for: caller) }
        let refusal = #expect(throws: Failure.self) { try switchboard.ticket(to: home, for: caller) }
        #expect(refusal?.code == .resourceExhausted)
        _ = try switchboard.ticket(to: home, for: NodeID(value: 4))
        switchboard.end()
        _ = try switchboard.ticket(to: home, for: caller)
    }

    @Test(arguments: 0..<8) func bytesThatOnlyBeginLikeATicketArePassedOn(common: Int) throws {
        let channel = EmbeddedChannel(handler: TicketReader(switchboard))
        let bytes = Array(Preface.ticket.prefix(common)) + [22]
        for byte in bytes { try channel.writeInbound(ByteBuffer(bytes: [byte])) }
        #expect(try channel.readInbound(as: ByteBuffer.self) == ByteBuffer(bytes: bytes))
        _ = try channel.finish()
    }
}
