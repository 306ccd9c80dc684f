import Dockerfile
import Glibc
import LinuxSystem
import Primitives

/// The destination directory of a copy, created if missing.
struct CopyTargetDirectory {
    /// With symlinks resolved.
    let folder: String
    /// The new name of a single copied file; nil keeps its name.
    let name: [UInt8]?

    /// - Parameter owner: the owner of created directories.
    init(
        _ destination: CopyDestination, _ selection: FileSelection, _ owner: (user: UInt32, group: UInt32)?,
        in view: TreeView
    ) throws {
        let path = try view.resolve(ContainerPath(destination.path))
        let isFolder = CopyTargetDirectory.isFolder(path, in: view)
        guard isFolder || destination.isFolder || selection.needsFolder else {
            let place = ContainerPath(path)
            let parent = "/" + place.names.dropLast().joined(separator: "/")
            try CopyTargetDirectory.makeFolders(parent, owner ?? (0, 0), in: view)
            folder = parent
            name = place.names.last.map { Array($0.utf8) }
            return
        }
        if !isFolder {
            try CopyTargetDirectory.makeFolders(path, owner ?? (0, 0), in: view)
            if let root = selection.root {
                // A new directory takes the owner and mode of the source directory.
                let made = try view.root.open(path, O_RDONLY | O_DIRECTORY)
                let owner = owner ?? (root.user, root.group)
                try checked(fchown(made.number, owner.user, owner.group))
                let mode = destination.mode?.applied(to: root.mode, isFolder: true) ?? root.mode
                try checked(fchmod(made.number, mode))
            }
        }
        folder = path
        name = nil
    }

    static func isFolder(_ path: String, in view: TreeView) -> Bool {
        do {
            _ = try view.root.open(path, File.pathOnly | O_DIRECTORY)
            return true
        } catch { return false }
    }

    /// Creates missing directories along the path; existing ones stay unchanged.
    static func makeFolders(_ path: String, _ owner: (user: UInt32, group: UInt32), in view: TreeView) throws {
        var made = ""
        for name in ContainerPath(try view.resolve(ContainerPath(path))).names {
            let parent = try view.root.open(made.isEmpty ? "/" : made, File.pathOnly | O_DIRECTORY)
            made += "/" + name
            if mkdirat(parent.number, name, 0o755) == 0 {
                try checked(fchownat(parent.number, name, owner.user, owner.group, AT_SYMLINK_NOFOLLOW))
                continue
            }
            guard Errno.current == .exists else { throw Errno.current }
            guard isFolder(made, in: view) else {
                throw Failure(.invalidArgument, "cannot copy to non-directory: \(made)")
            }
        }
    }
}
