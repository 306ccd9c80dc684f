import ContainerInit
import Glibc
import ImageStore
import LinuxSystem
package import Primitives
import Synchronization

/// A config or secret that is copied into a volume instead of being mounted, so that the program can change it.
///
/// The hidden file `.NAME.origin` has the digest of the last copied content. Other content replaces the file, which is
/// kept as `.NAME.before`. A running container may have the volume too, so no link is followed out of it.
package struct CopiedFile: Sendable {
    /// Tasks that start together must mount the same file.
    private static let turn: Mutex<Void> = Mutex(())

    private let path: String
    private let contents: [UInt8]
    private let mode: UInt32

    /// - Parameter path: from the volume's root.
    package init(path: String, contents: [UInt8], mode: UInt32) {
        self.path = path
        self.contents = contents
        self.mode = mode
    }

    /// Leaves the file as it is if it was copied from the same content.
    ///
    /// - Parameters:
    ///   - user: the user of the container's process, who gets the file.
    ///   - layers: the image's layer directories, topmost first.
    package func place(in volume: String, for user: String, of layers: [String]) throws(Failure) {
        do {
            try Self.turn.withLock { _ in try write(in: volume, for: Self.owner(user, in: layers)) }
        } catch { throw Failure(.failedPrecondition, "cannot copy the file \(path) into its volume: \(error)") }
    }

    private func write(in volume: String, for owner: FolderOwner?) throws {
        let names: [Substring] = path.pathNames
        guard let name = names.last.map(String.init) else { throw Errno.notDirectory }
        var parent: OwnedDescriptor = try File.open(volume, O_RDONLY | O_DIRECTORY)
        if names.count > 1 {
            parent = try AnchoredFolder(path: volume).createFolders(names.dropLast().joined(separator: "/"))
        }
        let folder: AnchoredFolder = AnchoredFolder(parent)
        let number: Int32 = folder.descriptor.number
        let digest: [UInt8] = Array(ContentDigest(hashing: contents).short.utf8)
        let marker: String = ".\(name).origin"
        var status: stat = stat()
        let exists: Bool = fstatat(number, name, &status, AT_SYMLINK_NOFOLLOW) == 0
        if exists, Self.start(of: marker, in: folder, bytes: digest.count) == digest { return }
        if exists { _ = try checked(renameat(number, name, number, ".\(name).before")) }
        try Self.create(name, with: contents, mode: mode, owner, in: folder)
        // After a crash before this line, the next task copies the file again.
        _ = unlinkat(number, marker, 0)
        try Self.create(marker, with: digest, mode: 0o644, owner, in: folder)
    }

    /// Nil unless the name is that of a regular file.
    private static func start(of name: String, in folder: borrowing AnchoredFolder, bytes: Int) -> [UInt8]? {
        do {
            let entry: OwnedDescriptor = try folder.openPathWithoutLinks(name)
            var status: stat = stat()
            guard fstat(entry.number, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
            let file: OwnedDescriptor = try File.open(entry.path, O_RDONLY)
            _ = consume entry
            return try file.read(upTo: bytes)
        } catch { return nil }
    }

    private static func create(
        _ name: String, with bytes: [UInt8], mode: UInt32, _ owner: FolderOwner?, in folder: borrowing AnchoredFolder
    ) throws {
        let file: OwnedDescriptor = try folder.open(name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode: 0o600)
        try file.write(all: bytes)
        if let owner { try file.changeOwner(user: owner.user, group: owner.group) }
        _ = try checked(fchmod(file.number, mode & 0o777))
        try file.synchronize()
    }

    /// Nil for root, and for an unknown user, which fails the container's start.
    private static func owner(_ user: String, in layers: [String]) -> FolderOwner? {
        guard !user.isEmpty, let layer = layers.first(where: { File.exists($0 + "/etc/passwd") }) ?? layers.first
        else { return nil }
        do {
            let image: AnchoredFolder = try AnchoredFolder(path: layer)
            let resolved = try UserDatabase(below: image).resolve(user, additionalGroups: [])
            return FolderOwner(user: resolved.user, group: resolved.group)
        } catch { return nil }
    }
}
