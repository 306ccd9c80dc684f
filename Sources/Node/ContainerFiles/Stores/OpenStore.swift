import ContainerRuntime
public import DockerSchema
import Glibc
import LinuxSystem
import NIOCore
import Primitives

/// The place of a volume's or a bound folder's files on the node.
public struct StoreRoot: Sendable {
    /// The volume's name or the folder's path, for messages.
    public var name: String
    public var folder: String
    /// The names from `folder` to the root, which no path leaves.
    public var subpath: [String]
    /// False for a confined bind: no name in `folder` may be a symlink.
    public var followsLinks: Bool = true
    /// Whether the mounts below the root belong to it.
    public var isRecursive: Bool = true

    public init(name: String, folder: String, subpath: [String] = []) {
        self.name = name
        self.folder = folder
        self.subpath = subpath
    }

    /// Opens the root with `O_PATH`.
    func open() throws(Errno) -> OwnedDescriptor {
        try AnchoredFolder(try openFolder()).open(subpath.joined(separator: "/"), File.pathOnly | O_DIRECTORY)
    }

    private func openFolder() throws(Errno) -> OwnedDescriptor {
        if followsLinks { return try File.open(folder, File.pathOnly) }
        return try AnchoredFolder(path: "/").openPathWithoutLinks(folder)
    }

    /// A path as the commands write it: `shop_uploads:/2027/logo.png`.
    func title(_ path: [String]) -> String { "\(name):/" + (subpath + path).joined(separator: "/") }
}

/// The files of a volume or a bound folder, which tasks may change at any time.
///
/// A path is the list of its names below the root. The kernel resolves it inside the root in one step, and all further
/// calls take an open folder and a single name. Methods throw ``Failure``.
public struct OpenStore: Sendable {
    let root: StoreRoot
    let view: TreeView
    let files: ContainerFiles
    let mountSources: @Sendable () async throws -> [String]

    /// - Parameter mountSources: returns the node's paths that running containers mount.
    public init(
        _ root: StoreRoot, files: ContainerFiles, mountSources: @escaping @Sendable () async throws -> [String] = { [] }
    ) async throws {
        self.root = root
        self.files = files
        self.mountSources = mountSources
        view = try await files.copyWork {
            do throws(Errno) {
                return try TreeView.copy(of: try root.open(), isRecursive: root.isRecursive)
            } catch {
                if error == .notDirectory {
                    throw Failure(.invalidArgument, "\(root.title([])) is a single file: copy it through its task")
                }
                guard error == .tooManyLinks, !root.followsLinks else {
                    throw error.failure(to: "open", root.title([]))
                }
                throw Failure(
                    .failedPrecondition,
                    "cannot open \(root.name): its path has a symbolic link, which a confined bind does not follow"
                )
            }
        }
    }

    /// Runs blocking work, and names the path in its errors.
    func run<Result: Sendable>(
        _ verb: String, _ path: [String], _ work: @escaping @Sendable () throws -> Result
    ) async throws -> Result {
        try await files.copyWork { try explaining(verb, path, work) }
    }

    func explaining<Result>(_ verb: String, _ path: [String], _ work: () throws -> Result) throws(Failure) -> Result {
        try reporting("\(verb) \(root.title(path))") {
            do {
                return try work()
            } catch {
                guard let number = (error as? FileProblem)?.error ?? (error as? Errno) else { throw error }
                throw number.failure(to: verb, root.title(path))
            }
        }
    }

    // MARK: Reading

    /// One page of a folder. For anything else, the list has only the path's own entry.
    public func list(_ path: [String], after: String?, limit: Int) async throws -> Docker.FileList {
        try await run("list", path) {
            let found: SharedDescriptor = try find(path)
            var list = Docker.FileList(Entry: Docker.FileEntry(name(of: path), try found.descriptor.status()))
            guard list.Entry.Kind == .folder else { return list }
            var page = try FolderPage<[UInt8]>(after: after, limit: limit)
            try found.descriptor.forEachEntry { page.add($0, named: $0, isFolder: $1) }
            let (names, next) = page.finish()
            for name in names {
                let terminated: [CChar] = nullTerminated(name)
                guard let status = try found.descriptor.status(of: terminated) else { continue }
                var entry = Docker.FileEntry(String(decoding: name, as: UTF8.self), status)
                if entry.Kind == .link, let target = try? found.descriptor.link(terminated) {
                    entry.LinkTarget = String(decoding: target, as: UTF8.self)
                }
                list.Entries.append(entry)
            }
            list.Total = page.total
            list.Next = next
            return list
        }
    }

