import ClusterModel
import Primitives
import TestSupport
import Testing

@testable import OverlayProtocol

/// The largest frame of a network with the usual MTU, and its datagram.
private let frameBytes = 1_412
private let fullBytes = 1_452

/// A meter on a busy path that drops datagrams by size and at random.
private struct MeteredPath {
    var meter = PathMeter()
    var random: SeededRandom
    var now = Instant(nanoseconds: 1_000_000_000)
    var smallestLimit = Int.max

    init(seed: UInt64 = 1) { random = SeededRandom(seed: seed) }

    mutating func run(seconds: Int, width: Int, lossPercent: Int = 0, isBusy: Bool = true) {
        for _ in 0..<seconds * 4 {
            now = now + OverlayLimits.tickTime
            meter.finishRound(now: now)
            smallestLimit = min(smallestLimit, meter.limit)
            guard meter.isDue(largeSentAt: isBusy ? now : Instant(nanoseconds: 0), now: now) else { continue }
            for probe in meter.startRound(fullBytes: fullBytes, now: now) where probe.datagramBytes <= width {
                if Int.random(in: 0..<100, using: &random) < lossPercent { continue }
                meter.onAnswer(to: probe, now: now + .milliseconds(40))
            }
        }
    }
}

@Suite struct PathMeterTests {
    @Test func `The exact width is found within five seconds of every change`() {
        var path = MeteredPath()
        let widths = (0..<200).map { _ in Int.random(in: 512...1_600, using: &path.random) }
        for width in [1_451, 1_452, 512, 513, 1_252, 1_251] + widths {
            path.run(seconds: 5, width: width)
            #expect(path.meter.limit == (width < fullBytes ? width : .max), "width \(width)")
            #expect(path.meter.figures?.datagramBytes == min(width, fullBytes), "width \(width)")
        }
    }

    @Test(arguments: 0..<5 as Range<UInt64>)
    func `Random loss is counted, and does not narrow a path`(seed: UInt64) throws {
        var path = MeteredPath(seed: seed)
        path.run(seconds: 1_000, width: 1_472, lossPercent: 8)
        let figures = try #require(path.meter.figures)
        #expect(path.smallestLimit == .max && figures.roundTrip == .milliseconds(40))
        #expect(figures.probes == 100 && (1...20).contains(figures.lost))
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `A search that loses probes corrects itself`(seed: UInt64) {
        var path = MeteredPath(seed: seed)
        path.run(seconds: 60, width: 1_252, lossPercent: 10)
        #expect(path.meter.limit == 1_252)
    }

    @Test(arguments: [1_252, 1_472])
    func `An outage changes no limit`(width: Int) {
        var path = MeteredPath()
        path.run(seconds: 5, width: width)
        let limit = path.meter.limit
        path.run(seconds: 60, width: 0)
        #expect(path.meter.limit == limit)
    }

    @Test func `A path without large frames gets a round every ten seconds`() {
        var path = MeteredPath()
        path.run(seconds: 110, width: 1_472, isBusy: false)
        #expect(path.meter.figures?.probes == PathLimits.firstRounds + 10)
    }

    @Test func `The answers to an earlier round do not count`() {
        var path = MeteredPath()
        let probes = path.meter.startRound(fullBytes: fullBytes, now: path.now)
        path.run(seconds: 3, width: 0)
        for probe in probes { path.meter.onAnswer(to: probe, now: path.now) }
        path.run(seconds: 3, width: 0)
        #expect(path.meter.figures?.roundTrip == nil && path.meter.figures?.datagramBytes == nil)
    }
}

extension Pair {
    /// A connected pair in which A has received a frame.
    fileprivate static func talking() throws -> Pair {
        var pair = try Pair()
        try pair.connect()
        _ = pair.deliverToA(try datagram(pair.b.onFrame(frame(from: macB, to: macA, [1]), vni: vni, now: pair.now)))
        return pair
    }

