/// The user namespace that the node itself is in, as in an unprivileged LXC container.
///
/// Root there cannot create devices, load BPF programs, set `trusted.` attributes, raise hard limits, or use ids outside
/// the maps. Every way around that depends on ``current``, never on an error alone, so other machines relax nothing.
public struct OuterNamespace: Hashable, Sendable {
    public struct IDs: Hashable, Sendable {
        private let ranges: [Range<UInt64>]

        /// Reads the format of /proc/PID/uid_map.
        init(map: String) {
            ranges = map.split(separator: "\n").compactMap { line -> Range<UInt64>? in
                let numbers = line.split(separator: " ").compactMap { UInt64($0) }
                return numbers.count == 3 ? numbers[0]..<numbers[0] + numbers[2] : nil
            }
        }

        public var count: Int { ranges.reduce(0) { $0 + $1.count } }

        public func contains(_ id: UInt32) -> Bool { ranges.contains { $0.contains(UInt64(id)) } }

        /// The highest id that is not above `id`.
        public func clamp(_ id: UInt32) -> UInt32 {
            let wanted = UInt64(id)
            return UInt32(ranges.filter { $0.lowerBound <= wanted }.map { min($0.upperBound - 1, wanted) }.max() ?? 0)
        }
    }

    public let users: IDs
    public let groups: IDs
    /// Whether setgroups(2) is refused.
    public let hasFixedGroups: Bool

    /// Nil for the machine's own namespace, and for a kernel without user namespaces, which has no maps.
    init?(users: String, groups: String, setgroups: String) {
        self.users = IDs(map: users)
        self.groups = IDs(map: groups)
        hasFixedGroups = setgroups.hasPrefix("deny")
        if self.users.count == 0 || self.users.count == Int(UInt32.max) { return nil }
    }

    public static let current = OuterNamespace(
        users: read("uid_map"), groups: read("gid_map"), setgroups: read("setgroups"))

    /// Reads ``current``. Call it before any thread enters a container, whose /proc may say anything.
    ///
    /// The optimizer would drop the unused read.
    @inline(never) @_optimize(none)
    public static func load() { withExtendedLifetime(current) {} }

    private static func read(_ name: String) -> String { (try? File.readText("/proc/self/" + name)) ?? "" }

    /// Why containers get no user namespace of their own.
    public var obstacle: String { "the node is itself in an unprivileged container, with \(users.count) ids" }
}

extension MountTree {
    /// The attribute with which a directory of a layer hides those of lower layers.
    public static var opaqueAttribute: String {
        OuterNamespace.current == nil ? "trusted.overlay.opaque" : "user.overlay.opaque"
    }
}
