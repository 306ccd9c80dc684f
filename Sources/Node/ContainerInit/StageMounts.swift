import Glibc
import LaunchProtocol
import LinuxSystem

/// Builds the container's tree in the stage's own mount namespace and makes it the root.
///
/// All mounts disappear when the namespace's last process exits. Container paths are always resolved inside the
/// container's root.
struct StageMounts {
    let configuration: LaunchConfiguration
    /// The mount namespace whose /dev/shm this container shares.
    let sharedMemoryOwner: SharedDescriptor?
    /// The range of the container's user namespace, if it has one.
    let ids: IDRange?

    init(_ configuration: LaunchConfiguration, sharedMemoryOwner: SharedDescriptor?, ids: IDRange?) {
        self.ids = ids
        self.configuration = configuration
        self.sharedMemoryOwner = sharedMemoryOwner
    }

    /// A bind source, cloned before the tree is made private so that a shared mount stays shared.
    final class PreparedBind {
        let mount: DetachedMount
        let isFolder: Bool

        init(_ mount: consuming DetachedMount, isFolder: Bool) {
            self.mount = mount
            self.isFolder = isFolder
        }
    }

    /// The devices of the new root that the program's streams need.
    struct Root {
        let nullDevice: NullDevice
        let terminal: StageTerminal?
    }

    /// - Parameter complete: runs when all mounts are attached, the root is still writable, and paths are the node's.
    func build(_ complete: () throws(LaunchFailure) -> Void) throws(LaunchFailure) -> Root {
        var binds = try prepareBinds()
        for (mount, bind) in zip(configuration.mounts, binds) {
            if let ids, let bind { try ids.apply(to: bind.mount, at: mount.target) }
        }
        let sharedMemory = try prepareSharedMemory()
        let cgroups = try prepareCgroups()
        try during("make mounts private") { () throws(Errno) in try MountTree.makePrivate() }
        try createLayerFolders()
        // An overlay that the node's root mounts over idmapped directories is read-only.
        try during("setfsuid") { () throws(Errno) -> Void in try ids?.ownNewFiles() }
        try prepareImages(&binds)
        let memoryFiles = try prepareMemoryFiles()
        let root = try mountRoot()
        let kernel = try KernelFolders.mount(in: root, systemAttributes: systemAttributes)
        if let index = configuration.deviceMount, let bind = binds[index] {
            try attach(bind, at: configuration.mounts[index], root)
            binds[index] = nil
        } else {
            try mountDevices(root, sharedMemory)
            try StageDevices.build(root, StageDevices.owned(in: root, configuration), ids: ids)
        }
        try attachCgroups(cgroups, kernel)
        let nullDevice = try during("open", "/dev/null") { () throws(Errno) in try NullDevice(in: root) }
        let terminal = try StageTerminal(
            for: configuration.streams, in: root, isConsole: configuration.deviceMount == nil)
        let restrictions = StageRestrictions(configuration: configuration, nullDevice: nullDevice, ids: ids)
        try restrictions.apply(to: kernel)
        try attachMounts(binds, root)
        try attachMemoryFiles(memoryFiles, root)
        try complete()
        try restrictions.apply(to: root)
        if configuration.rootIsReadOnly {
            try during("make / read-only") { () throws(Errno) in
                try MountTree.set(.readOnly, on: root.descriptor)
            }
        }
        try during("pivot_root") { () throws(Errno) in try MountTree.pivot(into: root.descriptor) }
        return Root(nullDevice: nullDevice, terminal: terminal)
    }

    // MARK: Root

    private func imagePlace(_ index: Int) -> String { "\(configuration.stateFolder)/images/\(index)" }

    /// Creates the directories of all overlays, which on disk belong to the node's root.
    private func createLayerFolders() throws(LaunchFailure) {
        try during("create folders in", configuration.stateFolder) { () throws(Errno) in
            try File.createFolders(configuration.stateFolder + "/rootfs")
            if case .overlay(_, let upper, let work) = configuration.rootfs {
                try File.createFolders(upper)
                try File.createFolders(work, mode: 0o700)
            }
            for (index, mount) in configuration.mounts.enumerated() {
                guard case .image = mount.kind else { continue }
                try File.createFolders(imagePlace(index), mode: 0o700)
                for name in ["-upper", "-work"] where !mount.isReadOnly {
                    try File.createFolders(imagePlace(index) + name)
                }
            }
        }
    }