    /// Lets A measure for five seconds, and returns the number of its probes.
    @discardableResult
    fileprivate mutating func measure(width: Int) -> Int {
        var count = 0
        for _ in 0..<20 {
            advance(OverlayLimits.tickTime)
            a.measurePaths([], silent: [], frameBytes: frameBytes, now: now)
            let probes = datagrams(a.takeDirectives())
            count += probes.count
            for probe in probes where probe.count <= width {
                for answer in datagrams(deliverToB(probe)) { _ = deliverToA(answer) }
            }
        }
        return count
    }

    fileprivate mutating func pieces(_ bytes: [UInt8]) -> [[UInt8]] { datagrams(a.onFrame(bytes, vni: vni, now: now)) }
}

@Suite struct NarrowPathTests {
    private let large = frame([UInt8](repeating: 7, count: frameBytes - 34))

    @Test func `Frames are split only while the path is narrow`() throws {
        var pair = try Pair.talking()
        for (width, count) in [(1_472, 1), (1_252, 2), (548, 3), (1_452, 1)] {
            _ = pair.pieces(large)
            pair.measure(width: width)
            let sent = pair.pieces(large)
            #expect(sent.count == count && sent.allSatisfy { $0.count <= width }, "width \(width)")
            #expect(sent.flatMap { frames(pair.deliverToB($0)) } == [large])
            #expect(sent.flatMap { frames(pair.deliverToB($0)) }.isEmpty, "replayed")
        }
    }

    @Test func `A peer that goes back to an older release gets neither probes nor pieces`() throws {
        var pair = try Pair.talking()
        pair.measure(width: 1_252)
        pair.advance(.seconds(1))
        let unmarked = try #require(VXLANHeader(vni: vni)).encoded + frame(from: macB, to: macA, [1])
        pair.b.sendContent(unmarked, kind: .frame, peer: 0, now: pair.now)
        #expect(frames(pair.deliverToA(try datagram(pair.b.takeDirectives()))).count == 1)
        let (probes, sent) = (pair.measure(width: 1_252), pair.pieces(large))
        #expect(probes == 0 && sent.count == 1)
    }

    @Test func `Probes end when the frames end`() throws {
        var pair = try Pair.talking()
        let counts = (0..<10).map { _ in pair.measure(width: 1_472) }
        #expect(counts[0] > 0 && counts[6...].allSatisfy { $0 == 0 })
    }

    @Test func `Other tracks learn the limit`() throws {
        var pair = try Pair.talking()
        let identity = pair.a.identity
        var (first, second) = (
            OverlayInstance(identity: identity, track: 0, of: 2), OverlayInstance(identity: identity, track: 1, of: 2)
        )
        first.onTables(pair.tables(for: nodeA), now: pair.now, using: &pair.random)
        second.onTables(pair.tables(for: nodeA), now: pair.now, using: &pair.random)
        (first.peers, first.indexByKeyID) = (pair.a.peers, pair.a.indexByKeyID)
        pair.a = first
        pair.measure(width: 1_252)
        for message in pair.a.takeMessages() { second.onMessage(message, now: pair.now) }
        #expect(second.largestWholeFrame(toPeer: 0) == 1_212)
    }

    @Test func `A frame in pieces cannot have a foreign source`() throws {
        var pair = try Pair.talking()
        pair.measure(width: 1_252)
        let spoofed = frame(address: IPv4Address(10, 77, 0, 9), [UInt8](repeating: 7, count: 1_300))
        pair.a.sendCopy(spoofed, vni: vni, checksum: .complete, peer: 0, now: pair.now)
        let sent = datagrams(pair.a.takeDirectives())
        let written = sent.flatMap { frames(pair.deliverToB($0)) }
        #expect(sent.count == 2 && written.isEmpty && pair.b.counters[.notOwnedByPeer] == 1)
    }

