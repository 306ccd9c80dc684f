import Glibc
import Primitives
import Testing

@testable import NodeNetwork
@testable import OverlayProtocol

/// A frame with correct lengths and no meaningful TCP checksum, as the kernel leaves it to the hardware.
struct TCPFrame {
    var sequence: UInt32 = 1_000
    var acknowledgement: UInt32 = 77
    var flags: UInt8 = 0x10
    var window: UInt16 = 512
    var identification: UInt16 = 9
    var sourcePort: UInt16 = 40_000
    var options: [UInt8] = []
    var payload: [UInt8]

    var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(bytes: [2, 0x42, 10, 77, 0, 3, 2, 0x42, 10, 77, 0, 2, 8, 0])
        writer.write(bytes: [0x45, 0])
        writer.write(UInt16(40 + options.count + payload.count))
        writer.write(identification)
        writer.write(bytes: [0x40, 0, 64, 6, 0, 0, 10, 77, 0, 2, 10, 77, 0, 3])
        writer.write(sourcePort)
        writer.write(UInt16(5201))
        writer.write(sequence)
        writer.write(acknowledgement)
        writer.write(bytes: [UInt8(20 + options.count) << 2, flags])
        writer.write(window)
        writer.write(bytes: [0, 0, 0, 0])
        writer.write(bytes: options)
        writer.write(bytes: payload)
        var result = writer.bytes
        result.withUnsafeMutableBytes { Checksum.setIPv4($0, headerBytes: 20) }
        return result
    }
}

func superHeader(_ kind: VirtioHeader.Segmentation, _ size: Int) -> VirtioHeader {
    var header = VirtioHeader()
    header.segmentation = kind
    header.segmentPayload = size
    header.pendingChecksum = .init(start: 34, offset: kind == .tcp4 ? 16 : 6)
    return header
}

func segments(of frame: [UInt8], _ header: VirtioHeader) throws -> [[UInt8]] {
    try frame.withUnsafeBytes { raw in
        let plan = try #require(SuperFrame(header, raw))
        return (0..<plan.count).map { index in
            var output = [UInt8](repeating: 0, count: plan.largestSegmentBytes)
            let length = output.withUnsafeMutableBytes { plan.write(index, of: raw, to: $0) }
            return Array(output[..<length])
        }
    }
}

/// A UDP frame like ``TCPFrame``. Don't Fragment is set unless `flags` clears it.
struct UDPFrame {
    var identification: UInt16 = 9
    var flags: UInt8 = 0x40
    var destination: UInt8 = 3
    var sourcePort: UInt16 = 40_000
    /// The UDP header's length field; nil for the correct value.
    var length: UInt16?
    var payload: [UInt8]

    var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(bytes: [2, 0x42, 10, 77, 0, destination, 2, 0x42, 10, 77, 0, 2, 8, 0])
        writer.write(bytes: [0x45, 0])
        writer.write(UInt16(28 + payload.count))
        writer.write(identification)
        writer.write(bytes: [flags, 0, 64, 17, 0, 0, 10, 77, 0, 2, 10, 77, 0, destination])
        writer.write(sourcePort)
        writer.write(UInt16(5201))
        writer.write(length ?? UInt16(8 + payload.count))
        writer.write(bytes: [0, 0])
        writer.write(bytes: payload)
        var result = writer.bytes
        result.withUnsafeMutableBytes { Checksum.setIPv4($0, headerBytes: 20) }
        return result
    }
}

/// A packet socket pair stands for the TAP: one write, one message.
final class FakeTAP {
    let writer: Int32
    private let reader: Int32

    init() throws {
        var pair: [Int32] = [0, 0]
        #expect(socketpair(AF_UNIX, Int32(SOCK_SEQPACKET.rawValue), 0, &pair) == 0)
        (writer, reader) = (pair[0], pair[1])
        var size: Int32 = 1 << 20
        setsockopt(writer, SOL_SOCKET, SO_SNDBUF, &size, 4)
    }

