import ClusterModel
import Primitives

/// An item with the size and digest of its encoding, which are computed once for all its recipients.
struct MeasuredItem: Sendable {
    var item: AssignmentItem
    let bytes: Int
    let digest: UInt64

    init(_ item: AssignmentItem) {
        let encoded = item.serialized()
        self.item = item
        bytes = encoded.count + AssignmentLimits.bytesAroundItem
        digest = AssignmentItem.digest(ofEncoding: encoded)
    }
}

/// Measures items, and remembers the networks: the ingress network lists all nodes, and all nodes get it.
struct ItemMeter: Sendable {
    private var networks: [NetworkID: MeasuredItem] = [:]

    mutating func measured(_ item: AssignmentItem) -> MeasuredItem {
        guard case .network(let network) = item else { return MeasuredItem(item) }
        if let known = networks[network.id], known.item == item { return known }
        let measured = MeasuredItem(item)
        networks[network.id] = measured
        return measured
    }
}

extension AssignmentItem {
    /// A fast hash that is the same in all processes. It is not cryptographic.
    static func digest(ofEncoding bytes: [UInt8]) -> UInt64 {
        // The finalizer of SplitMix64, a bijection: encodings that differ in one word never collide.
        func mixed(_ value: UInt64) -> UInt64 {
            var value = (value ^ value >> 30) &* 0xbf58_476d_1ce4_e5b9
            value = (value ^ value >> 27) &* 0x94d0_49bb_1331_11eb
            return value ^ value >> 31
        }
        return bytes.withUnsafeBytes { bytes in
            let whole = bytes.count & ~7
            var digest = mixed(UInt64(bytes.count))
            for offset in stride(from: 0, to: whole, by: 8) {
                digest = mixed(digest ^ bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian)
            }
            return mixed(digest ^ bytes[whole...].reduce(0) { $0 << 8 | UInt64($1) })
        }
    }
}
