import ClusterModel
import ContainerInit
import Glibc
import ImageStore
import LinuxSystem
import Primitives
import Synchronization

/// A volume that, if empty, is filled with the image's content at its mount point (Docker's rule).
struct VolumeFilling: Hashable, Sendable {
    /// The volume's directory on this node.
    var folder: String
    /// The directory of the volume that is filled; nil for the whole volume.
    var subpath: String?
    /// The mount point in the container.
    var target: String

    /// A file that exists during the copy, and so marks incomplete content.
    var marker: String
    /// A file written when the copy is complete. Nil for a subpath: the rest of the volume may hold a user's data.
    var endMarker: String?

    /// Whether the volume stands for a relative folder of a compose file.
    var isOfRelativePath: Bool
    /// The user of the container that may write to such a volume; empty for all others.
    var writer: String

    init(_ claim: VolumeClaim, at folder: String, _ folders: VolumeFolders, user: String = "") {
        isOfRelativePath = claim.volume.contains(VolumeName.folderInfix)
        writer = isOfRelativePath && claim.isReadOnly != true ? user : ""
        self.folder = folder
        subpath = claim.filledSubpath
        target = claim.target
        let suffix = claim.filledSubpath.map { "-" + ContentDigest(hashing: Array($0.utf8)).short } ?? ""
        marker = folders.copyMarker(claim.volume) + suffix
        endMarker = claim.filledSubpath == nil ? folders.fillMarker(claim.volume) : nil
    }

    /// Opens the directory to fill. Symlinks in a subpath cannot escape the volume.
    func open() throws(Errno) -> OwnedDescriptor {
        guard let subpath else { return try File.open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW) }
        return try AnchoredFolder(path: folder).open(subpath, O_RDONLY | O_DIRECTORY)
    }

    /// Not inlined, for the reason given at `VolumeContent.copy`.
    @inline(never) private func isSubpathWanted() throws(Errno) -> Bool {
        let directory = try open()
        let names = try TreeCopy.names(in: directory.number)
        return names.isEmpty || File.exists(marker)
    }

    /// Whether the volume needs filling.
    ///
    /// False if the server denies root access to a share (NFS: `root_squash`): such a volume is left unchanged.
    var isWanted: Bool {
        get throws(Errno) {
            // A subpath may be a file. If it is missing, the mount reports that.
            if subpath != nil { return (try? isSubpathWanted()) ?? false }
            do throws(Errno) {
                return File.exists(marker) ? true : try File.names(in: folder).isEmpty
            } catch {
                guard error == .accessDenied else { throw error }
                return false
            }
        }
    }
}

