import ClusterModel
import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Devices of this machine for a container.
enum HostDevices {
    /// Entries of /dev that each container has its own copy of, or must not see.
    private static let leftOut: Set<String> = [".lxc", "console", "fd", "mqueue", "pts", "ptmx", "shm"]

    /// All of /dev, for a privileged container.
    static func all() -> [LaunchDevice] { devices(below: "/dev", at: "/dev") }

    /// Resolves a requested device, or all devices below a requested directory.
    static func found(_ wanted: HostDevice) throws(Failure) -> (devices: [LaunchDevice], rules: [DeviceRule]) {
        let source = wanted.path
        guard File.exists(source) else {
            throw Failure(
                .invalidArgument,
                "error gathering device information while adding custom device \"\(source)\": no such file or directory"
            )
        }
        let devices =
            File.isDirectory(source)
            ? devices(below: source, at: wanted.target)
            : [device(source, at: wanted.target)]
                .compactMap { $0 }
        guard !devices.isEmpty else {
            throw Failure(
                .invalidArgument,
                "error gathering device information while adding custom device \"\(source)\": not a device node")
        }
        let access = DeviceRule.Access(wanted.access)
        return (devices, devices.map { DeviceRule($0.isBlock ? .block : .character, $0.major, $0.minor, access) })
    }

    static func rules(_ permission: DevicePermission) -> [DeviceRule] {
        let kinds: [DeviceRule.Kind] =
            switch permission.kind {
            case .any: [.character, .block]
            case .character: [.character]
            case .block: [.block]
            }
        let access = DeviceRule.Access(permission.access)
        return kinds.map { DeviceRule($0, permission.major, permission.minor, access) }
    }

    private static func devices(below folder: String, at target: String) -> [LaunchDevice] {
        ((try? File.names(in: folder)) ?? []).filter { folder != "/dev" || !leftOut.contains($0) }.flatMap { name in
            let (path, place) = ("\(folder)/\(name)", "\(target)/\(name)")
            var status = stat()
            // Skip symlinks: their targets are either listed anyway or outside the directory.
            guard lstat(path, &status) == 0 else { return [LaunchDevice]() }
            if status.st_mode & S_IFMT == S_IFDIR { return devices(below: path, at: place) }
            return device(path, at: place, status).map { [$0] } ?? []
        }
    }

    private static func device(_ path: String, at target: String) -> LaunchDevice? {
        var status = stat()
        return stat(path, &status) == 0 ? device(path, at: target, status) : nil
    }

    private static func device(_ path: String, at target: String, _ status: stat) -> LaunchDevice? {
        let kind = status.st_mode & S_IFMT
        guard kind == S_IFCHR || kind == S_IFBLK else { return nil }
        let (major, minor) = numbers(of: status.st_rdev)
        return LaunchDevice(
            path: target, isBlock: kind == S_IFBLK, major: major, minor: minor, mode: status.st_mode & 0o7777,
            user: status.st_uid, group: status.st_gid)
    }

    /// Resolves a block device's numbers, for I/O limits.
    static func block(_ path: String, value: UInt64) throws(Failure) -> BlockDeviceValue {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFBLK else {
            throw Failure(.invalidArgument, "\"\(path)\" is not a block device of this node")
        }
        let (major, minor) = numbers(of: status.st_rdev)
        return BlockDeviceValue(major: major, minor: minor, value: value)
    }

    /// Decodes the layout of glibc's makedev(3).
    private static func numbers(of device: dev_t) -> (major: UInt32, minor: UInt32) {
        let number = UInt64(device)
        let major = number >> 8 & 0xfff | number >> 32 & 0xffff_f000
        let minor = number & 0xff | number >> 12 & 0xffff_ff00
        return (UInt32(truncatingIfNeeded: major), UInt32(truncatingIfNeeded: minor))
    }
}

extension DeviceRule.Access {
    fileprivate init(_ access: DeviceAccess) {
        self = []
        if access.contains(.read) { insert(.read) }
        if access.contains(.write) { insert(.write) }
        if access.contains(.makeNode) { insert(.makeNode) }
    }
}
