import ClusterMessages
import NIOCore
import NIOEmbedded
import Primitives
import Synchronization
import Testing

@testable import ClusterWire

/// The accepting side of a link, without a network. The test controls its event loop and clock.
@Suite struct LinkHandlerTests {
    private final class Books: Sendable {
        let received = Mutex<[UInt64]>([])
        let unsent = Mutex<[LinkFrame]>([])
        let ends = Mutex(0)
        let reason = Mutex<Failure?>(nil)
    }

    private let books = Books()
    private let bell = LinkBell()

    private func channel() throws -> EmbeddedChannel {
        let books = books
        let admission = LinkHandler.Admission(
            admit: { _ in
                LinkUse(
                    next: { books.unsent.withLock { $0.isEmpty ? nil : $0.removeFirst() } },
                    receive: { frame in books.received.withLock { $0 += frame.numbers } },
                    end: { books.ends.withLock { $0 += 1 } })
            }, check: {})
        let handler = LinkHandler(
            .called(admission), bell: bell, onEnd: { failure in books.reason.withLock { $0 = failure } })
        let channel = EmbeddedChannel()
        try channel.pipeline.syncOperations.addHandler(handler)
        try channel.connect(to: SocketAddress(ipAddress: "192.0.2.1", port: 1)).wait()
        handler.begin()
        return channel
    }

    private func bytes(_ frame: LinkFrame) -> ByteBuffer {
        var buffer = ByteBuffer()
        frame.write(to: &buffer)
        return buffer
    }

    private func proposal(_ number: UInt64, bytes: Int = 0) -> LinkFrame {
        let transaction = [UInt8](repeating: 1, count: bytes)
        return LinkFrame(
            NumberedFrame.proposals([NumberedFrame.Proposal(number: number, transaction: transaction)]))
    }

    private let hello = LinkFrame(LinkControl.hello(LinkHello(lane: .proposals)))

    private func sent(_ channel: EmbeddedChannel) throws -> [LinkFrame] {
        var frames: [LinkFrame] = []
        let reader = LinkFrameReader(limit: WireLimits.messageBytes)
        while let buffer = try channel.readOutbound(as: ByteBuffer.self) {
            try reader.take(buffer) { frames.append($0) }
        }
        return frames
    }

    private var reason: Failure? { books.reason.withLock { $0 } }

    @Test func framesAreReassembledFromSingleBytes() throws {
        let channel = try channel()
        var all = bytes(hello)
        var rest = [bytes(proposal(1)), bytes(LinkFrame(bytes: [])), bytes(proposal(2, bytes: 5000))]
        for index in rest.indices { all.writeBuffer(&rest[index]) }
        while let byte = all.readSlice(length: 1) { try channel.writeInbound(byte) }
        #expect(books.received.withLock { $0 } == [1, 2])
        #expect(try sent(channel) == [LinkFrame(LinkControl.welcome)])
    }

    /// The caller is unknown before the hello, so other frames are rejected and large frames are not even read.
    @Test(arguments: [0, 1, 2]) func framesBeforeTheHelloAreRejected(_ wrong: Int) throws {
        let channel = try channel()
        let large = proposal(1, bytes: WireLimits.helloBytes)
        try channel.writeInbound(bytes([LinkFrame(bytes: []), proposal(1), large][wrong]))
        #expect(reason?.code == .invalidArgument)
        #expect(reason?.message.contains(wrong == 2 ? "the limit is 1024" : "begins with a hello") == true)
        let frames = try sent(channel)
        guard frames.count == 1, case .refusal(let refusal) = try LinkControl(serialized: frames[0].bytes) else {
            throw Failure(.internal, "not refused")
        }
        #expect(refusal.code == .invalidArgument)
        #expect(books.ends.withLock { $0 } == 0)
    }

    @Test func aCallerThatSendsNoHelloTimesOut() throws {
        let channel = try channel()
        channel.embeddedEventLoop.advanceTime(by: .init(WireLimits.firstBytes) - .milliseconds(1))
        #expect(reason == nil)
        channel.embeddedEventLoop.advanceTime(by: .milliseconds(1))
        #expect(reason != nil)
    }

    @Test func anIdleLinkSendsKeepAlivesAndASilentOneTimesOut() throws {
        let channel = try channel()
        try channel.writeInbound(bytes(hello))
        _ = try sent(channel)
        // NIO's idle handler uses the real clock, so the test fires both events itself.
        channel.pipeline.fireUserInboundEventTriggered(IdleStateHandler.IdleStateEvent.write)
        #expect(try sent(channel) == [LinkFrame(bytes: [])] && reason == nil)
        channel.pipeline.fireUserInboundEventTriggered(IdleStateHandler.IdleStateEvent.read)
        #expect(reason?.message.contains("silent") == true)
        #expect(books.ends.withLock { $0 } == 1)
    }

    /// A burst waits in the outbox, where it can still be withdrawn, not in the channel.
    @Test func framesStayInTheOutboxWhileTheChannelIsNotWritable() throws {
        let channel = try channel()
        try channel.writeInbound(bytes(hello))
        channel.isWritable = false
        books.unsent.withLock { $0 = [proposal(1), proposal(2)] }
        bell.ring()
        channel.embeddedEventLoop.run()
        #expect(books.unsent.withLock { $0.count } == 2)
        channel.isWritable = true
        channel.pipeline.fireChannelWritabilityChanged()
        #expect(books.unsent.withLock { $0.isEmpty })
    }

    @Test func framesAfterARefusalAreIgnored() throws {
        let channel = try channel()
        try channel.writeInbound(bytes(hello))
        var both = bytes(LinkFrame(LinkControl.refusal(Failure(.conflict, "enough"))))
        var late = bytes(proposal(9))
        both.writeBuffer(&late)
        try channel.writeInbound(both)
        #expect(reason?.message == "enough")
        #expect(books.received.withLock { $0.isEmpty } && books.ends.withLock { $0 } == 1)
    }

    // MARK: LinkBell

    @Test func wakeUpsOfAFormerLinkDoNotAffectTheNext() throws {
        let (former, next) = (EmbeddedEventLoop(), EmbeddedEventLoop())
        let looks = Mutex<[String]>([])
        let first = bell.connect(former) { looks.withLock { $0.append("former") } }
        bell.ring()
        let second = bell.connect(next) { looks.withLock { $0.append("next") } }
        bell.disconnect(first)
        bell.ring()
        former.run()
        bell.ring()
        next.run()
        #expect(looks.withLock { $0 } == ["next"])
        bell.disconnect(second)
        bell.ring()
        next.run()
        #expect(looks.withLock { $0.count } == 1)
    }

    @Test func pendingWakeUpsAreCoalesced() throws {
        let loop = EmbeddedEventLoop()
        let looks = Mutex(0)
        _ = bell.connect(loop) { looks.withLock { $0 += 1 } }
        for _ in 0..<10 { bell.ring() }
        loop.run()
        bell.ring()
        loop.run()
        #expect(looks.withLock { $0 } == 2)
    }
}
