/// The settings with which a volume is created if it does not exist yet.
public struct VolumeDefinition: Hashable, Sendable {
    /// A plugin name; empty means the built-in `local` driver.
    public var driver: String
    public var options: [String: String]
    public var labels: [String: String]

    public init(driver: String = "", options: [String: String] = [:], labels: [String: String] = [:]) {
        self.driver = driver == VolumeDefinition.localDriver ? "" : driver
        self.options = options
        self.labels = labels
    }

    public static let localDriver = "local"

    public var driverName: String { driver.isEmpty ? VolumeDefinition.localDriver : driver }

    /// Whether the volume is a plain directory on its node, which needs no mount and no plugin.
    public var isFolder: Bool { driver.isEmpty && options.isEmpty }

    /// The folder, disk image or block device of the node that the `local` driver mounts; nil for other volumes, such
    /// as those of a file server.
    public var hostPath: String? {
        guard driver.isEmpty, let device = options["device"], device.hasPrefix("/") else { return nil }
        let flags: [Substring] = (options["o"] ?? "").split(separator: ",")
        let isOfPath: Bool = flags.contains { ["bind", "rbind", "loop"].contains($0) }
        return isOfPath || Self.diskFileSystems.contains(options["type"] ?? "") ? device : nil
    }

    /// A node mounts an image with one of these through a loop device, even without the option `loop`.
    private static let diskFileSystems: Set<String> = ["ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs"]
}
