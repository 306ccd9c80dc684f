import Glibc
import LaunchProtocol
import LinuxSystem

/// The steps of a stage whose user namespace is at ``StreamDescriptors/users``. Mounts are idmapped, so the owners on
/// disk are those of a container without one.
extension IDRange {
    /// - Parameter target: the mount's path in the container, for messages.
    func apply(to mount: borrowing DetachedMount, at target: String) throws(LaunchFailure) {
        try mapping("the node cannot map the owners of \(target)") { () throws(Errno) in
            var status = stat()
            try checked(fstat(mount.descriptor.number, &status))
            _ = try outer(max(status.st_uid, status.st_gid))
            try mount.mapOwners(by: StreamDescriptors.users)
        }
    }

    /// Mounts an overlay of idmapped directories; without `writable` a read-only one.
    ///
    /// - Parameter writable: two directories with the same parent, because overlayfs needs them in one mount.
    func mountOverlay(
        lower: [String], writable: (upper: String, work: String)?, at place: String, isTransient: Bool
    ) throws(LaunchFailure) {
        try mapping("the node cannot map the owners of an image, which needs Linux 5.19 and ext4, XFS or Btrfs") {
            () throws(Errno) in
            // Before Linux 6.15, layers must be attached. The overlay covers them afterwards.
            let shelf = try DetachedMount(fileSystem: "tmpfs", options: [("mode", "755")])
            try shelf.attach(to: try File.open(place, File.pathOnly | O_DIRECTORY))
            let folder = AnchoredFolder(try shelf.descriptor.duplicate())
            var paths: [String] = []
            let parent = writable.map { $0.upper + "/.." }
            for source in lower + (parent.map { [$0] } ?? []) {
                let copy = try DetachedMount(copyOf: try File.open(source, File.pathOnly), isRecursive: false)
                try copy.mapOwners(by: StreamDescriptors.users)
                try copy.attach(to: try folder.createFolders("\(paths.count)"))
                paths.append("\(place)/\(paths.count)")
            }
            guard let writable, let mapped = paths.popLast() else {
                // The target of a read-only overlay is its lowest layer, and must be empty.
                let empty = place + "/empty"
                try File.createFolders(empty)
                try MountTree.mountOverlay(lower: paths, at: empty, allowsExecution: true)
                let copy = try DetachedMount(copyOf: try File.open(empty, File.pathOnly), isRecursive: false)
                return try copy.attach(to: folder.descriptor)
            }
            let own = [writable.upper, writable.work].map { "\(mapped)/\($0.split(separator: "/").last ?? "")" }
            try MountTree.mountOverlay(lower: paths, upper: own[0], work: own[1], at: place, isTransient: isTransient)
        }
    }

    /// Sets a sysctl from outside the user namespace.
    func set(_ parameter: KeyValue, by write: (String) throws(Errno) -> Void) throws(LaunchFailure) {
        var value = parameter.value
        let groups = value.split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
        if parameter.key == "net.ipv4.ping_group_range", groups.count == 2 {
            value = groups.map { "\(root + min($0, IDRange.count - 1))" }.joined(separator: " ")
        }
        try mapping("sysctl \(parameter.key)") { () throws(Errno) in
            do throws(Errno) {
                try write(value)
            } catch {
                guard error == .accessDenied else { throw error }
                // Newer kernels reserve the parameters of an ipc namespace for its own root.
                try checked(seteuid(root))
                try write(value)
                try checked(seteuid(0))
                try ownNewFiles()
            }
        }
    }

    /// Becomes the container's root, with all capabilities in its namespace and none on the node.
    func enter() throws(LaunchFailure) {
        try during("enter the user namespace") { () throws(Errno) in
            try Namespaces.user.enter(OwnedDescriptor(adopting: StreamDescriptors.users))
            try CurrentProcess.become(
                user: 0, group: 0, groups: [], capabilities: try CurrentProcess.permittedCapabilities())
            // With fs.suid_dumpable, a change of user has reset this.
            try CurrentProcess.setDumpable(false)
        }
    }
}

extension IDRange? {
    /// The node's id for one of the container.
    func outer(_ id: UInt32, of subject: String) throws(LaunchFailure) -> UInt32 {
        guard let range = self else { return id }
        return try mapping(subject) { () throws(Errno) in try range.outer(id) }
    }
}
