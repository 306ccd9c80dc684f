import Archives
import CArchive
import FoundationEssentials
import Glibc
public import NIOCore
import NIOPosix
import Primitives
import Synchronization

/// An image archive that is generated while it is read. It can be read only once.
public struct SavedImages: AsyncSequence, Sendable {
    public typealias Element = ByteBuffer
    public typealias Failure = any Error

    /// The remaining entries. Their files are held open, so the images can be removed in the meantime.
    fileprivate struct Rest {
        var members: ArraySlice<(header: [UInt8], file: OpenFile?, size: Int64)>
        var open: (file: OpenFile, left: Int64, padding: Int)?
        var isAtEnd = false

        mutating func next() throws -> ByteBuffer? {
            if let (file, left, padding) = open {
                let bytes = try file.readChunk(
                    Int(Swift.min(left, Int64(ImageStoreLimits.fileChunkBytes))), path: "a blob")
                guard !bytes.isEmpty else { throw Primitives.Failure(.dataLoss, "a blob is shorter than it was") }
                open = left > bytes.count ? (file, left - Int64(bytes.count), padding) : nil
                return ByteBuffer(bytes: open == nil ? bytes + [UInt8](repeating: 0, count: padding) : bytes)
            }
            if let member = members.popFirst() {
                if let file = member.file, member.size > 0 {
                    open = (file, member.size, TarEntry.padding(member.size))
                }
                return ByteBuffer(bytes: member.header)
            }
            if isAtEnd { return nil }
            isAtEnd = true
            return ByteBuffer(bytes: TarEntry.end)
        }
    }

    fileprivate final class Source: Sendable {
        let rest: Mutex<Rest>
        init(_ rest: sending Rest) { self.rest = Mutex(rest) }
    }

    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let source: Source
        fileprivate let pool: NIOThreadPool

        public func next() async throws -> ByteBuffer? {
            // The lock is uncontended, because there is one reader at a time.
            try await pool.runIfActive { [source] in try source.rest.withLock { try $0.next() } }
        }
    }

    fileprivate let source: Source
    fileprivate let pool: NIOThreadPool

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: source, pool: pool) }
}

extension LocalImages {
    private struct DockerEntry: Encodable {
        var config: String
        var tags: [String]
        var layers: [String]

        enum CodingKeys: String, CodingKey {
            case config = "Config"
            case tags = "RepoTags"
            case layers = "Layers"
        }
    }

    /// An image archive for ``load(_:)`` and Docker: an OCI layout, plus the `manifest.json` of the older format.
    ///
    /// - Parameter names: references, which the archive keeps, or ids, which are saved without a name. A bare
    ///   repository means all of its tags.
    public func save(_ names: [String], platform: ImagePlatform? = nil) async throws -> SavedImages {
        var images: [(image: StoredImage, tags: [ImageReference])] = []
        for name in names.flatMap(tagsOrSelf) {
            let image = try await find(name, platform: platform)
            let reference = (try? ImageReference(parsing: name)).flatMap { index.references[$0.key] == nil ? nil : $0 }
            let tags = reference.map { $0.digest == nil ? [$0] : [] } ?? []
            if let place = images.firstIndex(where: { $0.image.manifest.digest == image.manifest.digest }) {
                images[place].tags += tags.filter { !images[place].tags.contains($0) }
            } else {
                images.append((image, tags))
            }
        }
        return try await save(images, "save \(names.joined(separator: ", "))")
    }

    /// An archive of one image, with these names instead of its own.
    public func save(_ image: String, as names: [ImageReference]) async throws -> SavedImages {
        try await save([(try index.find(image), names)], "save \(image)")
    }

    private func save(
        _ images: [(image: StoredImage, tags: [ImageReference])], _ operation: String
    ) async throws -> SavedImages {
        try await Self.naming(operation) {
            try await storing {
                try await blocking { [blobs, pool] in
                    SavedImages(source: .init(try Self.archive(of: images, blobs)), pool: pool)
                }
            }
        }
    }

    private func tagsOrSelf(_ name: String) -> [String] {
        let tags = tags(ofRepository: name).map(\.description)
        return tags.isEmpty ? [name] : tags
    }

    /// The local tags of a repository; empty if the text has a tag or digest, or is an id.
    public func tags(ofRepository name: String) -> [ImageReference] {
        guard ImageReference.isRepositoryAlone(name), let reference = try? ImageReference(parsing: name) else {
            return []
        }
        return index.references.keys.filter { $0.digest == nil && $0.name == reference.name }.sorted()
    }

    private static func archive(
        of images: [(image: StoredImage, tags: [ImageReference])], _ blobs: BlobStore
    ) throws -> SavedImages.Rest {
        func path(_ digest: ContentDigest) -> String { "blobs/sha256/" + digest.hex }
        var members: [(header: [UInt8], file: OpenFile?, size: Int64)] = []
        func add(_ path: String, _ bytes: [UInt8]) {
            let padding = [UInt8](repeating: 0, count: TarEntry.padding(Int64(bytes.count)))
            members.append((header(path, Int64(bytes.count)) + bytes + padding, nil, 0))
        }
        var seen: Set<ContentDigest> = []
        var entries: [DockerEntry] = []
        var index = ManifestList(schemaVersion: 2, mediaType: MediaType.ociIndex, manifests: [])
        for (image, tags) in images {
            for digest in [image.manifest.digest, image.config.digest] + image.layers.map(\.digest)
            where seen.insert(digest).inserted {
                let file = try OpenFile(blobs.path(digest), O_RDONLY)
                let size = try file.size()
                members.append((header(path(digest), size), file, size))
            }
            // Readers of `manifest.json` assume that all layers are compressed like the first. The layout keeps the
            // stored blobs, and so the image's digest.
            let isMixed = Set(image.layers.map(\.asOCILayer.mediaType)).count > 1
            for (layer, diffID) in zip(image.layers, image.diffIDs) where isMixed && seen.insert(diffID).inserted {
                let file = try uncompressed(layer.digest, blobs)
                let size = try file.size()
                members.append((header(path(diffID), size), file, size))
            }
            entries.append(
                DockerEntry(
                    config: path(image.config.digest), tags: tags.map(\.familiar),
                    layers: (isMixed ? image.diffIDs : image.layers.map(\.digest)).map(path)))
            var descriptor = image.manifest
            descriptor.platform = nil
            for tag in tags {
                descriptor.annotations = [
                    "io.containerd.image.name": tag.description, "org.opencontainers.image.ref.name": tag.tag ?? "",
                ]
                index.manifests.append(descriptor)
            }
            if tags.isEmpty { index.manifests.append(descriptor) }
        }
        add("oci-layout", Array(#"{"imageLayoutVersion":"1.0.0"}"#.utf8))
        add("index.json", try canonicalJSON(index))
        add("manifest.json", try canonicalJSON(entries))
        return SavedImages.Rest(members: members[...])
    }

    /// A layer's tar archive, in a file that is deleted when it is closed.
    private static func uncompressed(_ layer: ContentDigest, _ blobs: BlobStore) throws -> OpenFile {
        let plain = try blobs.writer()
        let bytes = try DecompressedBytes(OpenFile(blobs.path(layer), O_RDONLY))
        while let block = try bytes.next() { try plain.write(block) }
        return try withExtendedLifetime(plain) { try plain.reopen() }
    }

    /// A file's tar header. Uses fixed metadata, so that the same images give the same archive.
    private static func header(_ path: String, _ size: Int64) -> [UInt8] {
        TarHeader.blocks(
            of: LayerEntry(path: Array(path.utf8), kind: .file, mode: 0o644, size: size, modified: timespec()))
    }
}
