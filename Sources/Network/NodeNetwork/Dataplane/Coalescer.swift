import CLinux
import OverlayProtocol

/// Joins received TCP segments or UDP packets of one flow into one TAP write, without copying their payloads.
///
/// This does the work of the kernel's GRO, under the same conditions: equal addresses, ports, acknowledgement, window
/// and options, consecutive sequence numbers, and equal sizes except for the last packet. The kernel splits them again
/// for receivers that want single packets. The memory of added frames must stay valid until `flush`.
struct Coalescer: ~Copyable {
    /// The flow being coalesced. Its first packet's headers are in `scratch`, after the virtio header.
    private struct Open {
        var tap: Int32
        var layout: IPv4Layout
        var segmentPayload: Int
        /// Used only for TCP.
        var nextSequence: UInt32
        var payloadBytes: Int
        var segments: Int
    }

    private let scratch: UnsafeMutableRawBufferPointer
    private let slices: UnsafeMutablePointer<overlay_slice>
    private var open: Open?
    private(set) var writes: UInt64 = 0
    private(set) var failedWrites: UInt64 = 0
    private(set) var joinedSegments: UInt64 = 0

    init() {
        scratch = .allocate(
            byteCount: VirtioHeader.byteCount + DataplaneLimits.largestHeaderBytes, alignment: 16)
        slices = .allocate(capacity: DataplaneLimits.coalescedSlices)
    }

    deinit {
        scratch.deallocate()
        slices.deallocate()
    }

