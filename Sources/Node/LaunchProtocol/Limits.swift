/// The limits of the protocol between daemon and supervisor.
public enum LaunchLimits {
    /// The versions that this code reads and writes. The oldest is never dropped: supervisors of any earlier release
    /// may still be running, and their records must stay readable.
    public static let protocolVersions: ClosedRange<UInt16> = 1...9
    /// Maximum message size: below the default buffer of a Unix socket, 212,992 bytes.
    public static let messageBytesMax = 160 << 10
    /// Maximum size of a launch configuration, which includes secrets and configs of up to 1000 KiB each.
    public static let configurationBytesMax = 256 << 20
    /// Maximum entries of any list in a message.
    public static let listCountMax = 65_536
    /// Maximum size of a path, argument or variable: the kernel's own limit for an argument.
    public static let textBytesMax = 128 << 10
    /// Maximum output returned in an exec's reply.
    public static let execOutputBytesMax = 64 << 10
    /// Maximum size of a state or exit record.
    public static let recordBytesMax = 256 << 10
}
