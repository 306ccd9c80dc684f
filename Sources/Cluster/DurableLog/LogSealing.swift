import Primitives
import Sealing

/// The key and salt that seal all writes from one opening of the log.
///
/// Each opening needs a new salt: a nonce is the salt and a counter that restarts at every opening. The batch number
/// cannot serve as the counter, because a batch that replaces a torn one gets the same number.
public struct LogSealing: Sendable {
    let key: LogKey
    let salt: UInt128

    /// - Parameter salt: random and unique to this opening; need not be secret.
    public init(key: LogKey, salt: UInt128) {
        self.key = key
        self.salt = salt
    }
}

/// The keys of one opening, and counters of the batches and snapshots sealed with them.
struct LogSealer: Sendable {
    let key: LogKey
    let salt: UInt128
    let fingerprint: [UInt8]
    let batchKey: SecretBytes
    private var batches: UInt64 = 0
    private var snapshots: UInt64 = 0

    /// - Throws: ``Failure`` when libsodium cannot be used.
    init(_ sealing: LogSealing) throws(Failure) {
        guard Seal.isReady else {
            throw Failure(.internal, "libsodium cannot be used on this machine: the log cannot be sealed or opened")
        }
        key = sealing.key
        salt = sealing.salt
        fingerprint = key.fingerprint
        batchKey = key.derived(for: "swarm log batches")
    }

    /// The nonce for the next batch. Never reused, even if the write fails.
    mutating func nextNonce() -> [UInt8] {
        batches += 1
        var writer = ByteWriter(reserving: Seal.nonceBytes)
        writer.write(salt)
        writer.write(batches)
        return writer.bytes
    }

    /// The number of the next snapshot, from which its key is derived.
    mutating func nextSnapshotNumber() -> UInt64 {
        snapshots += 1
        return snapshots
    }
}

extension ByteWriter {
    mutating func write(_ value: UInt128) {
        write(UInt64(truncatingIfNeeded: value >> 64))
        write(UInt64(truncatingIfNeeded: value))
    }
}

extension ByteReader {
    mutating func readUInt128() throws(DecodeError) -> UInt128 {
        let high = try readUInt64()
        return UInt128(high) << 64 | UInt128(try readUInt64())
    }
}
