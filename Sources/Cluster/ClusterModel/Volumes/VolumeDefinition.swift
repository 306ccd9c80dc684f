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
}