    /// A file's content, or a folder as a tar archive.
    ///
    /// - Parameter asArchive: a file is archived too.
    public func read(_ path: [String], asArchive: Bool) async throws -> (Docker.FileEntry, ArchivePieces) {
        try await run("read", path) {
            let found: SharedDescriptor = try find(path)
            let entry = Docker.FileEntry(name(of: path), try found.descriptor.status())
            switch entry.Kind {
            case .folder:
                let archive = try TreeArchive(of: found.descriptor, named: entry.Name, in: view)
                return (entry, ArchivePieces(archive, files.copying))
            case .file:
                // This opens the inode that was examined, whatever has its name by now.
                let file = SharedDescriptor(try File.open(found.descriptor.path, O_RDONLY | O_NONBLOCK))
                return (entry, ArchivePieces(FileContent(file, entry, asArchive: asArchive), files.copying))
            case .link, .other: throw Failure.notOpened(root.title(path))
            }
        }
    }

    /// Opens the path with `O_PATH`, following links.
    private func find(_ path: [String]) throws(Errno) -> SharedDescriptor {
        SharedDescriptor(try view.root.openPath(path.joined(separator: "/")))
    }

    private func name(of path: [String]) -> String { (root.subpath + path).topName(in: root.name) }

    // MARK: Changing

    /// The new folder gets the owner of its parent.
    public func makeFolder(_ path: [String]) async throws {
        try await run("create", path) { try place(of: path).makeFolder(mode: 0o755) }
    }

    public func rename(_ path: [String], to newPath: [String]) async throws {
        let sources: [String] = try await mountSources()
        try await run("rename", path) {
            let old: StorePlace = try place(of: path)
            try MountedEntries(sources, below: root, in: view).checkMovable(old, title: root.title(path))
            let new: StorePlace = try explaining("create", newPath) { try place(of: newPath) }
            guard try new.status() == nil else { throw Errno.exists.failure(to: "create", root.title(newPath)) }
            try old.move(to: new)
        }
    }

    /// Removes a folder with all its content, and a link without its target.
    public func remove(_ path: [String]) async throws {
        let sources: [String] = try await mountSources()
        try await files.withUpload {
            try await OwnThread.run("removing") {
                try explaining("delete", path) {
                    let place: StorePlace = try place(of: path)
                    guard try place.status() != nil else { throw Errno.noSuchFile }
                    try MountedEntries(sources, below: root, in: view).checkMovable(place, title: root.title(path))
                    try place.remove()
                }
            }
        }
    }

    /// The entry that has the path's last name, which is not followed.
    func place(of path: [String]) throws -> StorePlace {
        guard let name = path.last else {
            throw Failure(.invalidArgument, "\(root.title([])) is the top folder: name a file or folder in it")
        }
        return try place(named: Array(name.utf8), in: Array(path.dropLast().joined(separator: "/").utf8))
    }

    func place(named name: [UInt8], in folder: [UInt8]) throws(Errno) -> StorePlace {
        let opened = SharedDescriptor(try view.root.open(nullTerminated(folder), O_RDONLY | O_DIRECTORY))
        return StorePlace(folder: opened, name: nullTerminated(name))
    }
}

/// A file's bytes up to the size that it had when it was opened.
private struct FileContent: ArchiveMaking {
    private var head: [UInt8] = []
    private var content: TreeArchive.Content?
    private var tail: [UInt8] = []

    init(_ file: SharedDescriptor, _ entry: Docker.FileEntry, asArchive: Bool) {
        if entry.Size > 0 {
            content = TreeArchive.Content(file: file, path: Array(entry.Name.utf8), bytesLeft: entry.Size, padding: 0)
        }
        guard asArchive else { return }
        head = entry.tarHeader
        tail = entry.tarEnd
    }

    mutating func next() throws -> ByteBuffer? {
        var piece = ByteBuffer(bytes: exchange(&head, with: []))
        if let content {
            self.content = try TreeArchive.copy(content, to: &piece)
        } else {
            piece.writeBytes(exchange(&tail, with: []))
        }
        return piece.readableBytes > 0 ? piece : nil
    }
}
