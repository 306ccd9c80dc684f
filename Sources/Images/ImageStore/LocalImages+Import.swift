import LinuxSystem
public import NIOCore
import NIOPosix
import Primitives

/// The source of an archive.
public enum ArchiveSource: Sendable {
    case file(path: String)
    /// `http://` or `https://`, fetched by this node.
    case url(String)
    /// A request body or any other stream.
    case stream(any AsyncSequence<ByteBuffer, any Error> & Sendable)
}

extension LocalImages {
    /// Creates a single-layer image from a tar archive of a root file system, uncompressed or compressed with gzip,
    /// zstd, xz or bzip2.
    ///
    /// Without a reference the image has an id only.
    ///
    /// - Parameter config: the image configuration; its layer and history are filled in.
    public func importRootfs(
        _ source: ArchiveSource, as reference: ImageReference? = nil, _ config: ImageConfig = ImageConfig(),
        message: String = ""
    ) async throws -> ImageSummary {
        if let reference, reference.digest != nil {
            throw Failure(
                .invalidArgument, "cannot import as \(reference.familiar): the digest is not known beforehand")
        }
        let created = Clock.wallTime
        return try await Self.naming("import the archive") {
            try await storing {
                let (layer, diffID) = try await addLayer(try await spool(source), expecting: nil)
                var config = config
                config.created = created
                config.diffIDs = [diffID]
                config.history = [
                    .init(
                        created: created, createdBy: "", comment: message.isEmpty ? "imported" : message,
                        isEmptyLayer: false)
                ]
                let image = try await compose(config.encoded(), layers: [layer], diffIDs: [diffID])
                return try await record(image, names: reference.map { [$0] } ?? [])
            }
        }
    }

    /// Converts errors into user-facing failures that name the operation.
    static func naming<Value>(_ operation: String, _ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let failure as Failure {
            throw Failure(failure.code, "cannot \(operation): \(failure.message)", cause: failure.cause)
        } catch let problem as ArchiveProblem {
            throw Failure(.invalidArgument, "cannot \(operation): \(problem)")
        } catch let error as FileError {
            throw Failure(.internal, "cannot \(operation)", cause: error)
        }
    }

    /// Copies the archive into the store's folder, so that it can be read twice and cannot change meanwhile.
    func spool(_ source: ArchiveSource) async throws -> BlobWriter {
        let writer = try await blocking { [blobs] in try blobs.writer() }
        switch source {
        case .file(let path): try await Self.copy(FileChunks(path: path, pool: pool), to: writer, pool)
        case .url(let url): try await Self.copy(try await registry.download(url), to: writer, pool)
        case .stream(let sequence): try await Self.copy(sequence, to: writer, pool)
        }
        return writer
    }

    private static func copy(
        _ sequence: some AsyncSequence<ByteBuffer, any Error>, to writer: BlobWriter, _ pool: NIOThreadPool
    ) async throws {
        for try await buffer in sequence {
            try await pool.runIfActive { try writer.write([buffer]) }
            guard writer.count <= ImageStoreLimits.maximumBlobBytes else {
                throw Failure(
                    .resourceExhausted, "the archive has more than \(ImageStoreLimits.maximumBlobBytes) bytes")
            }
        }
    }

    /// Unpacks a spooled layer and stores its blob. If OCI has no media type for its compression, it is stored
    /// uncompressed.
    func addLayer(
        _ spooled: BlobWriter, expecting diffID: ContentDigest?
    ) async throws -> (ContentDescriptor, ContentDigest) {
        try await blocking { [blobs, layers] in
            let unpacked = try layers.unpack(spooled.reopen(), expecting: diffID)
            if let suffix = unpacked.compression.mediaTypeSuffix {
                let (digest, size) = try spooled.commit()
                return (
                    ContentDescriptor(mediaType: MediaType.ociLayer + suffix, digest: digest, size: size),
                    unpacked.diffID
                )
            }
            let plain = try blobs.writer()
            let bytes = try DecompressedBytes(spooled.reopen())
            while let block = try bytes.next() { try plain.write(block) }
            let (digest, size) = try plain.commit(expecting: unpacked.diffID)
            return (ContentDescriptor(mediaType: MediaType.ociLayer, digest: digest, size: size), unpacked.diffID)
        }
    }

    /// Stores a configuration and the manifest that joins it with its layers.
    func compose(
        _ config: [UInt8], layers: [ContentDescriptor], diffIDs: [ContentDigest]
    ) async throws -> StoredImage {
        try await blocking { [blobs] in
            let configDescriptor = try blobs.add(config, mediaType: MediaType.ociConfig)
            let manifest = ImageManifest(
                schemaVersion: 2, mediaType: MediaType.ociManifest, config: configDescriptor, layers: layers)
            return StoredImage(
                manifest: try blobs.add(canonicalJSON(manifest), mediaType: MediaType.ociManifest),
                config: configDescriptor,
                layers: layers, diffIDs: diffIDs, storedAtNanoseconds: Clock.wallTime.nanoseconds)
        }
    }

    /// Adds a complete image to the index under these names, and saves the index.
    func record(_ image: StoredImage, target: ContentDigest? = nil, names: [ImageReference]) async throws
        -> ImageSummary
    {
        try await settle(for: image)
        var made = image
        made.source = image.source ?? .person
        let image = try await enter(made)
        for name in names {
            index.set(name, target: target ?? image.manifest.digest, manifest: image.manifest.digest)
        }
        try await save()
        return try await summary(of: image)
    }

    /// Adds the image to the index, which protects its blobs and layers from garbage collection.
    func enter(_ image: StoredImage) async throws -> StoredImage {
        var entered = try await blocking { [blobs, layers] in try Self.describe(image, blobs, layers) }
        let known = index.images[image.manifest.digest]
        entered.usedAtNanoseconds = known?.usedAtNanoseconds
        if let known { entered.source = ImageSource.merged(known.source, image.source) }
        // Keep known inner indexes, because the image's existing names may refer to other indexes.
        let innerIndexes = Set((image.innerIndexes ?? []) + (known?.innerIndexes ?? []))
        entered.innerIndexes = innerIndexes.isEmpty ? nil : innerIndexes.sorted()
        index.add(entered)
        countFilesSoon()
        return entered
    }

    /// Returns the image with the fields derived from its content: platform, layer trees and file sizes.
    /// Does blocking I/O.
    static func describe(_ image: StoredImage, _ blobs: BlobStore, _ layers: LayerStore) throws -> StoredImage {
        let bytes = try blobs.read(image.config.digest, limit: ImageStoreLimits.maximumConfigBytes)
        var described = image
        described.manifest.platform = try ImageConfig(decoding: bytes).platform
        let trees = try layers.place(image.diffIDs)
        described.trees = trees == image.diffIDs ? nil : trees
        described.fileBytes = layers.sizes.all(of: image.diffIDs)
        return described
    }
}
