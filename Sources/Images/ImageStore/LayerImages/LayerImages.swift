import CArchive
import Glibc
import Primitives

/// Layers stored as file system images in `layer-images/<hex>`, instead of as directories of files.
///
/// They are outside `layers/`, so that releases without this feature do not see them. Every method blocks.
final class LayerImages: Sendable {
    private let folder: String
    private let mounts: LayerMounts?
    /// Existing images that this kernel cannot mount.
    let unusable: Set<ContentDigest>
    private static let mountsName = "mounts"
    private static let temporaryPrefix = ".new-"

    /// - Parameter isWanted: if false, only existing images are used.
    init(folder: String, isWanted: Bool) throws {
        self.folder = folder
        guard isWanted || Files.exists(folder) else {
            (mounts, unusable) = (nil, [])
            return
        }
        let mountsFolder = folder + "/" + Self.mountsName
        try Files.makeFolder(folder)
        try LayerMounts.clear(mountsFolder)
        for name in try Files.names(in: folder) where name.hasPrefix(".") { try Files.removeTree(folder + "/" + name) }
        let images = try Self.diffIDs(in: folder)
        guard isWanted || !images.isEmpty,
            let way = LayerMounts.bestWay(tryingAt: folder + "/" + Self.temporaryPrefix + "trial")
        else {
            (mounts, unusable) = (nil, Set(images))
            return
        }
        let mounts = try LayerMounts(way, in: mountsFolder)
        self.mounts = mounts
        unusable = Set(
            images.filter { image in
                do { try mounts.mount("\(folder)/\(image.hex)", of: image) } catch { return true }
                return false
            })
    }

    /// Whether this machine can mount layer images.
    var arePossible: Bool { mounts != nil }

    private func path(_ diffID: ContentDigest) -> String { "\(folder)/\(diffID.hex)" }

    /// The path at which a layer's image is mounted; nil if the layer has no image.
    func tree(_ diffID: ContentDigest) -> String? { mounts?.path(diffID) }

    func diffIDs() throws(FileError) -> [ContentDigest] {
        Files.exists(folder) ? try Self.diffIDs(in: folder) : []
    }

    private static func diffIDs(in folder: String) throws(FileError) -> [ContentDigest] {
        try Files.names(in: folder).compactMap(ContentDigest.init(hex:))
    }

    /// The disk usage of a layer's image.
    func bytes(of diffID: ContentDigest) throws(FileError) -> Int64 {
        var status = stat()
        guard stat(path(diffID), &status) == 0 else { throw FileError("stat", path(diffID)) }
        return Int64(status.st_blocks) * 512
    }

    /// Creates a layer's image without syncing it. Returns the total size of its files and symlinks.
    ///
    /// - Throws: ``LayerImager/Unsuitable`` if the layer must be unpacked into a directory; `dataLoss` if it is not the
    ///   expected layer.
    func add(_ bytes: DecompressedBytes, expecting expected: ContentDigest) throws -> Int64 {
        guard let mounts else { throw LayerImager.Unsuitable() }
        let temporary = "\(folder)/\(Self.temporaryPrefix)\(String(UInt64.random(in: 0 ... .max), radix: 36))"
        let size: Int64
        do {
            let file = try OpenFile(temporary, O_RDWR | O_CREAT | O_EXCL)
            let (diffID, written) = try LayerImager.write(bytes, to: file, path: temporary)
            size = written
            guard diffID == expected else { throw LayerStore.mismatch(diffID, expected) }
            if mounts.path(diffID) != nil {
                unlink(temporary)
                return size
            }
            try Files.rename(temporary, path(diffID))
        } catch {
            unlink(temporary)
            throw error
        }
        do { try mounts.mount(path(expected), of: expected) } catch {
            try remove(expected)
            throw LayerImager.Unsuitable()
        }
        return size
    }

    /// A missing image is not an error. Containers keep their existing mounts.
    func remove(_ diffID: ContentDigest) throws(FileError) {
        mounts?.release(diffID)
        guard unlink(path(diffID)) == 0 || errno == ENOENT else { throw FileError("remove", path(diffID)) }
    }

    /// Releases all mounts of this process.
    func close() { mounts?.close() }
}
