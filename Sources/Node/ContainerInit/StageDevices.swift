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

    /// The owner that an unprivileged container sees for the files of its host.
    private static let unmappedUser: UInt32 = 65534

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
            try during("mknod", path) { () throws(Errno) in try place(node, at: path, root) }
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

    /// The configuration's devices, with ids in the place of ``LaunchDevice/programOwner``. If the image does not know
    /// the program's user, they are root's.
    static func owned(in root: borrowing AnchoredFolder, _ configuration: LaunchConfiguration) -> [LaunchDevice] {
        var devices: [LaunchDevice] = configuration.devices
        guard devices.contains(where: \.belongsToProgram) else { return devices }
        let owner: ResolvedUser? = try? UserDatabase(below: root).resolve(
            configuration.process.user, additionalGroups: [])
        for index in devices.indices {
            if devices[index].user == LaunchDevice.programOwner { devices[index].user = owner?.user ?? 0 }
            if devices[index].group == LaunchDevice.programOwner { devices[index].group = owner?.group ?? 0 }
        }
        return devices
    }

    private static func create(_ device: LaunchDevice, _ root: borrowing AnchoredFolder) throws(Errno) {
        if let slash = device.path.lastIndex(of: "/"), slash != device.path.startIndex {
            _ = try root.createFolders(String(device.path[..<slash]))
        }
        let node = DeviceNode(
            device.isBlock ? .block : .character, device.major, device.minor, mode: device.mode, user: device.user,
            group: device.group)
        do throws(Errno) {
            try place(node, at: device.path, root)
        } catch .exists {
            // A node outside /dev remains from the container's previous start.
            let found = try DeviceNode(try root.open(device.path, File.pathOnly | O_NOFOLLOW))
            guard found.isSameDevice(as: node) else { throw .exists }
        }
    }

    /// A node in an unprivileged container cannot create devices, and binds its own.
    private static func place(_ node: DeviceNode, at path: String, _ root: borrowing AnchoredFolder) throws(Errno) {
        if OuterNamespace.current == nil { return try root.createDevice(path, node) }
        guard let source = find(node, at: path.hasPrefix("/dev/") ? path : "/dev") ?? find(node, at: "/dev") else {
            throw .noDevice
        }
        let mount = try DetachedMount(copyOf: source.descriptor, isRecursive: false)
        // The device stays writable, but the container cannot change the owner and mode that the node sees.
        // It cannot change the host's files anyway, and `touch /dev/null` would fail.
        if try DeviceNode(source.descriptor).user != unmappedUser {
            try mount.set(DetachedMount.Attributes.readOnly, isRecursive: false)
        }
        try mount.attach(to: try root.createFile(path))
    }

    /// Searches a tree of the node. It skips hidden directories, in which LXC mounts proc and sysfs.
    private static func find(_ node: DeviceNode, at path: String) -> SharedDescriptor? {
        guard let file = try? SharedDescriptor(File.open(path, File.pathOnly | O_NOFOLLOW)) else { return nil }
        if let found = try? DeviceNode(file.descriptor) { return found.isSameDevice(as: node) ? file : nil }
        var status = stat()
        guard fstat(file.descriptor.number, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else { return nil }
        for name in (try? File.names(in: path)) ?? [] where !name.hasPrefix(".") && name != "shm" {
            if let found = find(node, at: "\(path)/\(name)") { return found }
        }
        return nil
    }
}

extension DeviceNode {
    fileprivate func isSameDevice(as other: DeviceNode) -> Bool {
        (kind, major, minor) == (other.kind, other.major, other.minor)
    }
}