    private var headers: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(rebasing: scratch[VirtioHeader.byteCount...])
    }

    /// Adds a frame for `tap`. `joinsUDP` says whether the kernel can split joined UDP packets. Returns false if the
    /// frame's headers contradict its pending checksum.
    mutating func add(
        _ frame: UnsafeMutableRawBufferPointer, checksum: InnerChecksum, tap: Int32, joinsUDP: Bool
    ) -> Bool {
        guard checksum == .pending else {
            flush()
            writeAlone(frame, VirtioHeader(), tap: tap)
            return true
        }
        let raw = UnsafeRawBufferPointer(frame)
        guard let layout = IPv4Layout(raw) else { return false }
        if layout.transport == IPv4Layout.udp ? joinsUDP && isJoinableUDP(raw, layout) : isJoinableTCP(raw, layout) {
            if !join(raw, layout, tap: tap) {
                flush()
                begin(raw, layout, tap: tap)
            }
            let isPushed = layout.transport == IPv4Layout.tcp && raw[47] & TCPFlags.push != 0
            if isPushed || layout.payloadBytes < (open?.segmentPayload ?? 0) { flush() }
            return true
        }
        flush()
        Checksum.setPseudoHeader(
            frame, layout, transportBytes: layout.transportHeaderBytes + layout.payloadBytes)
        var header = VirtioHeader()
        header.pendingChecksum = VirtioHeader.PendingChecksum(
            start: layout.transportOffset, offset: layout.checksumOffset)
        writeAlone(frame, header, tap: tap)
        return true
    }

    private enum TCPFlags {
        static let acknowledge: UInt8 = 0x10
        static let push: UInt8 = 0x08
    }

    @inline(__always)
    private func isJoinableTCP(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout) -> Bool {
        layout.ipHeaderBytes == 20 && layout.payloadBytes > 0
            && frame[47] & ~TCPFlags.push == TCPFlags.acknowledge
    }

    /// Requires that the UDP length agrees with the IP length, because it is recomputed for the joined packet.
    @inline(__always)
    private func isJoinableUDP(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout) -> Bool {
        layout.ipHeaderBytes == 20 && layout.payloadBytes > 0
            && Int(frame.bigEndianUInt16(at: 38)) == layout.transportHeaderBytes + layout.payloadBytes
    }

    private mutating func begin(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout, tap: Int32) {
        headers.copyMemory(from: UnsafeRawBufferPointer(rebasing: frame[..<layout.headerBytes]))
        open = Open(
            tap: tap, layout: layout, segmentPayload: layout.payloadBytes,
            nextSequence: frame.bigEndianUInt32(at: 38) &+ UInt32(truncatingIfNeeded: layout.payloadBytes),
            payloadBytes: layout.payloadBytes, segments: 1)
        addSlice(frame, layout, at: 1)
    }

    private mutating func join(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout, tap: Int32) -> Bool {
        guard var flow = open, flow.tap == tap, flow.segments < DataplaneLimits.coalescedSegments,
            layout.headerBytes == flow.layout.headerBytes, layout.payloadBytes <= flow.segmentPayload,
            layout.headerBytes + flow.payloadBytes + layout.payloadBytes - IPv4Layout.ethernetBytes
                <= DataplaneLimits.largestPacketBytes,
            hasSameAddresses(frame),
            layout.transport == IPv4Layout.tcp
                ? frame.bigEndianUInt32(at: 38) == flow.nextSequence && hasSameTCPHeader(frame, layout)
                : hasFollowingID(frame, flow.segments)
        else { return false }
        flow.segments += 1
        flow.payloadBytes += layout.payloadBytes
        flow.nextSequence &+= UInt32(truncatingIfNeeded: layout.payloadBytes)
        open = flow
        addSlice(frame, layout, at: flow.segments)
        if layout.transport == IPv4Layout.tcp { headers[47] |= frame[47] & TCPFlags.push }
        return true
    }

    /// Compares the Ethernet header, the ports, and the IP header except for length, identification and checksum.
    @inline(__always)
    private func hasSameAddresses(_ frame: UnsafeRawBufferPointer) -> Bool {
        let first = UnsafeRawBufferPointer(headers)
        return frame.bigEndianUInt64(at: 0) == first.bigEndianUInt64(at: 0)
            && frame.bigEndianUInt64(at: 8) == first.bigEndianUInt64(at: 8)
            && frame.bigEndianUInt32(at: 20) == first.bigEndianUInt32(at: 20)
            && frame.bigEndianUInt64(at: 26) == first.bigEndianUInt64(at: 26)
            && frame.bigEndianUInt32(at: 34) == first.bigEndianUInt32(at: 34)
    }

    /// Compares the acknowledgement number, header length, window and options with those of the first segment.
    @inline(__always)
    private func hasSameTCPHeader(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout) -> Bool {
        let first = UnsafeRawBufferPointer(headers)
        guard frame.bigEndianUInt32(at: 42) == first.bigEndianUInt32(at: 42), frame[46] == first[46],
            frame.bigEndianUInt16(at: 48) == first.bigEndianUInt16(at: 48)
        else { return false }
        for offset in stride(from: 54, to: layout.headerBytes, by: 4)
        where frame.bigEndianUInt32(at: offset) != first.bigEndianUInt32(at: offset) { return false }
        return true
    }

    /// Whether the IP identification continues the flow's sequence, or DF makes it meaningless (RFC 6864). When the
    /// kernel splits the packets again, it numbers them consecutively from the first one.
    @inline(__always)
    private func hasFollowingID(_ frame: UnsafeRawBufferPointer, _ index: Int) -> Bool {
        let first = UnsafeRawBufferPointer(headers).bigEndianUInt16(at: 18)
        return frame[20] & 0x40 != 0
            || frame.bigEndianUInt16(at: 18) == first &+ UInt16(truncatingIfNeeded: index)
    }

    private func addSlice(_ frame: UnsafeRawBufferPointer, _ layout: IPv4Layout, at index: Int) {
        let payload = UnsafeRawBufferPointer(
            rebasing: frame[layout.headerBytes..<layout.headerBytes + layout.payloadBytes])
        slices[index] = overlay_slice(base: payload.baseAddress, length: payload.count)
    }

    /// Writes the pending packet.
    mutating func flush() {
        guard let flow = open, let base = scratch.baseAddress else { return }
        open = nil
        let layout = flow.layout
        var header = VirtioHeader()
        header.pendingChecksum = VirtioHeader.PendingChecksum(
            start: layout.transportOffset, offset: layout.checksumOffset)
        if flow.segments > 1 {
            header.segmentation = layout.transport == IPv4Layout.tcp ? .tcp4 : .udp
            header.segmentPayload = flow.segmentPayload
            header.headerLength = layout.headerBytes
            joinedSegments += UInt64(flow.segments)
        }
        header.write(to: base)
        let packetBytes = layout.headerBytes - IPv4Layout.ethernetBytes + flow.payloadBytes
        headers.storeBigEndian(UInt16(truncatingIfNeeded: packetBytes), at: 16)
        Checksum.setIPv4(headers, headerBytes: layout.ipHeaderBytes)
        if layout.transport == IPv4Layout.udp {
            headers.storeBigEndian(UInt16(truncatingIfNeeded: packetBytes - layout.ipHeaderBytes), at: 38)
        }
        Checksum.setPseudoHeader(headers, layout, transportBytes: packetBytes - layout.ipHeaderBytes)
        slices[0] = overlay_slice(base: base, length: VirtioHeader.byteCount + layout.headerBytes)
        write(flow.segments + 1, tap: flow.tap)
    }

    /// Writes one frame immediately, without flushing the pending packet.
    mutating func writeAlone(_ frame: UnsafeMutableRawBufferPointer, _ header: VirtioHeader, tap: Int32) {
        guard let base = scratch.baseAddress else { return }
        header.write(to: base)
        slices[0] = overlay_slice(base: base, length: VirtioHeader.byteCount)
        slices[1] = overlay_slice(base: frame.baseAddress, length: frame.count)
        write(2, tap: tap)
    }

    private mutating func write(_ count: Int, tap: Int32) {
        writes += 1
        if overlay_tap_write(tap, slices, Int32(count)) < 0 { failedWrites += 1 }
    }
}
