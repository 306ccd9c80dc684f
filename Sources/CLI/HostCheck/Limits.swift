/// Thresholds and defaults of the host checks.
enum CheckLimits {
    /// The default ports of a cluster.
    static let nodePort: UInt16 = 2377
    static let dataPort: UInt16 = 4789
    /// The front door's ports, and the oldest HAProxy that it works with.
    static let doorPorts: [UInt16] = [80, 443]
    static let haproxy = KernelVersion(2, 6)
    /// The oldest HAProxy that is known to reset the stream of every cut body.
    static let recommendedHAProxy = KernelVersion(3, 0)
    /// Older versions cannot open the repositories that this one creates.
    static let restic = KernelVersion(0, 14)
    /// Creating containers needs mount_setattr(2).
    static let kernel = KernelVersion(5, 12)
    /// From this version on, the kernel's random numbers do not depend on an entropy estimate.
    static let modernRandomKernel = KernelVersion(5, 18)
    static let entropyBits = 256
    /// Seconds before the root certificate expires at which to warn; the same as in swarmd (`IdentityLimits`).
    static let rootNotice: Int64 = 90 * 86_400
    /// Pulls stop when only this much disk space is free, or a twentieth of a small disk.
    static let reservedBytes: UInt64 = 256 << 20
    /// Recommended free space for image pulls and container writes.
    static let recommendedFreeBytes: UInt64 = 4 << 30
    static let freeFilesPercent: UInt64 = 5
    /// Minimum number of inotify instances. The limit is per user, so all containers that run as root share it.
    static let watchInstances: Int64 = 1024
    static let watches: Int64 = 65_536
    static let processes: Int64 = 65_536
    static let connections: Int64 = 65_536
    /// `swarmd` needs four descriptors per container, and raises its own limit to this value.
    static let openFiles: Int64 = 65_536
    /// IPv6 needs packets of 1280 bytes, and the overlay adds at most 102 (NetworkAllocation).
    static let packetBytes = 1280 + 102
    /// The CDI devices that a finding names.
    static let shownDevices: Int = 12
}