    /// - Parameter target: that of an image's mount; nil for the root.
    private func mountOverlay(
        _ lower: [String], _ writable: (upper: String, work: String)?, at place: String, isTransient: Bool,
        for target: String?
    ) throws(LaunchFailure) {
        if let ids {
            return try ids.mountOverlay(lower: lower, writable: writable, at: place, isTransient: isTransient)
        }
        try during(target == nil ? "mount overlay" : "mount the image for", target ?? place) { () throws(Errno) in
            guard let writable else {
                return try MountTree.mountOverlay(lower: lower, at: place, allowsExecution: true)
            }
            try MountTree.mountOverlay(
                lower: lower, upper: writable.upper, work: writable.work, at: place, isTransient: isTransient)
        }
    }

    private func mountRoot() throws(LaunchFailure) -> AnchoredFolder {
        let place = configuration.stateFolder + "/rootfs"
        switch configuration.rootfs {
        case .overlay(let lower, let upper, let work):
            try mountOverlay(lower, (upper, work), at: place, isTransient: configuration.rootIsTransient, for: nil)
        case .folder(let path):
            try during("mount", path) { () throws(Errno) in
                let mount = try DetachedMount(
                    copyOf: try File.open(path, File.pathOnly | O_DIRECTORY), isRecursive: false)
                if ids != nil { try mount.mapOwners(by: StreamDescriptors.users) }
                try mount.attach(to: try File.open(place, File.pathOnly | O_DIRECTORY))
            }
        }
        return try during("open rootfs", place) { () throws(Errno) in try AnchoredFolder(path: place) }
    }

    // MARK: Kernel file systems

    private func mountDevices(
        _ root: borrowing AnchoredFolder, _ sharedMemory: PreparedBind?
    ) throws(LaunchFailure) {
        let closed: DetachedMount.Attributes = [.noSetUserID, .noDevices, .noExecution]
        try mount(
            "tmpfs", at: "/dev", [("source", "tmpfs"), ("mode", "755"), ("size", "65536k")], [.noSetUserID], root)
        let terminals = try ids.outer(OuterNamespace.current?.groups.clamp(5) ?? 5, of: "/dev/pts")
        try mount(
            "devpts", at: "/dev/pts",
            [
                ("source", "devpts"), ("newinstance", nil), ("ptmxmode", "0666"), ("mode", "0620"),
                ("gid", "\(terminals)"),
            ],
            [.noSetUserID, .noExecution], root)
        if let sharedMemory {
            try during("mount", "/dev/shm") { () throws(Errno) in
                try sharedMemory.mount.attach(to: try root.createFolders("/dev/shm"))
            }
        } else if configuration.sharedMemoryBytes > 0 {
            try mount(
                "tmpfs", at: "/dev/shm",
                [("source", "shm"), ("mode", "1777"), ("size", "\(configuration.sharedMemoryBytes)")], closed, root)
        }
        try mount("mqueue", at: "/dev/mqueue", [("source", "mqueue")], closed, root)
    }

    /// The mount attributes of /sys and the cgroups below it.
    private var systemAttributes: DetachedMount.Attributes {
        let closed: DetachedMount.Attributes = [.noSetUserID, .noDevices, .noExecution]
        return configuration.hasWritableSystem ? closed : closed.union(.readOnly)
    }

    /// A copy of the /dev/shm that belongs to a shared ipc namespace; nil if the container has its own.
    private func prepareSharedMemory() throws(LaunchFailure) -> PreparedBind? {
        if configuration.namespaces.interProcess == .own { return nil }
        return try during("share", "/dev/shm") { () throws(Errno) in
            // A mount can be copied only from inside its namespace.
            let own = try File.open("/proc/self/ns/mnt", O_RDONLY)
            if let sharedMemoryOwner { try Namespaces.mount.enter(sharedMemoryOwner.descriptor) }
            let copied = Swift.Result { () throws(Errno) in
                let place = try AnchoredFolder(path: "/").open("/dev/shm", File.pathOnly | O_DIRECTORY)
                return PreparedBind(try DetachedMount(copyOf: place, isRecursive: false), isFolder: true)
            }
            if sharedMemoryOwner != nil { try Namespaces.mount.enter(own) }
            let bind = try copied.get()
            try bind.mount.set(DetachedMount.Propagation.private, isRecursive: false)
            return bind
        }
    }

