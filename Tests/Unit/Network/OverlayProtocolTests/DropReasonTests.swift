import ClusterModel
import Primitives
import Testing

@testable import OverlayProtocol

/// Every underlay datagram that is not a fresh frame from a member is dropped, and counted by reason.
@Suite struct DropReasonTests {
    private func connected() throws -> Pair {
        var pair = try Pair()
        try pair.connect()
        return pair
    }

    /// Expects node B to drop the datagram and count it once.
    private func expectDrop(
        _ datagram: [UInt8], as reason: DropReason, _ pair: inout Pair,
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let before = pair.b.counters
        #expect(pair.deliverToB(datagram).isEmpty, sourceLocation: sourceLocation)
        let grown = zip(pair.b.counters.dropped, before.dropped).filter { $0.count != $1.count }
        #expect(grown.map(\.0.reason) == [reason], sourceLocation: sourceLocation)
        #expect(pair.b.counters[reason] == before[reason] + 1, sourceLocation: sourceLocation)
        #expect(pair.b.counters.framesOpened == before.framesOpened, sourceLocation: sourceLocation)
    }

    /// Dropped despite a valid network and addresses, even if the node has no peers yet.
    @Test func r18AnUnencryptedFrameIsDropped() throws {
        var pair = try connected()
        let clear = try #require(VXLANHeader(vni: vni)).encoded + frame([1])
        expectDrop(clear, as: .clearVXLAN, &pair)
        var alone = pair.tables(for: nodeB)
        alone.peers = []
        alone.endpoints.removeAll { $0.node == nodeA }
        pair.b.onTables(alone, now: pair.now, using: &pair.random)
        expectDrop(clear, as: .clearVXLAN, &pair)
    }

    @Test func r20cAReplayedFrameIsDropped() throws {
        var pair = try connected()
        let sent = try pair.sealed([1])
        #expect(frames(pair.deliverToB(sent)) == [frame([1])])
        expectDrop(sent, as: .replayed, &pair)
    }

    /// A truncated datagram with room for header and tag looks like any other tampered one.
    @Test func aTruncatedFrameIsDropped() throws {
        var pair = try connected()
        let sent = try pair.sealed([1, 2, 3])
        for length in 0..<sent.count {
            expectDrop(Array(sent[..<length]), as: length < 32 ? .truncated : .notAuthentic, &pair)
        }
        #expect(frames(pair.deliverToB(sent)) == [frame([1, 2, 3])])
    }

    /// Frames from a node that never negotiated keys with this one, and from a removed node.
    @Test func r20cAFrameWithAnUnknownKeyIsDropped() throws {
        var (pair, others) = (try connected(), try Pair())
        others.random = SeededRandom(seed: 8)
        try others.connect()
        expectDrop(try others.sealed([1]), as: .unknownKey, &pair)
        let sent = try pair.sealed([1])
        pair.b.onTables(OverlayTables(), now: pair.now, using: &pair.random)
        expectDrop(sent, as: .unknownKey, &pair)
    }

    /// A member sends frames for a container that is not its own.
    @Test func aSpoofedFrameIsDropped() throws {
        var pair = try connected()
        var lies = pair.tables(for: nodeA)
        let (stolenMAC, stolen) = (MACAddress(value: 0x02aa), IPv4Address(10, 77, 0, 4))
        lies.endpoints.append(OverlayEndpoint(vni: vni, mac: stolenMAC, address: stolen, node: nodeA))
        pair.a.onTables(lies, now: pair.now, using: &pair.random)
        let bytes = frame(from: stolenMAC, address: stolen, [1])
        expectDrop(try datagram(pair.a.onFrame(bytes, vni: vni, now: pair.now)), as: .notOwnedByPeer, &pair)
    }
}
