import ContainerRuntime
public import Dockerfile
import Glibc
public import ImageStore
import LinuxSystem
import NIOCore
import Primitives

/// The destination path, owner and mode of files copied to another tree.
public struct CopyDestination: Hashable, Sendable {
    /// An absolute path.
    public var path: String
    /// Treat the path as a directory, even if it does not exist yet.
    public var isFolder: Bool
    /// In the format of a container's `User`. Nil keeps the files' owners, and root owns created directories.
    public var owner: String?
    public var mode: ModeChange?

    public init(path: String, isFolder: Bool, owner: String? = nil, mode: ModeChange? = nil) {
        self.path = path
        self.isFolder = isFolder
        self.owner = owner
        self.mode = mode
    }
}

/// An immutable tree, kept open for repeated file selections.
public struct OpenFiles: Sendable {
    let view: TreeView
}

/// Copying between trees, for builds. The destination tree must have no running process.
extension ContainerFiles {
    /// - Parameter tree: a tree without changes; only its layers are read.
    public func open(_ tree: ContainerTree) async throws -> OpenFiles {
        OpenFiles(view: try await TreeView.ofImage(tree))
    }

    /// Opens a host directory as a root that paths cannot escape.
    public func open(folder: String) async throws -> OpenFiles {
        try await copyWork { try reporting("open \(folder)") { OpenFiles(view: try TreeView.ofFolder(folder)) } }
    }

    /// Finds the files for each choice, in order.
    ///
    /// - Throws: ``Failure`` naming a path that does not exist.
    public func select(_ choices: [FileChoice], in files: OpenFiles) async throws -> FileSelection {
        try await copyWork { try reporting("look for files") { try FileSearch.find(choices, in: files.view) } }
    }

    public func select(_ choices: [FileChoice], in tree: ContainerTree) async throws -> FileSelection {
        try await select(choices, in: OpenFiles(view: try await TreeView.withoutMounts(tree)))
    }

    /// A digest of the files' content and metadata, excluding timestamps.
    public func digest(of selection: FileSelection) async throws -> ContentDigest {
        try await copyWork {
            try reporting("read the files") {
                var hasher = ContentHasher()
                var archive = SelectionArchive(selection, .init(leavesOutTimes: true))
                while let piece = try archive.next() { piece.withUnsafeReadableBytes { hasher.update($0) } }
                if let root = selection.root { hasher.update("\(root.mode) \(root.user) \(root.group)") }
                return hasher.finish()
            }
        }
    }

    /// Copies selected files into a tree. Existing files are replaced, but never a directory by a non-directory or the
    /// reverse.
    public func copy(
        _ selection: FileSelection, to destination: CopyDestination, in tree: ContainerTree
    ) async throws {
        let view = try await TreeView.withMounts(tree, for: .writing)
        try await OwnThread.run("copying") {
            try reporting("copy to \(destination.path)") {
                try view.enter()
                let owner = try destination.owner.map { try ContainerFiles.owner($0, in: view) }
                let place = try CopyTargetDirectory(destination, selection, owner, in: view)
                let rules = SelectionArchive.Rules(owner: owner, mode: destination.mode, name: place.name)
                let archive = PieceSource(SelectionArchive(selection, rules))
                var unpacking = ArchiveUnpacking(
                    into: place.folder, of: view, .init(keepsFolders: true, followsLinks: true))
                try unpacking.unpack(DecompressedBytes(pieces: archive.next))
            }
        }
    }

    /// Extracts an archive in one tree into a directory of another.
    ///
    /// - Returns: false, without writing anything, if the file is not an archive.
    public func unpack(
        _ path: String, of selection: FileSelection, to destination: CopyDestination, in tree: ContainerTree
    ) async throws -> Bool {
        let source = selection.view
        let isArchive = try await copyWork { ContainerFiles.isArchive(path, in: source) }
        guard isArchive else { return false }
        let view = try await TreeView.withMounts(tree, for: .writing)
        try await OwnThread.run("copying") {
            try reporting("unpack \(path) to \(destination.path)") {
                try view.enter()
                let owner = try destination.owner.map { try ContainerFiles.owner($0, in: view) }
                var wanted = destination
                wanted.isFolder = true
                let place = try CopyTargetDirectory(wanted, FileSelection(source), owner, in: view)
                // Conflicting entries of any type are replaced; Docker does this only for archives.
                var unpacking = ArchiveUnpacking(into: place.folder, of: view, .init(owner: owner))
                try unpacking.unpack(DecompressedBytes(pieces: try ContainerFiles.pieces(of: path, in: source)))
            }
        }
        return true
    }

    /// Resolves the owner of files that a build creates. As in Docker, a numeric user without a group is also the group
    /// id.
    static func owner(_ text: String, in view: TreeView) throws -> (user: UInt32, group: UInt32) {
        try numbers(of: UInt32(text) == nil ? text : "\(text):\(text)", in: view)
    }

    // MARK: Archives in trees

    /// Whether the file starts like a non-empty tar archive, compressed or not. Later damage fails the extraction.
    private static func isArchive(_ path: String, in view: TreeView) -> Bool {
        do {
            let tar = try LayerReader(try DecompressedBytes(isProbe: true, pieces: try pieces(of: path, in: view)))
            return try tar.next() != nil
        } catch { return false }
    }

    private static func pieces(of path: String, in view: TreeView) throws(Errno) -> () throws -> ByteBuffer? {
        let file = SharedDescriptor(try view.root.open(path, O_RDONLY | O_NONBLOCK))
        return {
            let bytes = try file.descriptor.read(upTo: ContainerFileLimits.pieceBytes)
            return bytes.isEmpty ? nil : ByteBuffer(bytes: bytes)
        }
    }
}

/// Adapts an archive for consumers that pull chunks from a closure.
private final class PieceSource {
    private var archive: SelectionArchive
    init(_ archive: SelectionArchive) { self.archive = archive }
    func next() throws -> ByteBuffer? { try archive.next() }
}
