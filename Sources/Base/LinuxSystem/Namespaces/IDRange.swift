import CLinux
import Glibc

/// The node's user and group ids that a container's user namespace shows as 0 and up.
public struct IDRange: Hashable, Sendable {
    public static let count: UInt32 = 1 << 20
    /// Above the ids that distributions hand out, and below 2^31, which parts of the kernel read as negative.
    public static let slots: Range<UInt32> = 512..<2047
    /// The id that the kernel shows for one outside the range.
    private static let nobody: UInt32 = 65534

    /// The node's id of the container's root.
    public let root: UInt32

    public init(slot: UInt32) { root = slot * IDRange.count }

    /// Reads the format of /proc/PID/uid_map; nil for the map of any other namespace.
    public init?(map: String) {
        let numbers = map.split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
        guard numbers.count == 3, numbers[0] == 0, numbers[2] == IDRange.count,
            IDRange.slots.contains(numbers[1] / IDRange.count)
        else { return nil }
        root = numbers[1]
    }

    public var map: String { "0 \(root) \(IDRange.count)\n" }

    /// The node's id for one of the container; `EOVERFLOW` beyond the range.
    public func outer(_ id: UInt32) throws(Errno) -> UInt32 {
        guard id < IDRange.count else { throw Errno(EOVERFLOW) }
        return root + id
    }

    /// The container's id for one of the node.
    public func inner(_ id: UInt32) -> UInt32 { id &- root < IDRange.count ? id - root : IDRange.nobody }

    /// Makes the calling thread create files as the container's root, with the capabilities of the node's. An idmapped
    /// mount refuses files of the node's root.
    public func ownNewFiles() throws(Errno) { try checked(clinux_set_file_owner(root)) }
}
