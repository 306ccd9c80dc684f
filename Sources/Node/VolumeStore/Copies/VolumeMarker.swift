import Glibc
import LinuxSystem
import Primitives

/// A small durable file beside a volume's data: a byte with the format's version, then a message.
enum VolumeMarker {
    private static let version: UInt8 = 1

    static func write(_ value: some MessageValue, to path: String) throws(Failure) {
        do throws(Errno) {
            try File.replace(path, with: value.serialized(after: [version]))
        } catch {
            let isFull = error == .noSpace || error == Errno(EDQUOT)
            throw Failure(isFull ? .resourceExhausted : .internal, "cannot write \(path): \(error)")
        }
    }

    /// - Returns: nil if there is no such file.
    static func read<Value: MessageValue>(_ path: String) throws(Failure) -> Value? {
        let bytes: [UInt8]
        do {
            bytes = try File.read(path, maximumBytes: VolumeLimits.recordBytes)
        } catch {
            if error == .noSuchFile { return nil }
            throw Failure(.internal, "cannot read \(path): \(error)")
        }
        // Most garbage begins with a high byte too, but no message follows it.
        if let found = bytes.first, found > version, bytes.count > 1,
            (try? EmptyMessage(serialized: Array(bytes.dropFirst()))) != nil
        {
            throw Failure(
                .failedPrecondition,
                "\(path) has version \(found), this program reads \(version): upgrade swarmd on this node")
        }
        guard bytes.first == version, let value = try? Value(serialized: Array(bytes.dropFirst())) else {
            throw Failure(.dataLoss, "\(path) is damaged")
        }
        return value
    }
}
