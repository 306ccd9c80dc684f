import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// An open view of a container's files as seen from inside. Its mounts do not appear on the host, and no path in it
/// leads to the host.
///
/// Devices cannot be opened through it: only the container may use its devices.
final class TreeView: Sendable {
    let root: AnchoredFolder
    /// Keeps the mount namespace alive while no thread is in it.
    private let namespace: SharedDescriptor?
    /// The mount namespace of the running container; nil if it is stopped or the view has no mounts.
    private let containers: SharedDescriptor?
    /// The running container's mount points that the view leaves out.
    let detached: [String]
    /// The range of a running container's user namespace. Its files show the node's ids to swarmd.
    let ids: IDRange?

    private init(
        root: consuming AnchoredFolder, namespace: SharedDescriptor?, containers: SharedDescriptor? = nil,
        detached: [String] = [], ids: IDRange? = nil
    ) {
        self.ids = ids
        self.detached = detached
        self.root = root
        self.namespace = namespace
        self.containers = containers
    }

    /// Moves the calling thread into the namespace with the container's mounts. Call before writing.
    ///
    /// Since Linux 3.18, a mount point can be removed from a namespace that does not see the mount, which also unmounts
    /// it in the container. In the mount's own namespace the removal fails with EBUSY.
    func enter() throws(Errno) {
        try Namespaces.mount.unshare()
        // The umask is now private to this thread; files get exactly the requested mode.
        umask(0)
        try ids?.ownNewFiles()
        if let containers {
            try Namespaces.mount.enter(containers.descriptor)
        } else if let namespace {
            try Namespaces.mount.enter(namespace.descriptor)
        }
    }

    enum Purpose: Sendable {
        /// Mount points created for the view do not reach the container's upper directory.
        case reading
        case writing
    }

    /// The container's files with its volumes and other mounts, except for kernel file systems.
    static func withMounts(_ tree: ContainerTree, for purpose: Purpose) async throws -> TreeView {
        try await onOwnThread(tree) {
            if let process = tree.process { return try ofRunning(process, try idRange(of: tree)) }
            return try ofStopped(tree, purpose, withMounts: true)
        }
    }

    /// The container's files without mounts.
    static func withoutMounts(_ tree: ContainerTree) async throws -> TreeView {
        try await onOwnThread(tree) {
            if let process = tree.process { return try rootAlone(process, try idRange(of: tree)) }
            return try ofStopped(tree, .reading, withMounts: false)
        }
    }

    /// Separate views of the image's files and of the container's overlayfs upper directory.
    static func ofLayers(_ tree: ContainerTree) async throws -> (image: TreeView, upper: TreeView) {
        try await onOwnThread(tree) {
            try Namespaces.mount.unshare()
            try MountTree.makePrivate()
            try makeUpper(tree)
            let written = try File.open(tree.upper, File.pathOnly | O_DIRECTORY)
            let upper = try copy(of: written)
            // The overlay needs an empty mount point; the tmpfs hides the upper directory in this namespace only.
            try DetachedMount(fileSystem: "tmpfs").attach(to: written)
            try MountTree.mountOverlay(lower: tree.layers, at: tree.upper)
            let image = try copy(of: File.open(tree.upper, File.pathOnly | O_DIRECTORY))
            return (image, upper)
        }
    }

    /// A read-only view of the layers. Avoids pivot_root, whose teardown makes the kernel wait for all CPUs.
    ///
    /// - Parameter tree: a tree whose upper directory is empty or missing.
    static func ofImage(_ tree: ContainerTree) async throws -> TreeView {
        try await onOwnThread(tree) {
            try Namespaces.mount.unshare()
            try MountTree.makePrivate()
            try makeUpper(tree)
            try MountTree.mountOverlay(lower: tree.layers, at: tree.upper)
            return try copy(of: File.open(tree.upper, File.pathOnly | O_DIRECTORY))
        }
    }

    /// The container's overlayfs upper directory only.
    static func ofChanges(_ tree: ContainerTree) async throws -> TreeView {
        try await onOwnThread(tree) {
            try makeUpper(tree)
            return try copy(of: File.open(tree.upper, File.pathOnly | O_DIRECTORY))
        }
    }

    /// A view rooted at a host directory, without submounts.
    static func ofFolder(_ path: String) throws(Errno) -> TreeView {
        try copy(of: File.open(path, File.pathOnly | O_DIRECTORY))
    }

