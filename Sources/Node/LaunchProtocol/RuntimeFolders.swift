import Primitives

/// Which mounts may replace what the runtime itself mounts in /dev and /proc.
extension LaunchMount {
    /// Files in /proc that contain no process information. lxcfs replaces them with per-container values.
    public static let replaceableProcessFiles = [
        "cpuinfo", "diskstats", "loadavg", "meminfo", "slabinfo", "stat", "swaps", "uptime",
        "sys/crypto/fips_enabled", "sys/kernel/ns_last_pid",
    ]

    /// Names in /dev that the supervisor or the other devices depend on.
    private static let ownDevices: Set<Substring> = [
        "null", "fd", "stdin", "stdout", "stderr", "ptmx", "core",
    ]

    /// Whether this bind replaces the container's whole /dev with a host directory, such as the host's /dev.
    fileprivate var isDeviceFolder: Bool {
        guard case .bind = kind else { return false }
        return target.pathNames == ["dev"]
    }

    /// Whether the target is reserved for the runtime. The supervisor checks again after resolving the image's
    /// symlinks.
    public var isRefused: Bool {
        let names = target.pathNames
        switch names.first {
        case "dev": return names.count == 1 ? !isDeviceFolder : names.count == 2 && Self.ownDevices.contains(names[1])
        case "proc":
            guard case .bind = kind else { return true }
            // Only another procfs may replace all of /proc, which the supervisor checks.
            return names.count > 1
                && !Self.replaceableProcessFiles.contains(names.dropFirst().joined(separator: "/"))
        default: return false
        }
    }
}

extension LaunchConfiguration {
    /// The index of the mount that provides the container's /dev; nil if the runtime creates it.
    public var deviceMount: Int? { mounts.firstIndex { $0.isDeviceFolder } }
}
