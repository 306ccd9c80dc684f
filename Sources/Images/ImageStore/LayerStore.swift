import Glibc
import Primitives

/// Unpacked layers by diff id, shared by all images. Each is a directory, `layers/<hex>/diff`, or a file system image
/// (``LayerImages``); readers see no difference.
///
/// Whiteouts are in overlayfs' form, so a layer does not depend on those below it. Every method blocks.
struct LayerStore: Sendable {
    let folder: String
    /// Whether pulled layers are stored as file system images.
    let makesImages: Bool
    let sizes = LayerSizes()
    private let images: LayerImages
    private static let temporaryPrefix = ".unpacking-"
    private static let impliedName = "implied"
    private static let removalPrefix = ".removing-"
    private static let replacedPrefix = ".replaced-"

    /// Creates the directory, and removes incomplete work of an earlier process.
    ///
    /// - Parameter makesImages: applies only if the kernel supports it. Existing images are always used.
    init(folder: String, makesImages: Bool = false) throws {
        self.folder = folder + "/layers"
        try Files.makeFolder(self.folder)
        for name in try Files.names(in: self.folder) where name.hasPrefix(".") {
            let layer = self.folder + "/" + String(name.dropFirst(Self.replacedPrefix.count))
            if name.hasPrefix(Self.replacedPrefix), !Files.exists(layer) {
                try Files.rename(self.folder + "/" + name, layer)
            }
            try Files.removeTree(self.folder + "/" + name)
        }
        images = try LayerImages(folder: folder + "/layer-images", isWanted: makesImages)
        self.makesImages = makesImages && images.arePossible
        // A layer exists in both forms if a release without layer images has pulled it again. Keep the directory.
        for diffID in try images.diffIDs() where hasFolder(diffID) { try images.remove(diffID) }
    }

    private func hasFolder(_ diffID: ContentDigest) -> Bool { Files.exists("\(folder)/\(diffID.hex)/diff") }

    /// The lower directory to pass to overlayfs.
    func diffPath(_ diffID: ContentDigest) -> String { images.tree(diffID) ?? "\(folder)/\(diffID.hex)/diff" }

    func contains(_ diffID: ContentDigest) -> Bool { images.tree(diffID) != nil || hasFolder(diffID) }

    /// Releases all mounts of this process. Must be the last call.
    func close() { images.close() }

    /// The disk usage of a layer.
    func bytes(of diffID: ContentDigest) throws(FileError) -> Int64 {
        images.tree(diffID) == nil ? try Files.bytes(below: diffPath(diffID)) : try images.bytes(of: diffID)
    }

    /// Counts a layer's total file size, unless it is already known.
    func countFiles(of diffID: ContentDigest) throws(FileError) {
        if sizes[diffID] == nil { sizes[diffID] = try Files.contentBytes(below: diffPath(diffID)) }
    }

    /// Unpacks a pulled layer in the best form for this machine. Does not sync, because an ``Arrival`` records it.
    ///
    /// - Throws: ``LayerImager/Unsuitable`` if the layer must become a directory, which requires reading it again.
    func unpackPulled(_ bytes: DecompressedBytes, expecting diffID: ContentDigest) throws {
        if makesImages {
            sizes[diffID] = try images.add(bytes, expecting: diffID)
            return
        }
        _ = try unpack(bytes, expecting: diffID, isDurable: false)
    }

    /// Unpacks a pulled layer from its complete blob.
    ///
    /// - Parameter asFolder: skips the file system image, because it has already been tried.
    func unpackPulled(_ blob: String, expecting diffID: ContentDigest, asFolder: Bool = false) throws {
        func bytes() throws -> DecompressedBytes { try DecompressedBytes(OpenFile(blob, O_RDONLY)) }
        if !asFolder {
            do { return try unpackPulled(bytes(), expecting: diffID) } catch is LayerImager.Unsuitable {}
        }
        _ = try unpack(bytes(), expecting: diffID, isDurable: false)
    }

    /// Unpacks a layer into a directory if its image was created under another kernel, and this one cannot mount it.
    func restore(_ diffID: ContentDigest, from blob: String) {
        guard images.unusable.contains(diffID) else { return }
        // On failure the layer is missing, as if the disk had lost it.
        if !contains(diffID) { _ = try? unpack(OpenFile(blob, O_RDONLY), expecting: diffID) }
        try? images.remove(diffID)
    }

    static func mismatch(_ diffID: ContentDigest, _ expected: ContentDigest) -> Failure {
        Failure(.dataLoss, "the layer unpacks to \(diffID), but the image says \(expected)")
    }