    deinit {
        close(writer)
        close(reader)
    }

    func read() -> (header: VirtioHeader, frame: [UInt8])? {
        var buffer = [UInt8](repeating: 0, count: 70_000)
        let count = recv(reader, &buffer, buffer.count, Int32(MSG_DONTWAIT))
        guard count > 0, let header = buffer.withUnsafeBytes({ VirtioHeader($0) }) else { return nil }
        return (header, Array(buffer[VirtioHeader.byteCount..<count]))
    }

    func readAll() -> [(header: VirtioHeader, frame: [UInt8])] {
        var result: [(header: VirtioHeader, frame: [UInt8])] = []
        while let next = read() { result.append(next) }
        return result
    }
}

private func coalesced(
    _ frames: [[UInt8]], checksum: InnerChecksum = .pending, joinsUDP: Bool = true
) throws -> [(VirtioHeader, [UInt8])] {
    let tap = try FakeTAP()
    var coalescer = Coalescer()
    var memory = frames.map { source in
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: source.count, alignment: 1)
        copy.copyBytes(from: source)
        return copy
    }
    var written: [(VirtioHeader, [UInt8])] = []
    for frame in memory {
        let isTaken = coalescer.add(frame, checksum: checksum, tap: tap.writer, joinsUDP: joinsUDP)
        #expect(isTaken)
        // Read immediately, because a write to a full socket blocks.
        written += tap.readAll().map { ($0.header, $0.frame) }
    }
    coalescer.flush()
    memory.forEach { $0.deallocate() }
    memory = []
    return written + tap.readAll().map { ($0.header, $0.frame) }
}