    private func mount(
        _ fileSystem: String, at target: String, _ options: [(key: String, value: String?)],
        _ attributes: DetachedMount.Attributes, _ root: borrowing AnchoredFolder
    ) throws(LaunchFailure) {
        try during("mount", target) { () throws(Errno) in
            let mount = try DetachedMount(fileSystem: fileSystem, options: options, attributes: attributes)
            try mount.attach(to: try root.createFolders(target))
        }
    }

    // MARK: Cgroups

    /// Clones the container's cgroup directories, which appear as the hierarchy roots inside it.
    private func prepareCgroups() throws(LaunchFailure) -> [(name: String, bind: PreparedBind)] {
        var named = configuration.cgroups.legacy
        if let unified = configuration.cgroups.unified {
            named.append(KeyValue(named.isEmpty ? "" : "unified", unified))
        }
        var prepared: [(name: String, bind: PreparedBind)] = []
        for entry in named {
            let bind = try during("mount", entry.value) { () throws(Errno) in
                let mount = try DetachedMount(
                    copyOf: try File.open(entry.value, File.pathOnly | O_DIRECTORY), isRecursive: false)
                try mount.set(systemAttributes, isRecursive: false)
                try mount.set(DetachedMount.Propagation.private, isRecursive: false)
                return PreparedBind(mount, isFolder: true)
            }
            prepared.append((entry.key, bind))
        }
        return prepared
    }

    private func attachCgroups(
        _ cgroups: [(name: String, bind: PreparedBind)], _ kernel: borrowing KernelFolders
    ) throws(LaunchFailure) {
        let place = "/sys/fs/cgroup"
        if configuration.cgroups.legacy.isEmpty {
            guard let only = cgroups.first else { return }
            return try during("mount", place) { () throws(Errno) in
                try only.bind.mount.attach(to: try kernel.system.openPath("fs/cgroup"))
            }
        }
        try during("mount", place) { () throws(Errno) in
            let folder = try DetachedMount(
                fileSystem: "tmpfs", options: [("source", "tmpfs"), ("mode", "755"), ("size", "64k")],
                attributes: [.noSetUserID, .noDevices, .noExecution])
            try folder.attach(to: try kernel.system.openPath("fs/cgroup"))
            let inside = AnchoredFolder(try folder.descriptor.duplicate())
            for (name, bind) in cgroups { try bind.mount.attach(to: try inside.createFolders(name)) }
            if !configuration.hasWritableSystem {
                try folder.set(DetachedMount.Attributes.readOnly, isRecursive: false)
            }
        }
    }

    // MARK: Binds and tmpfs

    /// One entry per mount; nil for tmpfs and image mounts.
    private func prepareBinds() throws(LaunchFailure) -> [PreparedBind?] {
        var binds: [PreparedBind?] = []
        for mount in configuration.mounts {
            switch mount.kind {
            case .bind(let source, let propagation, let isRecursive):
                let bind = try during("mount", source) { () throws(Errno) in
                    let place =
                        mount.followsLinks
                        ? try File.open(source, File.pathOnly)
                        : try AnchoredFolder(path: "/").openPathWithoutLinks(source)
                    let copy = try DetachedMount(copyOf: place, isRecursive: isRecursive)
                    switch propagation {
                    case .private: try copy.set(DetachedMount.Propagation.private, isRecursive: isRecursive)
                    case .slave: try copy.set(DetachedMount.Propagation.slave, isRecursive: isRecursive)
                    case .shared: break
                    }
                    if mount.isReadOnly {
                        try copy.set(
                            DetachedMount.Attributes.readOnly, isRecursive: isRecursive && !mount.hasWritableMounts)
                    }
                    if !mount.restrictions.isEmpty {
                        try copy.set(DetachedMount.Attributes(mount.restrictions), isRecursive: isRecursive)
                    }
                    return PreparedBind(copy, isFolder: File.isDirectory(place.path))
                }
                binds.append(bind)
            case .part(let folder, let path):
                binds.append(try part(path, of: folder, isReadOnly: mount.isReadOnly, named: folder))
            case .tmpfs, .image: binds.append(nil)
            }
        }
        return binds
    }