    /// Unpacks a layer into a temporary directory and renames it into place, durably. Throws `dataLoss` if its diff id
    /// is not the expected one.
    func unpack(
        _ file: OpenFile, expecting expected: ContentDigest?
    ) throws -> (diffID: ContentDigest, compression: Compression) {
        try unpack(DecompressedBytes(file), expecting: expected)
    }

    /// - Parameters:
    ///   - isDurable: syncs the layer before the rename. If false, an ``Arrival`` must record it.
    ///   - replaces: replaces the stored layer, which no container may have mounted.
    func unpack(
        _ source: DecompressedBytes, expecting expected: ContentDigest?, isDurable: Bool = true, replaces: Bool = false
    ) throws -> (diffID: ContentDigest, compression: Compression) {
        let temporary = temporaryPath()
        do {
            // The parent has mode 0700, so that no host user can reach an image's setuid programs.
            try Files.makeFolder(temporary)
            try Files.makeFolder(temporary + "/diff", mode: 0o755)
            let diff = try OpenFile(temporary + "/diff", O_RDONLY | O_DIRECTORY)
            // Set the mode regardless of the umask: this is the container's root, which all its users must be able to
            // enter.
            guard fchmod(diff.descriptor, 0o755) == 0 else { throw FileError("chmod", temporary + "/diff") }
            let result = try LayerUnpacker.unpack(source, into: diff, mode: .layer)
            if let expected, expected != result.diffID { throw LayerStore.mismatch(result.diffID, expected) }
            sizes[result.diffID] = result.totals.bytes
            let implied = result.implied.encoded
            if !implied.isEmpty { try Files.write(implied, to: temporary + "/" + Self.impliedName) }
            try Self.markOrigin(of: temporary)
            if replaces {
                try replace(result.diffID, with: temporary)
            } else if contains(result.diffID) {
                try Files.removeTree(temporary)
            } else {
                if isDurable { try diff.syncFileSystem(path: temporary) }
                try place(temporary, as: result.diffID)
                if isDurable { try Files.syncFolder(folder) }
            }
            return (result.diffID, result.compression)
        } catch {
            try? Files.removeTree(temporary)
            throw error
        }
    }

    private func place(_ temporary: String, as diffID: ContentDigest) throws(FileError) {
        do {
            try Files.rename(temporary, folder + "/" + diffID.hex)
        } catch {
            // Another build or pull may have stored the same layer first.
            guard contains(diffID) else { throw error }
            try Files.removeTree(temporary)
        }
    }

    /// Replaces a layer's directory durably. After a crash in between, the next start puts the old one back.
    func replace(_ diffID: ContentDigest, with temporary: String) throws(FileError) {
        let (layer, aside) = (folder + "/" + diffID.hex, folder + "/" + Self.replacedPrefix + diffID.hex)
        try syncFileSystem()
        try Files.rename(layer, aside)
        try Files.rename(temporary, layer)
        try Files.syncFolder(folder)
        try Files.removeTree(aside)
    }

    /// A unique path, which is removed at the next start if it still exists.
    func temporaryPath() -> String {
        folder + "/" + Self.temporaryPrefix + String(UInt64.random(in: 0 ... .max), radix: 36)
    }

    /// The layer's implied directories; empty for layers that earlier releases unpacked.
    func implied(in diffID: ContentDigest) throws -> ImpliedFolders {
        let path = "\(folder)/\(diffID.hex)/\(Self.impliedName)"
        guard Files.exists(path) else { return ImpliedFolders(decoding: [], bytesMax: 0) }
        // The limit allows for the terminator after each path.
        let bytes = try OpenFile(path, O_RDONLY).readAll(
            limit: 2 * ImageStoreLimits.maximumFolderTimesBytes, path: path)
        return ImpliedFolders(decoding: bytes, bytesMax: ImageStoreLimits.maximumFolderTimesBytes)
    }

    func diffIDs() throws(FileError) -> [ContentDigest] {
        try Files.names(in: folder).compactMap(ContentDigest.init(hex:)) + images.diffIDs()
    }

    /// Syncs all layers to disk.
    func syncFileSystem() throws(FileError) { try Files.syncFileSystem(of: folder) }

    /// Renames first, so that a layer is never partially present. A missing layer is not an error.
    func remove(_ diffID: ContentDigest) throws(FileError) {
        sizes[diffID] = nil
        try images.remove(diffID)
        guard Files.exists(folder + "/" + diffID.hex) else { return }
        let aside = folder + "/" + Self.removalPrefix + diffID.hex
        try Files.rename(folder + "/" + diffID.hex, aside)
        try Files.removeTree(aside)
    }
}
