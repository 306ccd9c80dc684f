import LinuxSystem
public import NIOCore
import Primitives

extension LocalImages {
    /// Creates an image by adding one layer on top of another image.
    ///
    /// - Parameters:
    ///   - layer: an uncompressed tar archive.
    ///   - parent: the configuration or manifest digest of the base image.
    ///   - config: the image configuration; its layers and history are filled in.
    ///   - createdBy: the command that produced the layer.
    ///   - whenRead: called once the layer has been read completely, which is long before the image is ready.
    public func commit(
        _ layer: any AsyncSequence<ByteBuffer, any Error> & Sendable, onto parent: ContentDigest, _ config: ImageConfig,
        createdBy: String = "", comment: String = "", as reference: ImageReference? = nil,
        whenRead: @Sendable () async throws -> Void = {}
    ) async throws -> ImageSummary {
        if let reference, reference.digest != nil {
            throw Failure(
                .invalidArgument, "cannot commit as \(reference.familiar): the digest is not known beforehand")
        }
        return try await Self.naming("commit the container") {
            try await storing {
                guard let below = index.image(id: parent) else {
                    throw Failure(.notFound, "its image \(parent.short) is gone: pull it again")
                }
                guard below.layers.count < ImageStoreLimits.maximumLayersPerImage else {
                    throw Failure(
                        .resourceExhausted, "its image has \(below.layers.count) layers, the most there can be")
                }
                let plain = try await spool(.stream(layer))
                try await whenRead()
                // Compress the layer, because pulls of the image transfer the blob as stored.
                let packed = try await blocking { [blobs] in
                    let packed = try blobs.writer()
                    try GzipWriter.compress(plain.reopen(), into: packed)
                    return packed
                }
                let (descriptor, diffID) = try await addLayer(packed, expecting: nil)
                let before = try await summary(of: below).config
                var config = config
                let created = Clock.wallTime
                config.platform = before.platform
                config.created = created
                config.diffIDs = below.diffIDs + [diffID]
                config.history =
                    before.history + [
                        .init(created: created, createdBy: createdBy, comment: comment, isEmptyLayer: false)
                    ]
                let image = try await compose(
                    config.encoded(), layers: below.layers.map(\.asOCILayer) + [descriptor], diffIDs: config.diffIDs)
                return try await record(image, names: reference.map { [$0] } ?? [])
            }
        }
    }
}

extension ContentDescriptor {
    /// The same layer with the corresponding OCI media type.
    var asOCILayer: ContentDescriptor {
        var layer = self
        switch mediaType {
        case MediaType.dockerLayer: layer.mediaType = MediaType.ociLayer
        case MediaType.dockerLayer + ".gzip": layer.mediaType = MediaType.ociLayer + "+gzip"
        case MediaType.dockerLayer + ".zstd": layer.mediaType = MediaType.ociLayer + "+zstd"
        default: break
        }
        return layer
    }
}