    /// A view rooted at a directory of another view, which must outlive it.
    static func below(_ folder: borrowing OwnedDescriptor) throws(Errno) -> TreeView {
        TreeView(root: AnchoredFolder(try folder.duplicate()), namespace: nil)
    }

    private static func onOwnThread<Result: Sendable>(
        _ tree: ContainerTree, _ body: @escaping @Sendable () throws -> Result
    ) async throws -> Result {
        try await OwnThread.run("container files") {
            do { return try body() } catch {
                throw error as? Failure
                    ?? Failure(.internal, "cannot look into the files of container \(tree.name): \(error)")
            }
        }
    }

    // MARK: Helpers that run on the view's own thread

    /// Creates the upper directory if the container never started. Its parent is mode 0700, because it may contain
    /// setuid programs.
    private static func makeUpper(_ tree: ContainerTree) throws(Errno) {
        try File.createFolders(tree.folder, mode: 0o700)
        try File.createFolders(tree.upper)
    }

    /// A detached copy of a directory's mount.
    static func copy(
        of folder: borrowing OwnedDescriptor, ids: IDRange? = nil, isRecursive: Bool = false
    ) throws(Errno) -> TreeView {
        let mount = try DetachedMount(copyOf: folder, isRecursive: isRecursive)
        try mount.set(DetachedMount.Attributes.noDevices, isRecursive: isRecursive)
        return TreeView(root: AnchoredFolder(try mount.descriptor.duplicate()), namespace: nil, ids: ids)
    }

    /// Enters the process's mount namespace and returns it.
    private static func enter(_ process: ProcessIdentity) throws(Errno) -> SharedDescriptor {
        // setns(2) fails for a thread that shares its root with others; unsharing gives it its own.
        try Namespaces.mount.unshare()
        let mounts = try File.open("/proc/\(process.pid)/ns/mnt", O_RDONLY)
        guard process.isAlive else { throw .noSuchProcess }
        try Namespaces.mount.enter(mounts)
        return SharedDescriptor(mounts)
    }

    private static func idRange(of tree: ContainerTree) throws(Errno) -> IDRange? {
        let path = tree.folder + "/" + LaunchConfiguration.idMapFile
        return File.exists(path) ? IDRange(map: try File.readText(path)) : nil
    }

    private static func rootAlone(_ process: ProcessIdentity, _ ids: IDRange?) throws(Errno) -> TreeView {
        _ = try enter(process)
        return try copy(of: File.open("/", File.pathOnly | O_DIRECTORY), ids: ids)
    }

    /// Works on a copy of the container's mount namespace, because the program may change its own meanwhile.
    private static func ofRunning(_ process: ProcessIdentity, _ ids: IDRange?) throws(Errno) -> TreeView {
        let kernel = try File.open("/proc", File.pathOnly | O_DIRECTORY)
        let containers = try enter(process)
        try Namespaces.mount.unshare()
        try MountTree.makePrivate()
        let mounts = OwnedDescriptor(
            adopting: try checked(openat(kernel.number, "thread-self/mountinfo", O_RDONLY | O_CLOEXEC)))
        let text = String(decoding: try mounts.readAll(maximumBytes: ContainerFileLimits.mountListBytes), as: UTF8.self)
        let detached = MountInfo.parse(text).filter(isKernels).map(\.mountPoint)
        // Newest first, because later mounts cover earlier ones.
        for path in detached.reversed() {
            // Ignore errors: the mount may have been detached with its parent.
            _ = umount2(path, Int32(MNT_DETACH) | unmountNoFollow)
        }
        return try ofThisThread(kernel, containers: containers, detached: detached, ids: ids)
    }

    private static let unmountNoFollow: Int32 = 8
    private static let kernelFileSystems: Set<String> = [
        "binfmt_misc", "bpf", "cgroup", "cgroup2", "configfs", "debugfs", "devpts", "devtmpfs", "efivarfs", "fusectl",
        "hugetlbfs", "mqueue", "nsfs", "proc", "pstore", "securityfs", "selinuxfs", "sysfs", "tracefs",
    ]

    /// Whether the mount is a pseudo file system. Reading its files may never end, or have side effects.
    private static func isKernels(_ mount: MountInfo) -> Bool {
        kernelFileSystems.contains(mount.fileSystem) || mount.mountPoint == "/dev"
    }

