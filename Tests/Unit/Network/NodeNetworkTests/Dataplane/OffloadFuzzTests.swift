import Glibc
import Primitives
import TestSupport
import Testing

@testable import NodeNetwork
@testable import OverlayProtocol

/// Segmentation and coalescing of arbitrary frames, from containers and from other nodes.
@Suite struct OffloadFuzzTests {
    /// A frame's packet, with the fields zeroed that coalescing and segmentation regenerate: the IP identification and
    /// both checksums. The urgent pointer is zeroed too; it is irrelevant, because segments with URG are not coalesced.
    private func essence(_ frame: [UInt8]) throws -> [UInt8] {
        let layout = try #require(frame.withUnsafeBytes { IPv4Layout($0) })
        // Padding may follow the packet.
        var packet = Array(frame[..<(layout.headerBytes + layout.payloadBytes)])
        let checksum = layout.transportOffset + layout.checksumOffset
        for index in [18, 19, 24, 25, checksum, checksum + 1] { packet[index] = 0 }
        if layout.transport == IPv4Layout.tcp { packet[checksum + 2...checksum + 3] = [0, 0] }
        return packet
    }

    /// Generates consecutive packets in a few flows, some of them corrupt.
    private func frames(_ random: inout SeededRandom) -> [[UInt8]] {
        var sequence = UInt32.random(in: 0 ... .max, using: &random)
        var identification = UInt16.random(in: 0 ... .max, using: &random)
        let size = Int.random(in: 1...200, using: &random)
        let isTCP = Bool.random(using: &random)
        return (0..<Int.random(in: 1...12, using: &random)).map { _ in
            let isLast = Int.random(in: 0..<5, using: &random) == 0
            let content = random.bytes(isLast ? Int.random(in: 0...size, using: &random) : size)
            defer { (sequence, identification) = (sequence &+ UInt32(content.count), identification &+ 1) }
            let frame =
                isTCP
                ? TCPFrame(sequence: sequence, flags: isLast ? 0x18 : 0x10, payload: content).bytes
                : UDPFrame(identification: identification, flags: isLast ? 0 : 0x40, payload: content).bytes
            return Int.random(in: 0..<4, using: &random) == 0 ? random.damaged(frame) : frame
        }
    }

    @Test func coalescingThenSegmentingRestoresTheFrames() throws {
        let tap = try FakeTAP()
        try Fuzzing.play(rounds: 300) { random, seed in
            var coalescer = Coalescer()
            var (sent, memory): ([[UInt8]], [UnsafeMutableRawBufferPointer]) = ([], [])
            defer { memory.forEach { $0.deallocate() } }
            for frame in frames(&random) {
                let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: frame.count, alignment: 1)
                copy.copyBytes(from: frame)
                memory.append(copy)
                let isWhole = frame.withUnsafeBytes { IPv4Layout($0) } != nil
                let isTaken = coalescer.add(copy, checksum: .pending, tap: tap.writer, joinsUDP: true)
                #expect(isTaken == isWhole, "seed \(seed): \(frame)")
                if isTaken { sent.append(frame) }
            }
            coalescer.flush()
            let again = try tap.readAll().flatMap { header, frame in
                header.segmentation == .none ? [frame] : try segments(of: frame, header)
            }
            #expect(try again.map(essence) == sent.map(essence), "seed \(seed)")
        }
    }

    @Test func aFuzzedSuperFrameIsSegmentedCompletelyOrRejected() throws {
        try Fuzzing.play(rounds: 300) { random, seed in
            let isTCP = Bool.random(using: &random)
            let content = random.bytes(Int.random(in: 0...900, using: &random))
            let valid = isTCP ? TCPFrame(payload: content).bytes : UDPFrame(payload: content).bytes
            let frame = Bool.random(using: &random) ? valid : random.damaged(valid)
            let size = [0, 1, 7, 100, 1_400, 65_535].randomElement(using: &random) ?? 0
            let header = superHeader(isTCP ? .tcp4 : .udp, size)
            guard frame.withUnsafeBytes({ SuperFrame(header, $0) }) != nil else { return }
            let pieces = try segments(of: frame, header)
            let layouts = pieces.map { piece in piece.withUnsafeBytes { IPv4Layout($0) } }
            #expect(layouts.allSatisfy { $0.map { $0.payloadBytes <= size } ?? false }, "seed \(seed): \(frame)")
            let first = try #require(layouts.first ?? nil)
            let joined = pieces.flatMap { $0[first.headerBytes...] }
            #expect(joined.elementsEqual(frame[first.headerBytes...]), "seed \(seed): \(frame)")
        }
    }

    /// The virtio header that precedes each frame from a TAP, and the checksum that it marks as pending.
    @Test func aVirtioHeaderRoundTripsAndChecksumOffsetsAreBoundsChecked() throws {
        try Fuzzing.play(rounds: 1_000) { random, seed in
            let bytes = random.bytes(Int.random(in: 0...12, using: &random))
            guard let header = bytes.withUnsafeBytes({ VirtioHeader($0) }) else { return }
            var written = [UInt8](repeating: 0, count: VirtioHeader.byteCount)
            written.withUnsafeMutableBytes { if let base = $0.baseAddress { header.write(to: base) } }
            #expect(written.withUnsafeBytes { VirtioHeader($0) } == header, "seed \(seed)")
            let (start, offset) = (Int.random(in: 0...80, using: &random), Int.random(in: 0...80, using: &random))
            var frame = random.bytes(Int.random(in: 0...100, using: &random))
            let isMade = frame.withUnsafeMutableBytes { Checksum.complete($0, start: start, offset: offset) }
            #expect(isMade == (start + offset + 2 <= frame.count), "seed \(seed)")
        }
    }
}
