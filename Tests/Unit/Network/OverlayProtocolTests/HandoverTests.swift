import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// A node's process is replaced while its peer keeps running.
@Suite struct HandoverTests {
    private func counter(_ datagram: [UInt8]) -> UInt64 {
        datagram[8..<16].reduce(0) { $0 << 8 | UInt64($1) }
    }

    private func answer(_ pair: inout Pair, _ payload: [UInt8]) throws -> [UInt8] {
        try datagram(pair.b.onFrame(frame(from: macB, to: macA, payload), vni: vni, now: pair.now))
    }

    @Test(arguments: [true, false]) func encryptionContinuesAtTheNextCounterWithoutAHandshake(aes: Bool) throws {
        var pair = try Pair(aesOnA: aes, aesOnB: aes)
        try pair.connect()
        let last = try (0..<5).map { try pair.sealed([$0]) }[4]
        _ = try pair.replaceA(aes: aes)
        let next = try pair.sealed([9])
        #expect(counter(next) == counter(last) + 1)
        #expect(next[4..<8] == last[4..<8], "another key id is another session")
        #expect(frames(pair.deliverToB(next)) == [frame([9])])
        #expect(frames(pair.deliverToA(try answer(&pair, [7]))) == [frame(from: macB, to: macA, [7])])
        pair.advance(.seconds(1))
        #expect(datagrams(pair.a.onTick(now: pair.now, wall: pair.wall, using: &pair.random)).isEmpty)
        #expect(pair.a.counters.initiationsSent == 0)
    }

    @Test func theReplayWindowSurvivesAHandover() throws {
        var pair = try Pair()
        try pair.connect()
        let seen = try answer(&pair, [1])
        let late = try answer(&pair, [2])
        #expect(frames(pair.deliverToA(seen)).count == 1)
        #expect(frames(pair.deliverToA(try answer(&pair, [3]))).count == 1)
        _ = try pair.replaceA()
        #expect(pair.deliverToA(seen).isEmpty)
        #expect(pair.a.counters[.replayed] == 1)
        #expect(frames(pair.deliverToA(late)) == [frame(from: macB, to: macA, [2])])
    }

    @Test func theOldInstanceSendsNothingAfterAHandover() throws {
        var pair = try Pair()
        try pair.connect()
        var former = try pair.replaceA()
        for _ in 0..<3 {
            #expect(datagrams(former.onFrame(frame([1]), vni: vni, now: pair.now)).isEmpty)
            #expect(former.handOver().isEmpty)
            former.onTables(pair.tables(for: nodeA), now: pair.now, using: &pair.random)
            pair.advance(.seconds(20))
            #expect(former.onTick(now: pair.now, wall: pair.wall, using: &pair.random).isEmpty)
        }
        var room = [UInt8](repeating: 0, count: 200)
        let sealed = room.withUnsafeMutableBytes {
            former.seal($0, frameLength: 60, vni: vni, checksum: .complete, to: 0, now: pair.now)
        }
        #expect(sealed == nil)
        #expect(former.counters.framesSealed == 0)
    }

    /// The initiator may start using these keys at any moment.
    @Test func unconfirmedResponderKeysAreHandedOver() throws {
        var pair = try Pair()
        pair.advance(.milliseconds(250))
        let initiation = try datagram(pair.b.onTick(now: pair.now, wall: pair.wall, using: &pair.random))
        let response = try datagram(pair.deliverToA(initiation))
        _ = try pair.replaceA()
        _ = pair.deliverToA(try datagram(pair.deliverToB(response)))
        #expect(pair.a.counters.sessionsAnswered == 1)
        #expect(frames(pair.deliverToB(try pair.sealed([1]))) == [frame([1])])
    }

    @Test func expiredSessionsAndThoseOfAChangedPeerKeyAreNotInherited() throws {
        var pair = try Pair()
        try pair.connect()
        let sessions = try pass(pair.a.handOver())
        func sessionsAfter(_ time: Duration, _ tables: OverlayTables) -> [Instant?] {
            var next = OverlayInstance(
                identity: .init(cluster: cluster, node: nodeA, keys: pair.keysA), inheriting: sessions)
            next.onTables(tables, now: pair.now + time, using: &pair.random)
            return next.peerStatuses().map(\.sessionSince)
        }
        let tables = pair.tables(for: nodeA)
        #expect(sessionsAfter(.seconds(179), tables) == [pair.now])
        #expect(sessionsAfter(.seconds(181), tables) == [nil])
        var changed = tables
        changed.peers[0].publicKey = try #require(KeyPair(using: &pair.random)).publicKey
        #expect(sessionsAfter(.zero, changed) == [nil])
    }

    @Test func aRecordIsWipedAfterReadingAndTruncatedOrNewerOnesAreRejected() throws {
        var pair = try Pair()
        try pair.connect()
        let sessions = pair.a.handOver()
        let whole = try #require(record(sessions))
        var read = whole
        _ = try PeerHandover(wiping: &read)
        #expect(read.count == whole.count && read.allSatisfy { $0 == 0 })
        for length in 0..<whole.count {
            var cut = Array(whole[..<length])
            #expect(throws: DecodeError.self) { try PeerHandover(wiping: &cut) }
        }
        var newer = whole
        newer[1] = 4
        #expect(throws: DecodeError.self) { try PeerHandover(wiping: &newer) }
    }
}

extension Pair {
    /// - Returns: the replaced instance.
    fileprivate mutating func replaceA(aes: Bool = true) throws -> OverlayInstance {
        let sessions = try pass(a.handOver())
        let former = a
        a = OverlayInstance(
            identity: .init(cluster: cluster, node: nodeA, keys: keysA, allowsHardwareAES: aes), inheriting: sessions)
        a.onTables(tables(for: nodeA), now: now, using: &random)
        return former
    }
}