func payload(_ count: Int, _ seed: UInt64 = 1) -> [UInt8] {
    var random = SeededRandom(seed: seed)
    return (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
}

@Suite struct SegmentationTests {
    @Test(arguments: [
        ("6.5.0-1-amd64\n", true), ("6.10.3", true), ("7.0", true), ("6.4.16", false), ("6.2-rc1", false), ("", false),
    ])
    func udpCoalescingNeedsLinux65OrLater(release: String, isRight: Bool) {
        #expect(Dataplane.cutsJoinedUDP(kernel: release) == isRight)
    }

    @Test func aSuperFrameBecomesSegmentsThatFollowEachOther() throws {
        let frame = TCPFrame(flags: 0x99, payload: payload(3_500)).bytes
        let result = try segments(of: frame, superHeader(.tcp4, 1_400))
        #expect(result.map(\.count) == [1_454, 1_454, 754])
        for (index, segment) in result.enumerated() {
            let expected = TCPFrame(
                sequence: 1_000 + UInt32(index * 1_400), flags: [0x90, 0x10, 0x19][index],
                identification: 9 + UInt16(index),
                payload: Array(payload(3_500)[index * 1_400..<min(3_500, (index + 1) * 1_400)]))
            #expect(segment == expected.bytes, "segment \(index)")
        }
    }

    @Test func everyIPHeaderChecksumIsRight() throws {
        for segment in try segments(of: TCPFrame(payload: payload(60_000)).bytes, superHeader(.tcp4, 1_378)) {
            let sum = segment[14..<34].withUnsafeBytes { Checksum.folded(Checksum.sum($0)) }
            #expect(sum == 0xffff)
        }
    }

    @Test func aUDPSuperFrameIsSegmented() throws {
        let content = payload(2_500)
        var frame = TCPFrame(payload: []).bytes[..<34] + [0x9c, 0x40, 0x14, 0x51, 0, 0, 0, 0] + content
        frame[23] = 17
        let result = try segments(of: Array(frame), superHeader(.udp, 1_000))
        #expect(result.map(\.count) == [1_042, 1_042, 542])
        #expect(result.map { UInt16($0[38]) << 8 | UInt16($0[39]) } == [1_008, 1_008, 508])
        #expect(result.flatMap { $0[42...] } == content)
    }

    @Test func anIPv6UDPSuperFrameIsSegmentedWithCompleteChecksums() throws {
        let content = payload(2_500)
        let addresses = [UInt8](repeating: 0xfd, count: 16) + [UInt8](repeating: 0xfe, count: 16)
        let head: [UInt8] = [UInt8](repeating: 2, count: 12) + [0x86, 0xdd, 0x60, 0, 0, 0, 0, 0, 17, 64]
        let frame = head + addresses + [0x9c, 0x40, 0x14, 0x51, 0, 0, 0, 0] + content
        var header = superHeader(.udp, 1_000)
        header.pendingChecksum = .init(start: 54, offset: 6)
        let result = try frame.withUnsafeBytes { raw in
            let plan = try #require(IPv6SuperFrame(header, raw))
            return (0..<plan.count).map { index in
                [UInt8](unsafeUninitializedCapacity: plan.largestSegmentBytes) { buffer, count in
                    count = plan.write(index, of: raw, to: UnsafeMutableRawBufferPointer(buffer))
                }
            }
        }
        #expect(result.map(\.count) == [1_062, 1_062, 562] && result.flatMap { $0[62...] } == content)
        for segment in result {
            let length = [segment[18], segment[19]]
            #expect(length == [segment[58], segment[59]])
            let summed = addresses + [0, 17] + length + segment[54...]
            #expect(summed.withUnsafeBytes { Checksum.folded(Checksum.sum($0)) } == 0xffff)
        }
        #expect(frame.withUnsafeBytes { SuperFrame(header, $0) } == nil)
    }

    @Test func malformedSuperFramesAreRejected() {
        let good = TCPFrame(payload: payload(3_000)).bytes
        func plan(_ bytes: [UInt8], _ header: VirtioHeader) -> SuperFrame? {
            bytes.withUnsafeBytes { SuperFrame(header, $0) }
        }
        #expect(plan(good, superHeader(.tcp4, 0)) == nil)
        #expect(plan(good, superHeader(.udp, 1_000)) == nil)
        #expect(plan(Array(good[..<50]), superHeader(.tcp4, 1_000)) == nil)
        var fragment = good
        fragment[20] = 0x20
        #expect(plan(fragment, superHeader(.tcp4, 1_000)) == nil)
        for length in 0..<60 { _ = plan(Array(good[..<length]), superHeader(.tcp4, 100)) }
    }

    @Test func aPendingChecksumIsCompletedCorrectly() throws {
        var frame = TCPFrame(payload: payload(333)).bytes
        let layout = try #require(frame.withUnsafeBytes { IPv4Layout($0) })
        frame.withUnsafeMutableBytes { memory in
            Checksum.setPseudoHeader(memory, layout, transportBytes: 20 + 333)
            #expect(Checksum.complete(memory, start: 34, offset: 16))
            #expect(!Checksum.complete(memory, start: 380, offset: 16))
        }
        let pseudo: [UInt8] = [10, 77, 0, 2, 10, 77, 0, 3, 0, 6, UInt8((20 + 333) >> 8), UInt8((20 + 333) & 0xff)]
        let sum = (pseudo + frame[34...]).withUnsafeBytes { Checksum.folded(Checksum.sum($0)) }
        #expect(sum == 0xffff)
    }
}

@Suite struct CoalescingTests {
    /// Coalescing reverses segmentation: the bytes are the same except for the checksum fields.
    @Test(arguments: [1_400, 536, 8_900], [1, 1_400, 1_401, 30_000, 60_000])
    func segmentsBecomeTheSuperFrameAgain(size: Int, total: Int) throws {
        let original = TCPFrame(flags: 0x18, options: [1, 1, 8, 10] + payload(8), payload: payload(total)).bytes
        let cut = try segments(of: original, superHeader(.tcp4, size))
        let written = try coalesced(cut)
        let limit = DataplaneLimits.coalescedSegments
        #expect(written.count == (cut.count + limit - 1) / limit)
        guard cut.count <= limit, let (header, frame) = written.first else { return }
        #expect(Array(frame[..<50]) == Array(original[..<50]))
        #expect(Array(frame[52...]) == Array(original[52...]))
        #expect(header.segmentation == (cut.count > 1 ? .tcp4 : .none))
        #expect(header.segmentPayload == (cut.count > 1 ? size : 0))
        #expect(header.pendingChecksum == .init(start: 34, offset: 16))
    }

    @Test func mismatchedTCPSegmentsAreNotCoalesced() throws {
        let first = TCPFrame(sequence: 0, payload: payload(100))
        var next = TCPFrame(sequence: 100, payload: payload(100))
        #expect(try coalesced([first.bytes, next.bytes]).count == 1)
        let changes: [(String, (inout TCPFrame) -> Void)] = [
            ("gap", { $0.sequence = 101 }), ("acknowledgement", { $0.acknowledgement = 78 }),
            ("window", { $0.window = 513 }), ("port", { $0.sourcePort = 40_001 }), ("flags", { $0.flags = 0x11 }),
            ("options", { $0.options = [1, 1, 1, 1] }), ("longer", { $0.payload = payload(101) }),
        ]
        for (what, change) in changes {
            var other = next
            change(&other)
            let written = try coalesced([first.bytes, other.bytes])
            #expect(written.count == 2, "\(what)")
            #expect(written.allSatisfy { $0.0.segmentation == .none }, "\(what)")
        }
        next.flags = 0x18
        let third = TCPFrame(sequence: 200, payload: payload(100))
        #expect(try coalesced([first.bytes, next.bytes, third.bytes]).map(\.1.count) == [254, 154])
        let short = TCPFrame(sequence: 100, payload: payload(50))
        let after = TCPFrame(sequence: 150, payload: payload(50))
        #expect(try coalesced([first.bytes, short.bytes, after.bytes]).map(\.1.count) == [204, 104])
    }

    @Test func udpPacketsSurviveCoalescingAndSegmentation() throws {
        let packets = (0..<40).map { index in
            UDPFrame(identification: 9 + UInt16(index), payload: payload(index < 39 ? 1_370 : 200, UInt64(index))).bytes
        }
        let written = try coalesced(packets)
        #expect(written.count == 1)
        let (header, frame) = try #require(written.first)
        #expect(header.segmentation == .udp && header.segmentPayload == 1_370 && header.headerLength == 42)
        #expect(header.pendingChecksum == .init(start: 34, offset: 6))
        let total = 39 * 1_370 + 200
        #expect(frame.count == 42 + total && frame.withUnsafeBytes { Int($0.bigEndianUInt16(at: 38)) } == 8 + total)
        // The checksum fields are still those of the coalesced packet; the kernel or the tunnel's receiver computes
        // them.
        let again = try segments(of: frame, header)
        #expect(again.count == packets.count)
        #expect(zip(again, packets).allSatisfy { $0[..<40] == $1[..<40] && $0[42...] == $1[42...] })
    }

    @Test func mismatchedUDPPacketsAreNotCoalesced() throws {
        let first = UDPFrame(payload: payload(1_000)).bytes
        let changes: [(String, (inout UDPFrame) -> Void)] = [
            ("destination", { $0.destination = 4 }), ("port", { $0.sourcePort = 40_001 }),
            ("longer", { $0.payload = payload(1_001) }), ("may be fragmented", { $0.flags = 0 }),
            ("other length", { $0.length = 900 }), ("empty", { $0.payload = [] }),
        ]
        for (what, change) in changes {
            var other = UDPFrame(payload: payload(1_000, 2))
            change(&other)
            let written = try coalesced([first, other.bytes])
            #expect(written.map(\.1.count) == [first.count, other.bytes.count], "\(what)")
            #expect(written.allSatisfy { $0.0.segmentation == .none }, "\(what)")
        }
        // Packets that may be fragmented need consecutive identifications.
        func fragile(_ identification: UInt16) -> [UInt8] {
            UDPFrame(identification: identification, flags: 0, payload: payload(1_000)).bytes
        }
        #expect(try coalesced([fragile(65_535), fragile(0)]).count == 1)
        #expect(try coalesced([fragile(7), fragile(9)]).count == 2)
        let tcp = TCPFrame(payload: payload(1_000)).bytes
        #expect(try coalesced([first, tcp, first]).count == 3)
    }

    /// For any input, segmenting the written frames as the kernel does gives the original frames in order.
    @Test(arguments: 1...6) func nothingIsLostOrReordered(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var sequences: [UInt32] = [0, .max - 5_000, 77]
        let frames = (0..<60).map { _ in
            let flow = Int(random.next(upperBound: UInt64(3)))
            let content = payload([0, 1, 600, 1_370, 1_370, 1_370][Int(random.next(upperBound: UInt64(6)))], seed)
            let port = UInt16(40_000 + flow)
            guard random.next(upperBound: UInt64(8)) > 2 else {
                return UDPFrame(sourcePort: port, payload: content).bytes
            }
            defer { sequences[flow] &+= UInt32(content.count) }
            let flags: UInt8 = random.next(upperBound: UInt64(9)) == 0 ? 0x18 : 0x10
            return TCPFrame(sequence: sequences[flow], flags: flags, sourcePort: port, payload: content).bytes
        }
        // Runs of one flow, as they come from a sender.
        let runs = frames.flatMap { frame in
            Array(repeating: frame, count: frame[23] == 17 ? 1 + Int(random.next(upperBound: UInt64(70))) : 1)
        }
        let written = try coalesced(runs)
        let again = try written.flatMap { header, frame in
            header.segmentation == .none ? [frame] : try segments(of: frame, header)
        }
        /// The frame without IP identification and checksums.
        func essence(_ frame: [UInt8]) -> [UInt8] {
            let checksum = frame[23] == 17 ? 40 : 50
            return Array(frame[..<18] + frame[20..<24] + frame[26..<checksum] + frame[(checksum + 2)...])
        }
        #expect(written.count < runs.count / 2)
        #expect(again.count == runs.count)
        #expect(zip(again, runs).allSatisfy { essence($0) == essence($1) })
    }

    /// Kernels before Linux 6.2 do not accept coalesced UDP packets, and 6.2 to 6.4 split them incorrectly.
    @Test func udpPacketsAreNotCoalescedWithoutKernelSupport() throws {
        let packets = (0..<3).map { UDPFrame(payload: payload(100, $0)).bytes }
        let written = try coalesced(packets, joinsUDP: false)
        #expect(written.map { $0.1[42...] } == packets.map { $0[42...] })
        #expect(
            written.allSatisfy { $0.0.segmentation == .none && $0.0.pendingChecksum == .init(start: 34, offset: 6) })
    }

    @Test func completeFramesPassUntouchedAndUnmarked() throws {
        let frames = [TCPFrame(payload: payload(10)).bytes, TCPFrame(sequence: 1_010, payload: payload(10)).bytes]
        let written = try coalesced(frames, checksum: .complete)
        #expect(written.map(\.1) == frames)
        #expect(written.allSatisfy { $0.0 == VirtioHeader() })
    }

    @Test func aPendingChecksumOnAnICMPOrTruncatedFrameIsRejected() throws {
        let tap = try FakeTAP()
        var coalescer = Coalescer()
        var icmp = TCPFrame(payload: payload(10)).bytes
        icmp[23] = 1
        var cut = Array(TCPFrame(payload: payload(10)).bytes[..<40])
        let results = [
            icmp.withUnsafeMutableBytes { coalescer.add($0, checksum: .pending, tap: tap.writer, joinsUDP: true) },
            cut.withUnsafeMutableBytes { coalescer.add($0, checksum: .pending, tap: tap.writer, joinsUDP: true) },
        ]
        #expect(results == [false, false])
        #expect(tap.read() == nil)
    }
}
