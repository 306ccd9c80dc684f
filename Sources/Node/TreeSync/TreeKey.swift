import CSodium
public import Primitives

/// The key of the hashes that sender and receiver compare. Containers do not know it, so they cannot write two blocks
/// with the same hash.
public struct TreeKey: Sendable {
    private static let byteCount = 16

    public let bytes: [UInt8]

    /// A random key.
    public init() {
        bytes = (0..<Self.byteCount).map { _ in UInt8.random(in: .min ... .max) }
    }

    public init(bytes: [UInt8]) throws(Failure) {
        guard bytes.count == Self.byteCount else {
            throw Failure(.invalidArgument, "the key of a copy has \(bytes.count) bytes instead of \(Self.byteCount)")
        }
        self.bytes = bytes
    }

    private init(repeating byte: UInt8) { bytes = Array(repeating: byte, count: Self.byteCount) }

    /// A fixed key, for checksums that only detect damage.
    static let checksums = TreeKey(repeating: 0)

    /// SipHash-2-4 with 128 bits of output.
    func hash(_ data: ArraySlice<UInt8>) -> KeyedHash {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 16) { output in
            guard let start = output.baseAddress else { preconditionFailure("an allocation has an address") }
            data.withUnsafeBufferPointer { input in
                _ = crypto_shorthash_siphashx24(
                    start, input.baseAddress ?? UnsafePointer(start), UInt64(input.count), bytes)
            }
            let raw = UnsafeRawPointer(start)
            return KeyedHash(
                high: raw.loadUnaligned(as: UInt64.self).bigEndian,
                low: raw.loadUnaligned(fromByteOffset: 8, as: UInt64.self).bigEndian)
        }
    }
}

struct KeyedHash: Equatable {
    var high: UInt64
    var low: UInt64

    /// Stands for content that may be anything. No real hash equals it, except by a chance of 2^-128.
    static let unknown = KeyedHash(high: 0, low: 0)
}

extension KeyedHash {
    init(from reader: inout ByteReader) throws(DecodeError) {
        high = try reader.readUInt64()
        low = try reader.readUInt64()
    }

    func write(to writer: inout ByteWriter) {
        writer.write(high)
        writer.write(low)
    }
}
