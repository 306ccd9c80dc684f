import Glibc
import LinuxSystem
import Primitives

extension LocalImages {
    /// Loads all images from a `docker save` archive or an OCI layout, under the names they have there.
    ///
    /// - Parameter platform: selects from a multi-platform image; nil selects this machine's platform, or the only one.
    public func load(_ source: ArchiveSource, platform: ImagePlatform? = nil) async throws -> [ImageSummary] {
        try await Self.naming("load the archive") {
            try await storing {
                let spooled = try await spool(source)
                let archive = try await blocking { [blobs] in
                    try LoadedArchive(spooled.reopen(), folder: blobs.temporaryPath())
                }
                do {
                    let summaries = try await load(archive, platform)
                    try await blocking { try Files.removeTree(archive.folder) }
                    return summaries
                } catch {
                    try? await blocking { try Files.removeTree(archive.folder) }
                    throw error
                }
            }
        }
    }

    /// Loads one image of an OCI layout for a build. It gets no name, and the collector may take it afterwards.
    public func load(layout folder: String, _ reference: String) async throws -> ImageSummary {
        try await Self.naming("read the OCI layout") {
            try await storing {
                let archive = LoadedArchive(layout: folder)
                let descriptor = try await blocking { try archive.descriptor(reference) }
                return try await load(archive, descriptor, .host, names: [], source: .deployment)
            }
        }
    }

    private func load(_ archive: LoadedArchive, _ platform: ImagePlatform?) async throws -> [ImageSummary] {
        var summaries: [ImageSummary] = []
        var loaded: Set<ImageReference> = []
        for image in try await blocking({ try archive.images() }) {
            var summary =
                switch image {
                case .docker(let config, let layers, let names):
                    try await load(archive, config: config, layers: layers, platform, names: names)
                case .layout(let descriptor, let names):
                    try await load(archive, descriptor, platform, names: names)
                }
            loaded.formUnion(image.names.compactMap { try? ImageReference(parsing: $0).key })
            // Report only the tags that came from the archive.
            summary.tags = summary.tags.filter(loaded.contains)
            // An index lists an image once per name; the last summary has all the names.
            summaries.removeAll { $0.id == summary.id }
            summaries.append(summary)
        }
        return summaries
    }

    /// Loads an image in the older `docker save` format. That format has no image manifest, so one is created.
    private func load(
        _ archive: LoadedArchive, config path: String, layers paths: [String], _ platform: ImagePlatform?,
        names: [String]
    ) async throws -> ImageSummary {
        let references = try names.map { name throws(Failure) in try ImageReference(parsing: name) }
        let bytes = try await blocking {
            try archive.open(path).readAll(limit: ImageStoreLimits.maximumConfigBytes, path: path)
        }
        let config = try ImageConfig(decoding: bytes)
        if let platform, !platform.runs(config.platform) {
            throw Failure(.notFound, "an image in it is for \(config.platform), not for \(platform)")
        }
        guard paths.count <= ImageStoreLimits.maximumLayersPerImage else {
            throw Failure(
                .invalidArgument,
                "the image has \(paths.count) layers, the limit is \(ImageStoreLimits.maximumLayersPerImage)")
        }
        guard config.diffIDs.count == paths.count else {
            throw Failure(
                .invalidArgument, "manifest.json has \(paths.count) layers, \(path) \(config.diffIDs.count)")
        }
        var layers: [ContentDescriptor] = []
        for (path, diffID) in zip(paths, config.diffIDs) {
            let spooled = try await copy(archive, path)
            layers.append(try await addLayer(spooled, expecting: diffID).0)
        }
        return try await record(try await compose(bytes, layers: layers, diffIDs: config.diffIDs), names: references)
    }

    private func load(
        _ archive: LoadedArchive, _ top: ContentDescriptor, _ platform: ImagePlatform?, names: [String],
        source: ImageSource = .person
    ) async throws -> ImageSummary {
        let references = try names.map { name throws(Failure) in try ImageReference(parsing: name) }
        var descriptor = top
        var document = try await addManifest(archive, top)
        var innerIndexes: [ContentDigest] = []
        if case .list(let list, _) = document {
            let found = try await list.image(for: platform ?? .host) { candidate in
                let inner = try await addManifest(archive, candidate)
                if case .list = inner { innerIndexes.append(candidate.digest) }
                return (inner, (candidate, inner))
            }
            if let found {
                (descriptor, document) = found
            } else if platform == nil, let only = list.onlyImage {
                descriptor = only
                document = try await addManifest(archive, only)
            }
            if case .list = document {
                throw Failure(
                    .failedPrecondition, "there is no image for \(platform ?? .host) among: \(list.platforms)")
            }
        }
        guard case .image(let manifest, let mediaType) = document else {
            throw Failure(.internal, "an index was taken for an image")
        }
        let bytes = try await blocking { [blobs] in
            let path = archive.path(manifest.config.digest)
            let bytes = try archive.open(path).readAll(limit: ImageStoreLimits.maximumConfigBytes, path: path)
            try Self.check(bytes, manifest.config.digest)
            try blobs.add(bytes, mediaType: manifest.config.mediaType)
            return bytes
        }
        let config = try ImageConfig(decoding: bytes)
        if let platform, !platform.runs(config.platform) {
            throw Failure(.notFound, "an image in it is for \(config.platform), not for \(platform)")
        }
        guard config.diffIDs.count == manifest.layers.count else {
            throw Failure(
                .invalidArgument,
                "the manifest has \(manifest.layers.count) layers, its configuration \(config.diffIDs.count)")
        }
        for (layer, diffID) in zip(manifest.layers, config.diffIDs) {
            let spooled = try await copy(archive, archive.path(layer.digest))
            try await blocking { [layers] in
                // Store the blob unchanged, whatever its compression, because the manifest refers to its digest.
                let file = try spooled.reopen()
                try spooled.commit(expecting: layer.digest)
                if !layers.contains(diffID) { _ = try layers.unpack(file, expecting: diffID) }
            }
        }
        descriptor.mediaType = mediaType
        var image = StoredImage(
            manifest: descriptor, config: manifest.config, layers: manifest.layers, diffIDs: config.diffIDs,
            storedAtNanoseconds: Clock.wallTime.nanoseconds)
        (image.innerIndexes, image.source) = (innerIndexes, source)
        return try await record(image, target: top.digest, names: references)
    }

    private func addManifest(_ archive: LoadedArchive, _ descriptor: ContentDescriptor) async throws -> ManifestDocument
    {
        let bytes = try await blocking { [blobs] in
            let path = archive.path(descriptor.digest)
            let bytes = try archive.open(path).readAll(limit: ImageStoreLimits.maximumManifestBytes, path: path)
            try Self.check(bytes, descriptor.digest)
            try blobs.add(bytes, mediaType: descriptor.mediaType)
            return bytes
        }
        return try ManifestDocument.decode(bytes, contentType: descriptor.mediaType)
    }

    private static func check(_ bytes: [UInt8], _ digest: ContentDigest) throws {
        guard ContentDigest(hashing: bytes) == digest else {
            throw Failure(.dataLoss, "blob \(digest) of the archive has another digest: the archive is damaged")
        }
    }

    private func copy(_ archive: LoadedArchive, _ path: String) async throws -> BlobWriter {
        try await blocking { [blobs] in
            let file = try archive.open(path)
            let writer = try blobs.writer()
            while true {
                let chunk = try file.readChunk(ImageStoreLimits.fileChunkBytes, path: path)
                if chunk.isEmpty { return writer }
                try chunk.withUnsafeBytes { try writer.write($0) }
            }
        }
    }
}
