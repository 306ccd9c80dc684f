import OverlayProtocol

/// Packets for another thread, stored contiguously.
///
// @unchecked: the filling thread hands it over once, and only the receiving thread accesses it afterwards.
final class Parcel: @unchecked Sendable {
    enum Kind: Sendable {
        /// As read from a TAP, with its virtio header.
        case frame(vni: UInt32)
        case datagram(from: UnderlayEndpoint?)
    }

    private let memory = UnsafeMutableRawBufferPointer.allocate(
        byteCount: DataplaneLimits.parcelBytes, alignment: 64)
    private var used = 0
    private var packets: [(kind: Kind, length: Int)] = []

    deinit { memory.deallocate() }

    var count: Int { packets.count }

    /// Returns false if the parcel is full. An empty one has room for any packet.
    func add(_ packet: UnsafeRawBufferPointer, _ kind: Kind) -> Bool {
        guard used + packet.count <= memory.count else { return false }
        UnsafeMutableRawBufferPointer(rebasing: memory[used...]).copyMemory(from: packet)
        used += packet.count
        packets.append((kind, packet.count))
        return true
    }

    /// The buffers are valid for the lifetime of this object.
    func forEach(_ body: (UnsafeMutableRawBufferPointer, Kind) -> Void) {
        var offset = 0
        for packet in packets {
            body(UnsafeMutableRawBufferPointer(rebasing: memory[offset..<offset + packet.length]), packet.kind)
            offset += packet.length
        }
    }
}
