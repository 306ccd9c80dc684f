/// Docker's JSON, as the Engine API 1.24 to 1.56 defines it.
///
/// The fields have Docker's own names, so each struct is its schema, and nil fields are omitted. Unsupported fields are
/// not declared, so a request that sets one gets a warning (``RequestBody``).
public enum Docker {
    /// The newest supported API version.
    public static let apiVersion = APIVersion(major: 1, minor: 56)
    /// A release of Docker whose fields all answers keep. Docker's clients get it as the server's version, because
    /// some refuse low numbers. It has no suffix: cAdvisor refuses a text with a second version in it.
    public static let engineVersion = "28.3.0"
    /// The newest version that every release of this project supports, because a cluster's nodes are not all upgraded
    /// at once.
    public static let commonAPIVersion = APIVersion(major: 1, minor: 47)
    public static let oldestAPIVersion = APIVersion(major: 1, minor: 24)
}

/// `1.47`: a version of the Engine API.
public struct APIVersion: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    public var major: Int
    public var minor: Int

    public init(major: Int, minor: Int) {
        self.major = major
        self.minor = minor
    }

    public init?(_ description: String) {
        let parts = description.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 2, let major = Int(parts[0]), let minor = Int(parts[1]), major >= 0, minor >= 0 else {
            return nil
        }
        self.init(major: major, minor: minor)
    }

    public var description: String { "\(major).\(minor)" }

    public static func < (a: Self, b: Self) -> Bool { (a.major, a.minor) < (b.major, b.minor) }
}
