import Archives
import CArchive
import Dockerfile
import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// The position of copied files in a layer that is streamed directly, without copying them to disk first.
struct LayerPlace {
    /// Tar headers of the parent directories.
    private(set) var folders: [UInt8] = []
    private(set) var rules: SelectionArchive.Rules

    private static let slash = UInt8(ascii: "/")
    /// 1980, the earliest time that some archive formats support. Used for directories with no source time, so that
    /// layers are reproducible.
    private static let oldestSeconds = 315_532_800

    /// Describes a new directory and its missing parents.
    ///
    /// - Returns: nil if the directory exists.
    init?(folder path: String, owner: (user: UInt32, group: UInt32), onto below: TreeView) throws {
        rules = SelectionArchive.Rules(owner: owner)
        let path = try below.resolve(ContainerPath(path))
        if CopyTargetDirectory.isFolder(path, in: below) { return nil }
        var folder = ""
        for name in ContainerPath(path).names {
            folder += "/" + name
            let made = LayerPlace.folder(folder, owner, LayerPlace.oldestSeconds)
            folders += TarHeader.blocks(of: try LayerPlace.existing(folder, in: below) ?? made)
        }
    }

    private static func folder(
        _ path: String, _ owner: (user: UInt32, group: UInt32)?, _ seconds: Int
    ) -> LayerEntry {
        LayerEntry(
            path: member(path), kind: .directory, mode: 0o755, owner: owner?.user ?? 0, group: owner?.group ?? 0,
            modified: timespec(tv_sec: seconds, tv_nsec: 0))
    }

    /// - Parameter below: the tree that the layer is stacked on.
    /// - Returns: nil if a layer could differ from a real copy, which follows symlinks in that tree and never replaces
    ///   a directory.
    init?(_ selection: FileSelection, at destination: CopyDestination, onto below: TreeView) throws {
        let owner = try destination.owner.map { try ContainerFiles.owner($0, in: below) }
        rules = SelectionArchive.Rules(owner: owner, mode: destination.mode, keepsHardLinks: true)
        let path = try below.resolve(ContainerPath(destination.path))
        var names = ContainerPath(path).names
        // Chooses between a directory and a renamed file as `CopyTargetDirectory` does.
        let isThere = CopyTargetDirectory.isFolder(path, in: below)
        if !isThere, !destination.isFolder, !selection.needsFolder {
            rules.name = names.popLast().map { Array($0.utf8) }
        }
        let newest = selection.files.map(\.modifiedSeconds).max() ?? selection.root?.modifiedSeconds
        var folder = ""
        for (index, name) in names.enumerated() {
            folder += "/" + name
            var made = LayerPlace.folder(folder, owner, newest ?? LayerPlace.oldestSeconds)
            if index == names.count - 1, let root = selection.root {
                // A new directory takes the owner and mode of the source directory.
                made.mode = destination.mode?.applied(to: root.mode, isFolder: true) ?? root.mode
                made.owner = owner?.user ?? root.user
                made.group = owner?.group ?? root.group
            }
            folders += TarHeader.blocks(of: try LayerPlace.existing(folder, in: below) ?? made)
        }
        if !names.isEmpty { rules.prefix = LayerPlace.member(folder) }
        guard try LayerPlace.isFree(folder, for: selection, as: rules.name, in: below) else { return nil }
    }

    /// A directory's name in a tar archive, such as `usr/bin/`.
    private static func member(_ path: String) -> [UInt8] { Array(path.utf8.dropFirst()) + [slash] }

    /// An entry that preserves an existing directory's metadata; nil if the path does not exist.
    private static func existing(_ path: String, in below: TreeView) throws -> LayerEntry? {
        do throws(Errno) {
            let folder = try below.root.open(path, O_RDONLY | O_DIRECTORY)
            let status = try folder.status()
            return LayerEntry(
                path: member(path), kind: .directory, mode: status.st_mode & 0o7777, owner: status.st_uid,
                group: status.st_gid, modified: timespec(tv_sec: status.st_mtim.tv_sec, tv_nsec: 0),
                xattrs: try FileAttributes.read(folder, capabilitiesOnly: false))
        } catch {
            if error == .noSuchFile { return nil }
            guard error == .notDirectory else { throw error }
            throw Failure(.invalidArgument, "cannot copy to non-directory: \(path)")
        }
    }

    /// Whether the copy is free of conflicts: each entry is new, replaces a non-directory, or merges two directories.
    private static func isFree(
        _ folder: String, for selection: FileSelection, as name: [UInt8]?, in below: TreeView
    ) throws(Errno) -> Bool {
        // If several sources have the same name, the later one must win and directories must merge.
        if Set(selection.files.map(\.name)).count < selection.files.count { return false }
        // The selection's directories that also exist in the tree, by name.
        var there: [[UInt8]: SharedDescriptor] = [:]
        do throws(Errno) {
            let top = try below.root.open(folder.isEmpty ? "/" : folder, O_RDONLY | O_DIRECTORY)
            there[[]] = SharedDescriptor(top)
        } catch {
            if error == .noSuchFile { return true }
            throw error
        }
        for file in selection.files {
            let path = name ?? file.name
            let parent = path.lastIndex(of: slash).map { Array(path[..<$0]) } ?? []
            guard let place = there[parent] else { continue }
            let last = nullTerminated(parent.isEmpty ? path[...] : path[(parent.count + 1)...])
            guard let status = try place.descriptor.status(of: last) else { continue }
            let isFolder = status.st_mode & S_IFMT == S_IFDIR
            if case .folder = file.kind {
                // With many existing directories, an ordinary copy is just as good.
                guard isFolder, there.count < ContainerFileLimits.mergedFolders else { return false }
                there[path] = SharedDescriptor(try place.descriptor.open(last, O_RDONLY | O_DIRECTORY))
            } else if isFolder {
                return false
            }
        }
        return true
    }
}

extension ContainerFiles {
    /// Streams the layer that results from copying selected files onto a tree, without copying any file to disk.
    ///
    /// - Returns: nil if the files must be copied with ``copy(_:to:in:)``.
    public func layer(
        of selection: FileSelection, at destination: CopyDestination, onto tree: ContainerTree
    ) async throws -> ArchivePieces? {
        let below = try await TreeView.ofImage(tree)
        return try await copyWork { [copying] in
            try reporting("copy to \(destination.path)") {
                guard let place = try LayerPlace(selection, at: destination, onto: below) else { return nil }
                return ArchivePieces(SelectionArchive(selection, place.rules, after: place.folders), copying)
            }
        }
    }

    /// The layer that creates a directory and its missing parents.
    ///
    /// - Parameter owner: the owner of created directories; empty means root.
    /// - Returns: nil if the directory exists.
    public func layer(
        withFolder path: String, owner: String, onto tree: ContainerTree
    ) async throws -> ArchivePieces? {
        let below = try await TreeView.ofImage(tree)
        return try await copyWork { [copying] in
            try reporting("make the folder \(path)") {
                let owner = try ContainerFiles.owner(owner, in: below)
                guard let place = try LayerPlace(folder: path, owner: owner, onto: below) else { return nil }
                return ArchivePieces(
                    SelectionArchive(FileSelection(below), place.rules, after: place.folders), copying)
            }
        }
    }
}
