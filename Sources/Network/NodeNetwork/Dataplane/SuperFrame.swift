import OverlayProtocol

/// A frame of up to 64 KiB that the kernel left unsegmented (TSO, USO), and how to segment it.
protocol SegmentedFrame {
    var count: Int { get }
    /// Bytes of the longest segment's frame.
    var largestSegmentBytes: Int { get }
    /// The checksum state of the segments.
    var checksum: InnerChecksum { get }

    /// Writes segment `index` and returns its length; `output` has room for `largestSegmentBytes`.
    func write(_ index: Int, of frame: UnsafeRawBufferPointer, to output: UnsafeMutableRawBufferPointer) -> Int
}

/// An IPv4 super-frame.
///
/// The segments' checksums stay pending: the tunnel authenticates the data, and the receiving kernel computes them only
/// if the packet goes out on a wire.
struct SuperFrame: SegmentedFrame {
    let checksum = InnerChecksum.pending
    let layout: IPv4Layout
    let segmentPayload: Int
    let count: Int

    /// Returns nil if the frame does not match its virtio header.
    ///
    /// - Parameter pathFrameBytes: TCP segments are cut to fit this size, which is cheaper than sending pieces.
    init?(_ header: VirtioHeader, _ frame: UnsafeRawBufferPointer, pathFrameBytes: Int = .max) {
        guard let layout = IPv4Layout(frame, isSuperFrame: true), header.segmentPayload > 0, layout.payloadBytes > 0
        else { return nil }
        switch header.segmentation {
        case .tcp4: guard layout.transport == IPv4Layout.tcp else { return nil }
        case .udp: guard layout.transport == IPv4Layout.udp else { return nil }
        case .none: return nil
        }
        self.layout = layout
        let room = header.segmentation == .tcp4 ? pathFrameBytes - layout.headerBytes : .max
        segmentPayload = min(header.segmentPayload, room)
        count = (layout.payloadBytes + segmentPayload - 1) / segmentPayload
    }

    var largestSegmentBytes: Int { layout.headerBytes + min(segmentPayload, layout.payloadBytes) }

    @inline(__always)
    func write(_ index: Int, of frame: UnsafeRawBufferPointer, to output: UnsafeMutableRawBufferPointer) -> Int {
        let offset = index * segmentPayload
        let payload = min(segmentPayload, layout.payloadBytes - offset)
        let header = layout.headerBytes
        let length = header + payload
        output.copyMemory(from: UnsafeRawBufferPointer(rebasing: frame[..<header]))
        UnsafeMutableRawBufferPointer(rebasing: output[header..<length])
            .copyMemory(from: UnsafeRawBufferPointer(rebasing: frame[header + offset..<header + offset + payload]))
        output.storeBigEndian(UInt16(truncatingIfNeeded: length - IPv4Layout.ethernetBytes), at: 16)
        output.storeBigEndian(frame.bigEndianUInt16(at: 18) &+ UInt16(truncatingIfNeeded: index), at: 18)
        Checksum.setIPv4(output, headerBytes: layout.ipHeaderBytes)
        let transport = layout.transportOffset
        if layout.transport == IPv4Layout.tcp {
            let sequence = frame.bigEndianUInt32(at: transport + 4) &+ UInt32(truncatingIfNeeded: offset)
            output.storeBigEndian(sequence, at: transport + 4)
            // FIN and PSH belong to the last segment, CWR to the first (RFC 3168 section 6.1.2).
            var flags = frame[transport + 13]
            if index < count - 1 { flags &= ~0x09 }
            if index > 0 { flags &= ~0x80 }
            output[transport + 13] = flags
        } else {
            output.storeBigEndian(UInt16(truncatingIfNeeded: 8 + payload), at: transport + 4)
        }
        return length
    }
}

/// A UDP super-frame over IPv6, whose offload the kernel enables together with IPv4's. Its checksums are computed here,
/// because only IPv4 frames may have pending ones.
struct IPv6SuperFrame: SegmentedFrame {
    private static let ethernetBytes = 14
    private static let transportOffset = ethernetBytes + 40
    private static let headerBytes = transportOffset + 8
    private static let udp: UInt8 = 17

    let checksum = InnerChecksum.complete
    let count: Int
    private let segmentPayload: Int
    private let payloadBytes: Int

    /// Returns nil if the frame does not match its virtio header.
    init?(_ header: VirtioHeader, _ frame: UnsafeRawBufferPointer) {
        guard header.segmentation == .udp, header.segmentPayload > 0, frame.count > IPv6SuperFrame.headerBytes,
            frame.bigEndianUInt16(at: 12) == 0x86dd, frame[20] == IPv6SuperFrame.udp
        else { return nil }
        segmentPayload = header.segmentPayload
        payloadBytes = frame.count - IPv6SuperFrame.headerBytes
        count = (payloadBytes + segmentPayload - 1) / segmentPayload
    }

    var largestSegmentBytes: Int { IPv6SuperFrame.headerBytes + min(segmentPayload, payloadBytes) }

    func write(_ index: Int, of frame: UnsafeRawBufferPointer, to output: UnsafeMutableRawBufferPointer) -> Int {
        let (header, transport) = (IPv6SuperFrame.headerBytes, IPv6SuperFrame.transportOffset)
        let offset = index * segmentPayload
        let payload = min(segmentPayload, payloadBytes - offset)
        let length = header + payload
        output.copyMemory(from: UnsafeRawBufferPointer(rebasing: frame[..<header]))
        UnsafeMutableRawBufferPointer(rebasing: output[header..<length])
            .copyMemory(from: UnsafeRawBufferPointer(rebasing: frame[header + offset..<header + offset + payload]))
        let datagramBytes = UInt16(truncatingIfNeeded: 8 + payload)
        output.storeBigEndian(datagramBytes, at: 18)
        output.storeBigEndian(datagramBytes, at: transport + 4)
        // Both addresses, the length and the protocol (RFC 8200 section 8.1).
        let addresses = UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(output)[22..<transport])
        let pseudoHeader = Checksum.sum(
            addresses, startingWith: UInt64(datagramBytes) + UInt64(IPv6SuperFrame.udp))
        output.storeBigEndian(Checksum.folded(pseudoHeader), at: transport + 6)
        let datagram = UnsafeMutableRawBufferPointer(rebasing: output[transport..<length])
        _ = Checksum.complete(datagram, start: 0, offset: 6)
        return length
    }
}