    private static func ofStopped(
        _ tree: ContainerTree, _ purpose: Purpose, withMounts: Bool
    ) throws -> TreeView {
        let kernel = try File.open("/proc", File.pathOnly | O_DIRECTORY)
        try Namespaces.mount.unshare()
        try MountTree.makePrivate()
        try makeUpper(tree)
        let root = try mountRoot(tree, purpose)
        // Ignore errors: if a file is in the way, the container's start reports it.
        if !tree.workingDirectory.isEmpty { _ = try? root.createFolders(tree.workingDirectory) }
        if withMounts {
            for (number, mount) in tree.mounts.enumerated() {
                try attach(mount, to: root, imagePlace: "\(tree.folder)/images/\(number)")
            }
        }
        if tree.rootIsReadOnly { try MountTree.set(.readOnly, on: root.descriptor) }
        try MountTree.pivot(into: root.descriptor)
        return try ofThisThread(kernel)
    }

    private static func mountRoot(_ tree: ContainerTree, _ purpose: Purpose) throws(Errno) -> AnchoredFolder {
        switch purpose {
        case .writing:
            try File.createFolders(tree.work, mode: 0o700)
            // Mount over the upper directory, which is known to exist; the overlay holds it by descriptor.
            try MountTree.mountOverlay(
                lower: tree.layers, upper: tree.upper, work: tree.work, at: tree.upper, isTransient: tree.isTransient)
            return try AnchoredFolder(path: tree.upper)
        case .reading:
            let written = try File.open(tree.upper, File.pathOnly | O_DIRECTORY)
            let memory = try DetachedMount(fileSystem: "tmpfs", options: [("source", "tmpfs"), ("mode", "755")])
            try memory.attach(to: written)
            let place = tree.upper
            for name in ["upper", "work", "root"] { try File.createFolders("\(place)/\(name)") }
            try MountTree.mountOverlay(
                lower: [written.path] + tree.layers, upper: "\(place)/upper", work: "\(place)/work",
                at: "\(place)/root")
            return try AnchoredFolder(path: "\(place)/root")
        }
    }

    /// - Parameter imagePlace: an empty or missing host directory at which an image is mounted, for this thread only.
    private static func attach(
        _ mount: ContainerTree.Mount, to root: borrowing AnchoredFolder, imagePlace: String
    ) throws(Failure) {
        do throws(Errno) {
            let source = try open(mount.source, imagePlace)
            let isFolder = try source.status().st_mode & S_IFMT == S_IFDIR
            let copy = try DetachedMount(copyOf: source, isRecursive: true)
            if mount.isReadOnly { try copy.set(DetachedMount.Attributes.readOnly, isRecursive: true) }
            try copy.attach(
                to: isFolder ? try root.createFolders(mount.target) : try root.createFile(mount.target))
        } catch { throw Failure(.internal, "cannot mount \(mount.source) at \(mount.target): \(error)") }
    }

    private static func open(
        _ source: ContainerTree.Mount.Source, _ imagePlace: String
    ) throws(Errno) -> OwnedDescriptor {
        switch source {
        case .path(let path): return try File.open(path, File.pathOnly)
        case .pathWithoutLinks(let path): return try AnchoredFolder(path: "/").openPathWithoutLinks(path)
        case .part(let folder, let path): return try AnchoredFolder(path: folder).openPath(path)
        case .image(let layers, let path):
            try File.createFolders(imagePlace, mode: 0o700)
            try MountTree.mountOverlay(lower: layers, at: imagePlace)
            return try AnchoredFolder(path: imagePlace).openPath(path)
        }
    }

    /// A view of the calling thread's whole mount namespace.
    ///
    /// - Parameter kernel: an open /proc, which may no longer be mounted.
    private static func ofThisThread(
        _ kernel: borrowing OwnedDescriptor, containers: SharedDescriptor? = nil, detached: [String] = [],
        ids: IDRange? = nil
    ) throws(Errno) -> TreeView {
        let root = try File.open("/", File.pathOnly | O_DIRECTORY)
        try MountTree.set(.noDevices, on: root, isRecursive: true)
        let namespace = try checked(openat(kernel.number, "thread-self/ns/mnt", O_RDONLY | O_CLOEXEC))
        return TreeView(
            root: AnchoredFolder(root), namespace: SharedDescriptor(OwnedDescriptor(adopting: namespace)),
            containers: containers, detached: detached, ids: ids)
    }
}
