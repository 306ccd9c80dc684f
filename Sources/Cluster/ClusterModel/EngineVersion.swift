/// The software version that each node reports, such as `0.3.0`.
public struct EngineVersion: Hashable, Sendable, Comparable, CustomStringConvertible {
    public var major: UInt32
    public var minor: UInt32
    public var patch: UInt32

    /// The version of this build. It is raised after each release.
    public static let current = EngineVersion(0, 10, 0)
    /// The oldest version that this build works with, as a node or as a client.
    public static let lastRelease: EngineVersion = EngineVersion(0, 9, 0)

    public init(_ major: UInt32, _ minor: UInt32, _ patch: UInt32) {
        (self.major, self.minor, self.patch) = (major, minor, patch)
    }

    /// nil for anything but three numbers.
    public init?(_ text: String) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false).map { UInt32($0) }
        guard parts.count == 3, let major = parts[0], let minor = parts[1], let patch = parts[2] else { return nil }
        self.init(major, minor, patch)
    }

    public static func < (one: EngineVersion, other: EngineVersion) -> Bool {
        (one.major, one.minor, one.patch) < (other.major, other.minor, other.patch)
    }

    public var description: String { "\(major).\(minor).\(patch)" }
}
