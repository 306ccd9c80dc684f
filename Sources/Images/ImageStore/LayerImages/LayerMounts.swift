import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The mounts of layer images. Each has a path that overlayfs can use like a directory.
final class LayerMounts: Sendable {
    /// The method of mounting an image.
    enum Way: CaseIterable, Sendable {
        /// A detached mount (fsmount(2)). It appears in no mount table, and lasts only as long as this process or a
        /// container uses it. The path is a symlink to the mount's descriptor in /proc. Requires Linux 6.15, whose
        /// overlayfs accepts such mounts as lower layers.
        case hidden
        /// A loop device mounted at the path.
        case loopDevice
    }

    private let folder: String
    private let way: Way
    private let roots = Mutex<[ContentDigest: OpenFile]>([:])

    /// - Parameter folder: used exclusively for these mounts. Leftovers of an earlier process are removed.
    init(_ way: Way, in folder: String) throws {
        self.folder = folder
        self.way = way
        try LayerMounts.clear(folder)
        try Files.makeFolder(folder)
        guard way == .loopDevice else { return }
        do throws(Errno) {
            // A single parent mount can be detached at the end. It is private, so its submounts do not propagate to
            // other namespaces.
            try MountTree.add("swarm-layers", at: folder, fileSystem: "tmpfs", [], data: "mode=700")
            try MountTree.add(nil, at: folder, fileSystem: nil, .private, data: "")
        } catch { throw Failure(.failedPrecondition, "cannot mount a folder for layers at \(folder): \(error)") }
    }

    static func clear(_ folder: String) throws(FileError) {
        // Detaches all submounts too. Containers keep their existing mounts.
        while (try? MountTree.detach(folder)) != nil {}
        try Files.removeTree(folder)
    }

    /// Releases all mounts of this process. Containers keep their existing mounts.
    func close() {
        roots.withLock { $0 = [:] }
        try? LayerMounts.clear(folder)
    }

    /// The path of a layer's files; nil if its image is not mounted.
    func path(_ layer: ContentDigest) -> String? { roots.withLock { $0[layer] == nil ? nil : place(layer) } }

    private func place(_ layer: ContentDigest) -> String { "\(folder)/\(layer.hex)" }

    func mount(_ image: String, of layer: ContentDigest) throws {
        do throws(Errno) {
            let root = try LayerMounts.mount(image, way, at: place(layer))
            roots.withLock { $0[layer] = root }
        } catch { throw Failure(.failedPrecondition, "cannot mount the layer's image \(image): \(error)") }
    }

    func release(_ layer: ContentDigest) {
        guard roots.withLock({ $0.removeValue(forKey: layer) }) != nil else { return }
        let place = place(layer)
        if way == .loopDevice { try? MountTree.detach(place) }
        // The path is a symlink or an empty directory.
        if unlink(place) != 0 { rmdir(place) }
    }

    private static func mount(_ image: String, _ way: Way, at place: String) throws(Errno) -> OpenFile {
        switch way {
        case .hidden:
            let mount = try DetachedMount(
                fileSystem: "erofs", options: [(key: "source", value: image)], attributes: .readOnly)
            let root = OpenFile(owning: try mount.descriptor.duplicate().release())
            guard symlink("/proc/\(getpid())/fd/\(root.descriptor)", place) == 0 else { throw .current }
            return root
        case .loopDevice:
            try File.createFolders(place, mode: 0o700)
            try LoopDevice(file: image, isReadOnly: true)
                .mount(at: place, fileSystem: "erofs", .readOnly, data: "")
            return OpenFile(owning: try File.open(place, File.pathOnly | O_DIRECTORY).release())
        }
    }

    // MARK: Kernel support

    /// The best mount method that works on this machine; nil if containers cannot use layer images. Blocks.
    ///
    /// - Parameter place: an unused path on the layers' file system.
    static func bestWay(tryingAt place: String) -> Way? {
        defer { try? Files.removeTree(place) }
        do {
            try Files.makeFolder(place + "/overlay")
            let image = place + "/image"
            let empty = ErofsWriter.Folder(attributes: .init(mode: S_IFDIR | 0o755), parent: 0)
            try ErofsWriter(OpenFile(image, O_RDWR | O_CREAT), path: image).finish([empty], id: [UInt8](1...16))
            // A kernel without support for a method fails at its first system call.
            return Way.allCases.first { way in (try? works(way, image, at: place)) ?? false }
        } catch { return nil }
    }

    /// Probes on a thread with its own mount namespace, which is destroyed when the thread exits.
    static func works(_ way: Way, _ image: String, at place: String) throws(Errno) -> Bool {
        let trial = try Trial()
        // As in real use: swarmd creates the mount, and a container uses it in another namespace.
        let hidden = way == .hidden ? try mount(image, way, at: "\(place)/\(way)") : nil
        try SystemThread.start(name: "layer trial") {
            do throws(Errno) {
                try Namespaces.mount.unshare()
                try MountTree.makePrivate()
                let tree = "\(place)/\(way)"
                let root = if let hidden { hidden } else { try mount(image, way, at: tree) }
                try MountTree.mountOverlay(lower: [tree], at: place + "/overlay")
                withExtendedLifetime(root) { trial.hasWorked.withLock { $0 = true } }
            } catch {}
            trial.end.signal()
        }
        try trial.end.wait()
        return trial.hasWorked.withLock { $0 }
    }

    private final class Trial: Sendable {
        let hasWorked = Mutex(false)
        let end: LinuxSystem.Semaphore

        init() throws(Errno) { end = try LinuxSystem.Semaphore() }
    }
}
