/// The limits of the protocol between daemon and supervisor.
public enum LaunchLimits {
    /// The versions that this code reads and writes. The oldest is never dropped: supervisors of any earlier release
    /// may still be running, and their records must stay readable.
    public static let protocolVersions: ClosedRange<UInt16> = 1...5
    /// Below the default buffer of a unix socket, 212,992 bytes.
    public static let messageBytesMax = 160 << 10
    /// A launch configuration: secrets and configs are up to 1000 KiB each.
    public static let configurationBytesMax = 256 << 20
    /// Entries of any list in a message.
    public static let listCountMax = 65_536
    /// A path, argument or variable; the kernel's own limit for an argument is 128 KiB.
    public static let textBytesMax = 128 << 10
    /// The output returned in an exec's reply.
    public static let execOutputBytesMax = 64 << 10
    /// A state or exit record.
    public static let recordBytesMax = 256 << 10
}
