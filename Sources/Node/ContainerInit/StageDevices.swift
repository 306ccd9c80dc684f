import Glibc
import LaunchProtocol
import LinuxSystem

/// Fills the container's /dev.
enum StageDevices {
    /// The nodes of the OCI runtime specification's default list.
    private static let usual: [(path: String, node: DeviceNode)] = [
        ("/dev/null", DeviceNode(.character, 1, 3)),
        ("/dev/zero", DeviceNode(.character, 1, 5)),
        ("/dev/full", DeviceNode(.character, 1, 7)),
        ("/dev/random", DeviceNode(.character, 1, 8)),
        ("/dev/urandom", DeviceNode(.character, 1, 9)),
        ("/dev/tty", DeviceNode(.character, 5, 0)),
    ]

    private static let links: [(path: String, target: String)] = [
        ("/dev/fd", "/proc/self/fd"),
        ("/dev/stdin", "/proc/self/fd/0"),
        ("/dev/stdout", "/proc/self/fd/1"),
        ("/dev/stderr", "/proc/self/fd/2"),
        ("/dev/ptmx", "pts/ptmx"),
        ("/dev/core", "/proc/kcore"),
    ]

    static func build(_ root: borrowing AnchoredFolder, _ devices: [LaunchDevice], ids: IDRange?) throws(LaunchFailure)
    {
        // A requested device replaces the default one. Privileged containers request all host devices.
        let wanted = Set(devices.map(\.path))
        for (path, var node) in usual where !wanted.contains(path) {
            if let ids { (node.user, node.group) = (ids.root, ids.root) }
            try during("mknod", path) { () throws(Errno) in try root.createDevice(path, node) }
        }
        // A directory and a device in it may both be requested: the first device for a path wins.
        var made: Set<[Substring]> = []
        for var device in devices where made.insert(device.path.split(separator: "/")).inserted {
            device.user = try ids.outer(device.user, of: device.path)
            device.group = try ids.outer(device.group, of: device.path)
            try during("mknod", device.path) { () throws(Errno) in try create(device, root) }
        }
        for (path, target) in links {
            try during("symlink", path) { () throws(Errno) in try root.createLink(path, to: target) }
        }
    }

    private static func create(_ device: LaunchDevice, _ root: borrowing AnchoredFolder) throws(Errno) {
        if let slash = device.path.lastIndex(of: "/"), slash != device.path.startIndex {
            _ = try root.createFolders(String(device.path[..<slash]))
        }
        let node = DeviceNode(
            device.isBlock ? .block : .character, device.major, device.minor, mode: device.mode, user: device.user,
            group: device.group)
        do throws(Errno) {
            try root.createDevice(device.path, node)
        } catch .exists {
            // A node outside /dev remains from the container's previous start.
            let found = try DeviceNode(try root.open(device.path, File.pathOnly | O_NOFOLLOW))
            guard (found.kind, found.major, found.minor) == (node.kind, node.major, node.minor) else { throw .exists }
        }
    }
}
