import ClusterModel
import Primitives
import TestSupport
import Testing

@testable import OverlayProtocol

/// Fuzzes datagrams from outsiders, sealed content from members, and frames from containers.
@Suite struct OverlayFuzzTests {
    /// Two nodes with a session, and the messages of their next handshake.
    private struct Talk {
        var pair: Pair
        var initiation: [UInt8]
        var response: [UInt8]

        init() throws {
            pair = try Pair()
            try pair.connect()
            _ = pair.deliverToB(try pair.sealed([0]))
            pair.advance(.seconds(120))
            initiation = try datagram(pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random))
            var answering = pair
            response = try datagram(answering.deliverToB(initiation))
        }
    }

    private func drops(_ instance: OverlayInstance) -> UInt64 { instance.counters.dropped.map(\.count).reduce(0, +) }

    @Test func forgedAndCorruptDatagramsAreDroppedAndCountedOnce() throws {
        let talk = try Talk()
        try Fuzzing.play(rounds: 150) { random, seed in
            var pair = talk.pair
            let sent = try pair.sealed(random.bytes(Int.random(in: 0...60, using: &random)))
            let kind = UInt8.random(in: 1...4, using: &random)
            let made = [2, kind, 0, 0] + sent[4..<8] + random.bytes(Int.random(in: 0...200, using: &random))
            for bytes in [random.damaged(sent), random.damaged(talk.initiation), made] where bytes != talk.initiation {
                guard bytes != sent else { continue }
                let before = drops(pair.b)
                #expect(pair.deliverToB(bytes).isEmpty, "seed \(seed): \(bytes)")
                #expect(drops(pair.b) == before + 1, "seed \(seed): \(bytes)")
            }
            let answer = random.damaged(talk.response)
            if answer != talk.response { #expect(pair.deliverToA(answer).isEmpty, "seed \(seed): \(answer)") }
            #expect(frames(pair.deliverToB(sent)).count == 1, "seed \(seed): the session is as it was")
            #expect(datagrams(pair.deliverToB(talk.initiation)).count == 1, "seed \(seed): and so is the handshake")
        }
    }

    /// A misbehaving member sends a valid code over corrupt content.
    @Test func aMembersDamagedInitiationIsRefused() throws {
        let talk = try Talk()
        let code = HandshakeCode(cluster: cluster, responder: talk.pair.keysB.publicKey)
        try Fuzzing.play(rounds: 100) { random, seed in
            var pair = talk.pair
            let valid = talk.initiation.dropLast(OverlayLimits.codeBytes)
            let bytes = random.damaged(Array(valid))
            guard !bytes.elementsEqual(valid) else { return }
            #expect(pair.deliverToB(bytes + code.code(of: bytes)).isEmpty, "seed \(seed): \(bytes)")
            #expect(drops(pair.b) == drops(talk.pair.b) + 1, "seed \(seed): \(bytes)")
        }
    }

    /// A member can seal any content, so VXLAN, Ethernet, ARP and IPv4 headers are untrusted even after authentication.
    @Test func aMembersFuzzedPayloadIsDeliveredWithValidAddressesOrDropped() throws {
        let talk = try Talk()
        let vxlan = try #require(VXLANHeader(vni: vni)).encoded
        let answer = arp(operation: 2, destination: macB, target: hostB)
        try Fuzzing.play(rounds: 600) { random, seed in
            var pair = talk.pair
            let content = random.damaged(vxlan + (Bool.random(using: &random) ? frame([1, 2]) : answer))
            var datagram = [UInt8](repeating: 0, count: 16) + content + [UInt8](repeating: 0, count: 16)
            #expect(datagram.withUnsafeMutableBytes { pair.a.peers[0].sessions.seal($0, kind: .frame, now: pair.now) })
            let before = drops(pair.b)
            let written = frames(pair.deliverToB(datagram))
            // An empty datagram is a keepalive.
            #expect(written.count + Int(drops(pair.b) - before) == (content.isEmpty ? 0 : 1), "seed \(seed)")
            for frame in written {
                #expect(frame[..<12] == answer[..<12] && isOf(hostA, frame), "seed \(seed): \(frame)")
            }
        }
    }

    @Test func aContainersFuzzedFrameIsForwardedOnlyWithValidAddresses() throws {
        let pair = try Pair()
        let valid = [frame([1, 2, 3]), arp(target: hostB), arp(target: gateway)]
        try Fuzzing.play(rounds: 2_000) { random, seed in
            let bytes = random.damaged(valid[Int.random(in: valid.indices, using: &random)])
            switch bytes.withUnsafeBytes({ pair.a.plan.decide($0, vni: vni) }) {
            case .drop: break
            case .forward(let peer):
                #expect(peer == 0 && bytes[..<14] == frame([])[..<14] && isOf(hostA, bytes), "seed \(seed): \(bytes)")
            case .reply(let reply):
                #expect(reply.count == 42 && reply[..<6] == bytes[6..<12] && bytes[6..<12].elementsEqual(macA.bytes))
            }
        }
    }

    /// Whether an IPv4 or ARP frame has this source address.
    private func isOf(_ address: IPv4Address, _ frame: [UInt8]) -> Bool {
        let offset = frame[13] == 6 ? 28 : 26
        return frame[offset..<offset + 4].elementsEqual(address.bytes)
    }
}