    /// - Parameter name: the directory's name in error messages.
    private func part(
        _ path: String, of folder: String, isReadOnly: Bool, named name: String
    ) throws(LaunchFailure) -> PreparedBind {
        try during("mount", "\(name)/\(path)") { () throws(Errno) in
            let place = try AnchoredFolder(path: folder).openPath(path)
            let copy = try DetachedMount(copyOf: place, isRecursive: true)
            try copy.set(DetachedMount.Propagation.private, isRecursive: true)
            if isReadOnly { try copy.set(DetachedMount.Attributes.readOnly, isRecursive: true) }
            return PreparedBind(copy, isFolder: File.isDirectory(place.path))
        }
    }

    /// Mounts images at host paths that only this namespace sees.
    private func prepareImages(_ binds: inout [PreparedBind?]) throws(LaunchFailure) {
        for (index, mount) in configuration.mounts.enumerated() {
            guard case .image(let layers, let path) = mount.kind else { continue }
            let place = imagePlace(index)
            // The writes of a build command are discarded when it exits.
            let writable = mount.isReadOnly ? nil : (upper: place + "-upper", work: place + "-work")
            try mountOverlay(layers, writable, at: place, isTransient: true, for: mount.target)
            binds[index] = try part(
                path, of: place, isReadOnly: mount.isReadOnly, named: "the image for \(mount.target)")
        }
    }

    /// Attaches outer targets before inner ones, so that none is covered.
    private func attachMounts(_ binds: [PreparedBind?], _ root: borrowing AnchoredFolder) throws(LaunchFailure) {
        func depth(_ index: Int) -> Int { configuration.mounts[index].target.split(separator: "/").count }
        for index in configuration.mounts.indices.sorted(by: { (depth($0), $0) < (depth($1), $1) }) {
            let mount = configuration.mounts[index]
            switch mount.kind {
            case .bind, .part, .image:
                guard let bind = binds[index] else { continue }
                try attach(bind, at: mount, root)
            case .tmpfs(let sizeBytes, let mode, let settings):
                var options: [(key: String, value: String?)] = [
                    ("source", "tmpfs"), ("mode", String(mode == 0 ? 0o1777 : mode, radix: 8)),
                ]
                if sizeBytes > 0 { options.append(("size", "\(sizeBytes)")) }
                for (key, id) in [("uid", settings.user), ("gid", settings.group)] where id != 0 {
                    options.append((key, String(try ids.outer(id, of: mount.target))))
                }
                options += settings.options.map { ($0.key, $0.value) }
                try during("mount", mount.target) { () throws(Errno) in
                    // Resolve only once: another container may change a volume that the path goes through.
                    let place = try root.createFolders(mount.target)
                    try refuseKernelFolder(place, nil, root)
                    let attributes = attributes(of: settings, isReadOnly: mount.isReadOnly)
                    try DetachedMount(fileSystem: "tmpfs", options: options, attributes: attributes).attach(to: place)
                }
            }
        }
    }

    private func attach(
        _ bind: PreparedBind, at mount: LaunchMount, _ root: borrowing AnchoredFolder
    ) throws(LaunchFailure) {
        do throws(LaunchFailure) {
            try during("mount", mount.target) { () throws(Errno) in
                let place =
                    bind.isFolder ? try root.createFolders(mount.target) : try root.createFile(mount.target)
                if mount.yields, try MountTree.isRoot(place) { return }
                if File.isDirectory(place.path) != bind.isFolder { throw .notDirectory }
                try refuseKernelFolder(place, bind, root)
                try bind.mount.attach(to: place)
            }
        } catch {
            guard error.errno == ENOTDIR else { throw error }
            // Docker's wording, which users search for.
            var failure = error
            failure.reason += ": Are you trying to mount a directory onto a file (or vice-versa)?"
            throw failure
        }
    }

