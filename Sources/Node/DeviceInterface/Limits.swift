/// The limits of CDI files. NVIDIA's for eight cards has about 30 KiB and 1,500 values.
enum DeviceFileLimits {
    static let fileBytes: Int = 1 << 20
    static let filesPerFolder: Int = 256
    static let nestingLevels: Int = 16
    /// The values of a file, with its aliases written out. A text counts once more for each ``bytesPerValue``.
    static let values: Int = 100_000
    static let bytesPerValue: Int = 64
    /// A path, argument or variable.
    static let textBytes: Int = 4_096
    /// A device's qualified name.
    static let nameBytes: Int = 256
    /// A fault's reason, which may quote the file.
    static let reasonScalars: Int = 200
    /// The timeout of a hook that has none, and the longest one.
    static let hookSecondsDefault: UInt32 = 30
    static let hookSecondsMax: UInt32 = 3_600
}
