public import ClusterModel
public import Primitives

/// A digest of assignments that many nodes share. An agent registers with those that it has, and the leader leaves out
/// the parts that match: otherwise each change of leader would send every endpoint to every node of its network.
public struct ViewDigest: Hashable, Sendable {
    public enum Part: Hashable, Comparable, Sendable {
        /// The overlay's other nodes.
        case peers
        /// A network, with the endpoints of its tasks and services.
        case network(NetworkID)
    }

    public var part: Part
    /// The wrapping sum of the items' ``AssignmentItem/digest``.
    public var value: UInt64

    public init(_ part: Part, value: UInt64) {
        self.part = part
        self.value = value
    }
}

extension ViewDigest: StructMessage {
    public static let blank = ViewDigest(.peers, value: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var network: NetworkID? = if case .network(let id) = part { id } else { nil }
        try coder.field(1, "network", &network)
        part = network.map(Part.network) ?? .peers
        try coder.fixed(2, "value", &value)
    }
}

extension AssignmentKey {
    /// Nil for the items that are specific to a node.
    public var viewPart: ViewDigest.Part? {
        switch self {
        case .network(let id), .endpoint(let id, _), .service(let id, _): .network(id)
        case .peer: .peers
        case .secret, .config, .volume, .http, .task: nil
        }
    }
}

extension AssignmentItem {
    public var digest: UInt64 { Self.digest(ofEncoding: serialized()) }

    /// A fast hash that is the same in all processes. It is not cryptographic.
    public static func digest(ofEncoding bytes: [UInt8]) -> UInt64 {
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