/// Copies images' content into volumes.
///
/// The image is read through an overlay mount in the copying thread's private mount namespace, which disappears with
/// the thread.
package final class VolumeContent: Sendable {
    private let mountPoint: String
    /// Serializes copies, so that two tasks starting with the same empty volume fill it once.
    private let turn = Mutex<Void>(())

    /// - Parameter mountPoint: an empty directory.
    init(mountPoint: String) {
        self.mountPoint = mountPoint
    }

    /// - Parameter layers: the image's, topmost first.
    /// - Throws: ``Failure`` naming the volume's mount point and the file that could not be copied.
    func fill(_ fillings: [VolumeFilling], from layers: [String]) async throws {
        guard !fillings.isEmpty, !layers.isEmpty else { return }
        try await OwnThread.run("volumes") { [self] in
            guard try fillings.contains(where: { try $0.isWanted }) else { return }
            try turn.withLock { _ in try fillHere(fillings, layers) }
        }
    }

    /// The paths at which the image has something other than a folder.
    package func files(among paths: [String], in layers: [String]) async throws -> [String] {
        guard !paths.isEmpty, !layers.isEmpty else { return [] }
        return try await OwnThread.run("volumes") { [self] in
            let image = try openImage(layers)
            var files: [String] = []
            for path in paths where Self.isFile(path, in: image) { files.append(path) }
            return files
        }
    }

    /// The numbers of a user, given as `name`, `uid`, `name:group` or `uid:gid`.
    package func owner(named user: String, in layers: [String]) async throws -> (user: UInt32, group: UInt32) {
        try await OwnThread.run("volumes") { [self] in
            let resolved = try UserDatabase(below: openImage(layers)).resolve(user, additionalGroups: [])
            return (resolved.user, resolved.group)
        }
    }

    @inline(never) private static func isFile(_ path: String, in image: borrowing AnchoredFolder) -> Bool {
        do throws(Errno) {
            _ = try image.open(path, O_RDONLY | O_DIRECTORY)
            return false
        } catch { return error == .notDirectory }
    }

    /// Must run on a disposable thread.
    private func openImage(_ layers: [String]) throws -> AnchoredFolder {
        do {
            try File.createFolders(mountPoint, mode: 0o700)
            try Namespaces.mount.unshare()
            try MountTree.makePrivate()
            try MountTree.mountOverlay(lower: layers, at: mountPoint)
            return try AnchoredFolder(path: mountPoint)
        } catch { throw Failure(.internal, "cannot look into the image for its mounts: \(error)") }
    }

    private func fillHere(_ fillings: [VolumeFilling], _ layers: [String]) throws {
        let image = try openImage(layers)
        for filling in fillings where try filling.isWanted {
            if filling.isOfRelativePath, Self.isFile(filling.target, in: image) {
                let text =
                    "\(filling.target) is a file in the image, but the stack has no file for the relative path that "
                    + "it binds there: add that file, or remove the bind"
                throw TaskFailure(Failure(.failedPrecondition, text), .invalidSpec)
            }
            do {
                try VolumeContent.fill(filling, from: image)
            } catch {
                throw Failure(
                    .internal, "cannot copy what the image has at \(filling.target) into its volume: \(error)")
            }
        }
    }

    /// Copies the image's content, and gives the volume of a relative folder to its ``FolderOwner``.
    @inline(never) private static func fill(_ filling: VolumeFilling, from image: borrowing AnchoredFolder) throws {
        guard filling.isOfRelativePath else { return try copy(filling, from: image, for: nil) }
        let target = try filling.open()
        let writer = Self.writer(of: filling, in: image)
        let owner = try FolderOwner.of(target.number) ?? writer
        try copy(filling, from: image, for: owner.map { (folder: $0, content: writer) })
        // The image may have nothing at the target.
        if let owner, try FolderOwner.of(target.number) == nil {
            try? target.changeOwner(user: owner.user, group: owner.group)
        }
    }

    /// Nil also for an unknown user, which fails the container's start.
    @inline(never) private static func writer(of filling: VolumeFilling, in image: borrowing AnchoredFolder)
        -> FolderOwner?
    {
        if filling.writer.isEmpty { return nil }
        let resolved = try? UserDatabase(below: image).resolve(filling.writer, additionalGroups: [])
        return resolved.flatMap { FolderOwner(user: $0.user, group: $0.group) }
    }

    /// Whether a volume has an owner, and the image offers only the same empty folder as last time. An entry point may
    /// have set that owner, and its task still has to save there when it stops.
    @inline(never) private static func keepsOwner(_ filling: VolumeFilling, source: Int32, target: Int32) throws -> Bool
    {
        var (offered, present) = (stat(), stat())
        guard let marker = filling.endMarker, try TreeCopy.names(in: source).isEmpty else { return false }
        guard fstat(source, &offered) == 0, fstat(target, &present) == 0 else { throw Errno.current }
        let (record, offer) = (marker + "-owner", "\(offered.st_uid):\(offered.st_gid):\(offered.st_mode)")
        if File.exists(record), try File.readText(record) == offer { return present.st_uid != 0 }
        try File.replace(record, with: Array(offer.utf8), isDurable: false)
        return false
    }

    /// Kept out of the loop above: a descriptor assigned inside two nested `do` blocks there hangs the compiler (Swift
    /// 6.3, fixing stack nesting).
    private static func copy(
        _ filling: VolumeFilling, from image: borrowing AnchoredFolder,
        for owners: (folder: FolderOwner, content: FolderOwner?)?
    ) throws {
        let source: OwnedDescriptor
        do throws(Errno) {
            source = try image.open(filling.target, O_RDONLY | O_DIRECTORY)
        } catch {
            if error == .noSuchFile || error == .notDirectory { return }
            throw error
        }
        let target = try filling.open()
        try File.replace(filling.marker, with: [])
        if try !keepsOwner(filling, source: source.number, target: target.number) {
            try TreeCopy.copyContent(of: source, to: target)
        }
        if let owners {
            // A share may refuse the change and still let the user write.
            try? owners.content?.takeContent(of: target.number)
            try? target.changeOwner(user: owners.folder.user, group: owners.folder.group)
        }
        // In this order: without either marker, the files would count as written.
        if let endMarker = filling.endMarker { try VolumeWrites.mark(endMarker) }
        try File.remove(filling.marker)
        // A marker that a power failure brings back would let the image overwrite the program's files.
        try File.synchronizeFolder(of: filling.marker)
    }
}
