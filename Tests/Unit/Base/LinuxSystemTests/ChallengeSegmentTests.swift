import Primitives
import Testing

@testable import LinuxSystem

@Suite struct ChallengeSegmentTests {
    @Test(arguments: [4, 16]) func `The segment is a SYN-ACK to the client with a valid checksum`(length: Int) throws {
        let (server, client) = ([UInt8](repeating: 0xfe, count: length), [UInt8](repeating: 0xc3, count: length))
        let packet = try #require(ChallengeSegment(from: server, port: 80, to: client, port: 0x9c40)).packet
        let segment = Array(packet.suffix(20))
        #expect(packet.count == (length == 4 ? 40 : 60))
        #expect(Array(packet.dropLast(20).suffix(2 * length)) == server + client)
        #expect(Array(segment[..<4]) == [0, 80, 0x9c, 0x40] && segment[13] == 0x12)
        let covered: [UInt8] = server + client + [0, 6, 0, 20] + segment
        var sum = 0
        for (index, byte) in covered.enumerated() { sum += index % 2 == 0 ? Int(byte) << 8 : Int(byte) }
        #expect(sum % 0xffff == 0)
    }

    /// The states are SYN_RECV, ESTABLISHED, FIN_WAIT, CLOSE_WAIT, LAST_ACK, TIME_WAIT and CLOSE.
    @Test(arguments: 2...8 as ClosedRange<UInt8>, [false, true])
    func `Only a client that may still wait for data is challenged`(state: UInt8, hasServerClosed: Bool) throws {
        var payload = NetlinkBytes()
        payload.append(UInt32(2))
        for direction: UInt16 in [0x8001, 0x8002] {
            payload.attribute(direction) { tuple in
                tuple.attribute(0x8001) {
                    $0.attribute(1, [10, 0, 0, 1] as [UInt8])
                    $0.attribute(2, [10, 0, 0, 2] as [UInt8])
                }
                tuple.attribute(0x8002) {
                    $0.attribute(1, TrackedFlow.tcp)
                    $0.attribute(2, [0, 7] as [UInt8])
                    $0.attribute(3, [0, 80] as [UInt8])
                }
            }
        }
        payload.attribute(3, [0, 0, 0, 2] as [UInt8])
        payload.attribute(0x8004) { information in
            information.attribute(0x8001) {
                $0.attribute(1, state)
                $0.attribute(5, [hasServerClosed ? 0x27 : 0x23, 0] as [UInt8])
            }
        }
        let datagram = NetlinkRequest(type: 0x100, flags: 0, payload: payload).encoded(sequence: 1)
        let message = try #require(NetlinkReply.messages(in: datagram).first)
        let entry = TrackedFlow.Entry(try #require(TrackedFlow(message)), message)
        let segment = ChallengeSegment(from: [10, 0, 0, 2], port: 80, to: [10, 0, 0, 1], port: 7)
        #expect(entry.challenge == (state <= 3 || state <= 5 && !hasServerClosed ? segment : nil))
    }
}
