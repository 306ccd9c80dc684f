public import ClusterModel
import Primitives

/// Size-based rotation of a container's json-file log on its node.
public struct LogRotation: Hashable, Sendable {
    /// 0 means unlimited.
    public var maximumBytes: UInt64
    public var maximumFiles: UInt32

    /// Docker's default for the `local` driver, and for the local copy of a forwarded log.
    static let bounded = LogRotation(maximumBytes: 20 << 20, maximumFiles: 5)

    public init(maximumBytes: UInt64, maximumFiles: UInt32) {
        self.maximumBytes = maximumBytes
        self.maximumFiles = maximumFiles
    }

    /// Reads the rotation options regardless of the driver name, because older versions stored drivers that they did
    /// not support.
    public init(_ driver: LogDriver?) {
        let options = driver?.options ?? [:]
        maximumBytes = options["max-size"].flatMap { UInt64(byteOption: $0) } ?? 0
        maximumFiles = options["max-file"].flatMap { UInt32($0) } ?? 1
    }
}
