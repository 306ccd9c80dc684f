import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// A volume that, if empty, is filled with the image's content at its mount point (Docker's rule).
struct VolumeFilling: Hashable, Sendable {
    /// The volume's directory on this node.
    var folder: String
    /// The mount point in the container.
    var target: String

    /// A file that exists during the copy, and so marks incomplete content.
    var marker: String
    /// A file written when the copy is complete.
    var endMarker: String

    /// Whether the volume needs filling.
    ///
    /// False if the server denies root access to a share (NFS: `root_squash`): such a volume is left unchanged.
    var isWanted: Bool {
        get throws(Errno) {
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
final class VolumeContent: Sendable {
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

    /// Must run on a disposable thread.
    private func fillHere(_ fillings: [VolumeFilling], _ layers: [String]) throws {
        let image: AnchoredFolder
        do {
            try File.createFolders(mountPoint, mode: 0o700)
            try Namespaces.mount.unshare()
            try MountTree.makePrivate()
            try MountTree.mountOverlay(lower: layers, at: mountPoint)
            image = try AnchoredFolder(path: mountPoint)
        } catch { throw Failure(.internal, "cannot look into the image to fill volumes: \(error)") }
        for filling in fillings where try filling.isWanted {
            do {
                try VolumeContent.copy(filling, from: image)
            } catch {
                throw Failure(
                    .internal, "cannot copy what the image has at \(filling.target) into its volume: \(error)")
            }
        }
    }

    /// Kept out of the loop above: a descriptor assigned inside two nested `do` blocks there hangs the compiler (Swift
    /// 6.3, fixing stack nesting).
    private static func copy(_ filling: VolumeFilling, from image: borrowing AnchoredFolder) throws {
        let source: OwnedDescriptor
        do throws(Errno) {
            source = try image.open(filling.target, O_RDONLY | O_DIRECTORY)
        } catch {
            if error == .noSuchFile || error == .notDirectory { return }
            throw error
        }
        let target = try File.open(filling.folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
        try File.replace(filling.marker, with: [])
        try TreeCopy.copyContent(of: source, to: target)
        try File.remove(filling.marker)
        try VolumeWrites.mark(filling.endMarker)
    }
}
