import CArchive
import Glibc
import LinuxSystem
import Primitives

/// A copy of a layer may lack what only special options of `cp` and `rsync` keep: the attributes that hide deleted files,
/// capabilities, hard links and numeric owners. So each layer records the inode of its tree, and is unpacked again
/// from its blob if the tree has another one. In an unprivileged container, the attributes have another form and the
/// owners depend on its ids, so the record has those too.
extension LayerStore {
    private static let originName = "/origin"
    private static let recordBytes = 128

    private static func inode(of path: String) throws(FileError) -> [UInt8] {
        var status = stat()
        guard stat(path, &status) == 0 else { throw FileError("stat", path) }
        let form = OuterNamespace.current.map { " userxattr \($0.users.count) \($0.groups.count)" } ?? ""
        return Array("1 \(status.st_ino)\(form)\n".utf8)
    }

    /// Empty if the file is missing.
    private static func record(_ path: String) -> [UInt8] {
        (try? OpenFile(path, O_RDONLY).readAll(limit: recordBytes, path: path)) ?? []
    }

    static func markOrigin(of layer: String) throws(FileError) {
        try Files.write(inode(of: layer + "/diff"), to: layer + originName)
    }

    /// A layer of an earlier release has no record, and gets one if the disk has room.
    func isCopied(_ diffID: ContentDigest) -> Bool {
        let layer = folder + "/" + diffID.hex
        guard let present = try? Self.inode(of: layer + "/diff") else { return false }
        let recorded = Self.record(layer + Self.originName)
        if recorded.last == UInt8(ascii: "\n") { return recorded != present }
        if OuterNamespace.current != nil { return true }
        try? Self.markOrigin(of: layer)
        return false
    }

    /// Call it before any container mounts a layer. Copied layers of the build cache are removed.
    ///
    /// - Returns: the trees that are still copies. They stay in use, and the next boot tries again.
    func rebuildCopies(of images: [StoredImage], _ blobs: BlobStore, warn: (String) -> Void) throws -> Set<
        ContentDigest
    > {
        var copies = Set(try diffIDs().filter(isCopied))
        if copies.isEmpty { return [] }
        // Containers may have mounted the copies that an attempt in this boot has left.
        let attempt = folder + ".attempt"
        let mark = Array("\(Arrival.currentBoot) ".utf8) + (try Self.inode(of: folder))
        if Self.record(attempt) == mark { return copies }
        warn("\(folder) is a copy: the images' layers are unpacked again, which may take some minutes")
        for unused in copies.subtracting(images.flatMap { $0.diffIDs + ($0.trees ?? []) }) {
            do { try remove(unused) } catch { warn("cannot remove a copied layer of the build cache: \(error)") }
            copies.remove(unused)
        }
        for image in images {
            let trees = image.trees ?? image.diffIDs
            do {
                for (blob, diffID) in zip(image.layers, image.diffIDs) where copies.contains(diffID) {
                    let bytes = try DecompressedBytes(OpenFile(blobs.path(blob.digest), O_RDONLY))
                    _ = try unpack(bytes, expecting: diffID, replaces: true)
                    copies.remove(diffID)
                }
                for (index, diffID) in zip(trees.indices, image.diffIDs) where copies.contains(trees[index]) {
                    let below = try LowerLayers(trees[..<index].reversed().map(diffPath))
                    try makeTree(trees[index], of: diffID, implied(in: diffID), above: below, replaces: true)
                    copies.remove(trees[index])
                }
            } catch { warn("cannot unpack the image \(image.config.digest) again: \(error)") }
        }
        if !copies.isEmpty {
            do { try Files.write(mark, to: attempt) } catch { warn("cannot record the attempt: \(error)") }
        }
        return copies
    }
}

extension LocalImages {
    public nonisolated var wasDamaged: Bool { !copiedLayers.isEmpty }

    /// Names the images that still have copied layers.
    public var damageWarning: String? {
        let left = copiedLayers.filter(layers.isCopied)
        let names = index.sorted.filter { !left.isDisjoint(with: $0.layersToMount) }.map { image -> String in
            let references = index.references(to: image.manifest.digest)
            let name = references.first { $0.digest == nil } ?? references.first
            return name.map { "\($0)" } ?? "\(image.config.digest)"
        }
        if names.isEmpty { return nil }
        return "layers that were copied with the data folder could not be unpacked again; make room and reboot, or "
            + "remove and pull these images: \(names.joined(separator: ", "))"
    }
}
