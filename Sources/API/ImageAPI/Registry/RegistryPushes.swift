import Access
import ClusterModel
import Crypto
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// Pushes to the cluster's registry.
extension ImageAPI {
    // MARK: Blobs

    /// Starts an upload. With `digest`, the request contains the whole blob. With `mount`, an existing blob is reused.
    func beginUpload(
        to name: RepositoryName, _ exchange: Exchange, _ registry: any RegistryPort
    ) async throws -> Response {
        let query = exchange.query
        if let text = query["mount"], let digest = try? BlobDigest(text),
            try await size(ofBlob: digest, in: name, registry) != nil
        {
            return created(digest, in: name)
        }
        let id = Self.uploadID(cluster.freshID())
        let upload = try await uploads.begin(id, to: name, registry)
        guard query["digest"] != nil else { return Response(status: .accepted, headers: upload.fields(id)) }
        do { return try await finishUpload(id, in: name, exchange) } catch {
            // The client never got the upload's id, so it cannot resume.
            try? await uploads.cancel(id, in: name)
            throw error
        }
    }

    /// Completes an upload. The request may contain the last chunk or the whole blob.
    func finishUpload(_ id: String, in name: RepositoryName, _ exchange: Exchange) async throws -> Response {
        let digest = try BlobDigest(exchange.query["digest"] ?? "")
        _ = try await uploads.append(exchange.request.body, try UploadPart(exchange.request), to: id, in: name)
        try await uploads.finish(id, in: name, as: digest)
        noteUpload(of: digest, to: name)
        return created(digest, in: name)
    }

    private func created(_ digest: BlobDigest, in name: RepositoryName) -> Response {
        Response(
            status: .created,
            headers: [.location: RegistryCall.blob(name, digest).path, .contentDigest: digest.description])
    }

    /// Formatted as a UUID, as the distribution spec requires.
    private static func uploadID(_ number: UInt128) -> String {
        let digits = String(number, radix: 16)
        let all = String(repeating: "0", count: 32 - digits.count) + digits
        var id = ""
        for (index, digit) in all.enumerated() {
            if [8, 12, 16, 20].contains(index) { id.append("-") }
            id.append(digit)
        }
        return id
    }

    // MARK: Manifests

    /// Stores a manifest. With a tag it becomes an image of the cluster, as after `swarmctl push`.
    func putManifest(
        _ reference: ManifestName, in name: RepositoryName, _ exchange: Exchange, _ registry: any RegistryPort
    ) async throws -> Response {
        let tags = try Self.tags(reference, exchange.query)
        let bytes: [UInt8]
        do {
            bytes = Array(try await exchange.request.body.collect(upTo: EngineLimits.manifestBytes).readableBytesView)
        } catch is NIOTooManyBytesError {
            var error = RegistryErrorResponse(
                .manifestInvalid, "a manifest has at most \(EngineLimits.manifestBytes >> 20) MiB")
            error.status = .contentTooLarge
            throw error
        }
        let digest = try BlobDigest(hashing: bytes)
        if case .digest(let expected) = reference, expected != digest {
            throw RegistryErrorResponse(.digestInvalid, "the manifest has the digest \(digest), not \(expected)")
        }
        let manifest = try RegistryManifest(decoding: bytes, contentType: exchange.request.headers[.contentType])
        try await registry.addManifest(
            StoredManifest(bytes: bytes, mediaType: manifest.mediaType),
            parts: try await parts(of: manifest, in: name, registry).map(\.description), to: name.description)
        noteUpload(of: digest, to: name)
        var headers: HTTPFields = [
            .location: RegistryCall.manifest(name, reference).path, .contentDigest: digest.description,
        ]
        if let subject = manifest.subject {
            try await change(referrersOf: subject, in: name, registry) { list in
                if !list.contains(where: { $0.digest == digest.description }) {
                    list.append(manifest.referrer(digest: digest, size: bytes.count))
                }
            }
            headers[.subject] = subject.description
        }
        let platform = tags.isEmpty ? Platform() : try await platform(of: manifest, registry)
        var isCopied = true
        for tag in tags {
            try await list(
                ClusterImage(repository: name.description, tag: tag, digest: digest.description, platform: platform))
            isCopied = try await registry.share(
                "\(name):\(tag)", digest: digest.description,
                within: isCopied ? EngineLimits.registryCopyWait : .zero)
        }
        if !isCopied { headers[.warning] = "299 - \"No other manager has a copy yet: their logs say why\"" }
        if case .digest = reference, !tags.isEmpty { headers[.tag] = tags.joined(separator: ", ") }
        return Response(status: .created, headers: headers)
    }

    /// The manifest's tags: the reference if it is a tag, otherwise the `tag` parameters.
    private static func tags(_ reference: ManifestName, _ query: Query) throws(RegistryErrorResponse) -> [String] {
        let tags = if case .tag(let tag) = reference { [tag] } else { query.all("tag") }
        for tag in tags { try ManifestName.check(tag: tag) }
        guard tags.count <= EngineLimits.manifestTags else {
            throw RegistryErrorResponse(.tagInvalid, "at most \(EngineLimits.manifestTags) tags in one request")
        }
        return tags
    }

    /// Returns the digests of the manifest's parts that this node has.
    ///
    /// - Throws: if required parts are missing, which the error lists, or if a part has another size than declared.
    private func parts(of manifest: RegistryManifest, in name: RepositoryName, _ registry: any RegistryPort)
        async throws -> [BlobDigest]
    {
        var (found, missing): ([BlobDigest], [String]) = ([], [])
        for (part, isOptional) in manifest.parts {
            let digest = try BlobDigest(part.digest)
            switch try await size(ofBlob: digest, in: name, registry) {
            case part.size?: found.append(digest)
            case let size?:
                // Reject a wrong size: nodes that copy the blob would wait for bytes that never come.
                throw RegistryErrorResponse(
                    .manifestInvalid, "the manifest says that \(digest) has \(part.size) bytes, but it has \(size)")
            // A node would take a deployer's optional part from whichever image has it.
            case nil: if !isOptional || !caller.isAdministrator { missing.append(digest.description) }
            }
        }
        guard missing.isEmpty else {
            throw RegistryErrorResponse(
                .manifestBlobUnknown, "the manifest names what was not pushed to this manager", digests: missing)
        }
        return found
    }

    /// The platform that services with this image require. Empty if it is unknown, and for a multi-platform image,
    /// whose index lists its platforms.
    private func platform(of manifest: RegistryManifest, _ registry: any RegistryPort) async throws -> Platform {
        struct Config: Decodable {
            var architecture: String?
            var os: String?
        }
        let platforms = manifest.platforms
        if let only = platforms.first { return platforms.count == 1 ? Platform(only) : Platform() }
        guard let config = manifest.document.config, config.mediaType.hasPrefix("application/vnd."),
            config.size <= EngineLimits.jsonBodyBytes
        else { return Platform() }
        var bytes: [UInt8] = []
        for try await piece in try await registry.read(config.digest, at: 0) { bytes += piece.readableBytesView }
        guard let config = try? DockerJSON.decode(Config.self, from: bytes) else { return Platform() }
        return Platform(architecture: config.architecture ?? "", os: config.os ?? "")
    }
}

extension BlobDigest {
    init(hashing bytes: [UInt8]) throws(RegistryErrorResponse) {
        try self.init("sha256:" + Hexadecimal.text(of: SHA256.hash(data: bytes)))
    }
}

extension Platform {
    init(_ platform: APIImagePlatform) { self.init(architecture: platform.architecture, os: platform.os) }
}
