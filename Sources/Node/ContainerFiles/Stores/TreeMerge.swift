import DockerSchema
import Glibc
import LinuxSystem
import Primitives

/// Moves an unpacked upload to its place. Folders are merged, and files replaced one by one.
enum TreeMerge {
    /// Changes nothing if a file and a folder have the same path.
    static func merge(_ new: StorePlace, into target: StorePlace, title: String, _ mounted: MountedEntries) throws {
        try walk(new, target, title, depth: 0) { _, _ in }
        try walk(new, target, title, depth: 0) { new, target in
            let existing: stat? = try target.status()
            if mounted.hasFile(existing) { return try target.rewrite(from: try new.openForReading()) }
            try own(new, like: try existing ?? target.folder.descriptor.status(), depth: 0)
            if let existing, existing.kind == .file, try new.status()?.kind == .file {
                let file: SharedDescriptor = try new.openForReading()
                try checked(fchmod(file.descriptor.number, existing.st_mode & 0o777))
            }
            try new.move(to: target)
        }
    }

    /// Visits the topmost entries that are not folders on both sides.
    private static func walk(
        _ new: StorePlace, _ target: StorePlace, _ title: String, depth: Int,
        _ visit: (StorePlace, StorePlace) throws -> Void
    ) throws {
        guard depth < ContainerFileLimits.mergedFolders else { throw Errno.nameTooLong }
        let isFolder: Bool = try new.status()?.kind == .folder
        guard let existing = try target.status() else { return try visit(new, target) }
        if existing.kind == .other { throw Failure.notOpened(title) }
        guard isFolder == (existing.kind == .folder) else {
            let kinds: String = "a \(existing.kind.rawValue), which a \(isFolder ? "folder" : "file") cannot replace"
            throw Failure(.conflict, "\(title) is \(kinds): delete or rename it first")
        }
        guard isFolder else { return try visit(new, target) }
        let folder: SharedDescriptor = try target.openFolder()
        for child in try new.children() {
            let path: String = title + (title.hasSuffix("/") ? "" : "/") + child.text
            try walk(child, StorePlace(folder: folder, name: child.name), path, depth: depth + 1, visit)
        }
    }

    /// All entries of an upload arrive with one owner, so the top entry tells whether any needs another.
    private static func own(_ place: StorePlace, like model: stat, depth: Int) throws(Errno) {
        guard let status = try place.status(), !status.hasOwner(of: model) else { return }
        guard depth < ContainerFileLimits.mergedFolders else { throw .nameTooLong }
        let folder: Int32 = place.folder.descriptor.number
        try checked(fchownat(folder, place.name, model.st_uid, model.st_gid, AT_SYMLINK_NOFOLLOW))
        guard status.kind == .folder else { return }
        for child in try place.children() { try own(child, like: model, depth: depth + 1) }
    }
}
