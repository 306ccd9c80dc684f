import NIOCore
import Primitives
import Testing

@testable import BuildKitAPI

struct PingSeparationTests {
    private static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)

    private static func frame(_ kind: UInt8, flags: UInt8 = 0, stream: UInt8 = 0, _ payload: [UInt8]) -> [UInt8] {
        [0, UInt8(payload.count >> 8), UInt8(payload.count & 0xff), kind, flags, 0, 0, 0, stream] + payload
    }

    private static func ping(_ number: UInt8, isAnswer: Bool = false) -> [UInt8] {
        frame(6, flags: isAnswer ? 1 : 0, [0, 0, 0, 0, 0, 0, 0, number])
    }

    /// Frames that are not pings, including a payload that looks like one and a client's ping acknowledgement.
    private static let others = [
        frame(4, []), frame(0, stream: 1, ping(9)), ping(8, isAnswer: true),
        frame(1, stream: 3, Array(repeating: 6, count: 700)),
    ]

    private static func separate(_ bytes: [UInt8], by size: Int, hasPreface: Bool) -> (frames: [UInt8], pings: [UInt64])
    {
        var separation = PingSeparation(hasPreface: hasPreface)
        var frames: [UInt8] = []
        var pings: [UInt64] = []
        for start in stride(from: 0, to: bytes.count, by: size) {
            let part = separation.take(ByteBuffer(bytes: bytes[start..<min(start + size, bytes.count)]))
            frames += part.frames.readableBytesView
            pings += part.pings.map(\.data)
        }
        return (frames, pings)
    }

    @Test(arguments: [1, 2, 7, 9, 16, 17, 18, 64, 5_000])
    func findsPingsHoweverBytesArrive(size: Int) {
        let (frames, others) = (Self.others, Self.others.flatMap(\.self))
        let mixed =
            Self.ping(1) + frames[0] + Self.ping(2) + Self.ping(3) + frames[1] + frames[2] + Self.ping(4) + frames[3]
        let called = Self.separate(Self.preface + mixed, by: size, hasPreface: true)
        #expect(called.frames == Self.preface + others && called.pings == [1, 2, 3, 4])
        let calling = Self.separate(mixed + Self.ping(5), by: size, hasPreface: false)
        #expect(calling.frames == others && calling.pings == [1, 2, 3, 4, 5])
    }

    @Test func answersWithTheSameData() {
        let answer = PingSeparation.Ping(data: 7).answer
        #expect(Array(answer.readableBytesView) == Self.ping(7, isAnswer: true))
    }
}