    private func attributes(
        of settings: LaunchMount.TmpfsSettings, isReadOnly: Bool
    ) -> DetachedMount.Attributes {
        var attributes: DetachedMount.Attributes = isReadOnly ? .readOnly : []
        if !settings.allowsExecution { attributes.insert(.noExecution) }
        if !settings.allowsSetUserID { attributes.insert(.noSetUserID) }
        if !settings.allowsDevices { attributes.insert(.noDevices) }
        switch settings.accessTimes {
        case .relative: break
        case .never: attributes.insert(.noAccessTimes)
        case .always: attributes.insert(.strictAccessTimes)
        }
        if !settings.hasFolderAccessTimes { attributes.insert(.noFolderAccessTimes) }
        return attributes
    }

    /// Rejects mounts in /proc, and on /dev unless the configuration mounts its own /dev. Both belong to the runtime,
    /// and an image symlink could redirect another target there.
    ///
    /// A bind may replace all of /proc with another procfs, whose files are masked afterwards, or the files that lxcfs
    /// provides.
    private func refuseKernelFolder(
        _ place: borrowing OwnedDescriptor, _ bind: PreparedBind?, _ root: borrowing AnchoredFolder
    ) throws(Errno) {
        let identity = try FileIdentity(place)
        let processes = try FileIdentity(try root.openPath("/proc"))
        if identity == processes, let bind, try bind.mount.isRootOfProcesses { return }
        if identity.device == processes.device {
            for name in LaunchMount.replaceableProcessFiles {
                if let file = try? root.openPath("/proc/" + name), try FileIdentity(file) == identity { return }
            }
            throw .operationNotPermitted
        }
        if identity == (try FileIdentity(try root.openPath("/dev"))), configuration.deviceMount == nil {
            throw .operationNotPermitted
        }
    }

    // MARK: Files in memory

    /// Writes the files under numbered names to a tmpfs, at a host path that only this namespace sees.
    private func prepareMemoryFiles() throws(LaunchFailure) -> [PreparedBind] {
        guard !configuration.files.isEmpty else { return [] }
        let place = configuration.stateFolder + "/files"
        for file in configuration.files { _ = try ids.outer(max(file.user, file.group), of: file.target) }
        // Linux maps the owners of a tmpfs only since 6.3.
        let root = ids?.root ?? 0
        return try during("write secrets and configs") { () throws(Errno) in
            try File.createFolders(place, mode: 0o700)
            // Each file takes whole pages, whose size differs between kernels for ARM64.
            let page = sysconf(Int32(_SC_PAGESIZE))
            let bytes = configuration.files.reduce(16 * page) { $0 + ($1.contents.count / page + 2) * page }
            let memory = try DetachedMount(
                fileSystem: "tmpfs", options: [("source", "tmpfs"), ("mode", "700"), ("size", "\(bytes)")],
                attributes: [.noSetUserID, .noDevices])
            try memory.attach(to: try File.open(place, File.pathOnly | O_DIRECTORY))
            var binds: [PreparedBind] = []
            for (number, file) in configuration.files.enumerated() {
                let path = "\(place)/\(number)"
                let written = try File.open(path, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600)
                try written.write(all: file.contents)
                try written.changeOwner(user: root + file.user, group: root + file.group)
                if fchmod(written.number, file.mode & 0o7777) == -1 { throw Errno.current }
                let copy = try DetachedMount(copyOf: try File.open(path, File.pathOnly), isRecursive: false)
                try copy.set(DetachedMount.Attributes.readOnly, isRecursive: false)
                binds.append(PreparedBind(copy, isFolder: false))
            }
            return binds
        }
    }

    private func attachMemoryFiles(
        _ binds: [PreparedBind], _ root: borrowing AnchoredFolder
    ) throws(LaunchFailure) {
        for (file, bind) in zip(configuration.files, binds) {
            try during("mount", file.target) { () throws(Errno) in
                let place = try root.createFile(file.target)
                try refuseKernelFolder(place, nil, root)
                try bind.mount.attach(to: place)
            }
        }
    }
}

extension DetachedMount.Attributes {
    fileprivate init(_ restrictions: LaunchMount.Restrictions) {
        self = []
        if restrictions.contains(.noSetUserID) { insert(.noSetUserID) }
        if restrictions.contains(.noDevices) { insert(.noDevices) }
        if restrictions.contains(.noExecution) { insert(.noExecution) }
    }
}