    @Test func `Incomplete frames are limited in number and in time`() throws {
        var pair = try Pair.talking()
        pair.measure(width: 1_252)
        let sent = (0...PathLimits.partialFrames).map { _ in pair.pieces(large) }
        for pieces in sent { _ = pair.deliverToB(pieces[0]) }
        #expect(frames(pair.deliverToB(sent[1][1])) == [large])
        #expect(frames(pair.deliverToB(sent[0][1])).isEmpty)
        pair.advance(PathLimits.partialFrameTime)
        _ = pair.b.onTick(now: pair.now, wall: pair.wall, using: &pair.random)
        #expect(frames(pair.deliverToB(sent[2][1])).isEmpty)
    }
}

@Suite struct PathFuzzTests {
    @Test func `Shuffled pieces give exactly the frames of which none was lost`() throws {
        let talking = try Pair.talking()
        try Fuzzing.play(rounds: 100) { random, seed in
            var pair = talking
            let limit = Int.random(in: 512...1_500, using: &random)
            pair.a.peers[0].datagramLimit = limit
            var (sent, expected): ([[UInt8]], Set<OverlayDirective>) = ([], [])
            for size in [limit - 74, limit - 73, Int.random(in: 1...9_000, using: &random)] {
                let bytes = frame(random.bytes(size))
                let checksum: InnerChecksum = Bool.random(using: &random) ? .pending : .complete
                var pieces = datagrams(pair.a.onFrame(bytes, vni: vni, checksum: checksum, now: pair.now))
                #expect(pieces.allSatisfy { $0.count <= limit }, "seed \(seed)")
                if Int.random(in: 0..<4, using: &random) == 0 {
                    pieces.remove(at: Int.random(in: pieces.indices, using: &random))
                } else {
                    expected.insert(.writeFrame(bytes, vni: vni, checksum: checksum))
                }
                sent += pieces
            }
            let written = sent.shuffled(using: &random).flatMap { pair.deliverToB($0) }
            #expect(written.count == expected.count && Set(written) == expected, "seed \(seed)")
        }
    }

    @Test func `A probe and its answer survive their encoding`() throws {
        try Fuzzing.play(rounds: 300) { random, seed in
            let size = Int.random(in: PathProbe.smallBytes...65_507, using: &random)
            let probe = PathProbe(round: UInt32.random(in: 0...UInt32.max, using: &random), datagramBytes: size)
            let read = [probe.padded, probe.padded + [0]].map { $0.withUnsafeBytes { PathProbe(padded: $0) } }
            let answer = probe.answer.withUnsafeBytes { PathProbe(answer: $0) }
            #expect(read == [probe, nil] && answer == probe, "seed \(seed)")
        }
    }

    /// A member can seal any content.
    @Test func `Damaged probes and pieces cause no larger answer and no foreign frame`() throws {
        let talking = try Pair.talking()
        let valid = frame([UInt8](repeating: 1, count: 20))
        let content = try #require(VXLANHeader(vni: vni)).encoded + valid
        let pieces = content.withUnsafeBytes { FramePiece.split($0, checksum: .complete, datagramBytes: 70) }
        let probe = PathProbe(round: 1, datagramBytes: 50)
        let messages: [(DatagramHeader.Kind, [UInt8])] =
            [(.pathProbe, probe.padded), (.pathAnswer, probe.answer)] + pieces.map { (.piece, $0.encoded) }
        try Fuzzing.play(rounds: 600) { random, seed in
            var pair = talking
            for (kind, bytes) in messages {
                let bytes = Bool.random(using: &random) ? bytes : random.damaged(bytes)
                pair.a.sendContent(bytes, kind: kind, peer: 0, now: pair.now)
                let sent = try datagram(pair.a.takeDirectives())
                let caused = pair.deliverToB(sent)
                #expect(datagrams(caused).joined().count <= (kind == .pathProbe ? sent.count : 0), "seed \(seed)")
                for frame in frames(caused) {
                    #expect(frame[..<14] == valid[..<14] && frame[26..<30] == valid[26..<30], "seed \(seed)")
                }
            }
        }
    }
}
