import ClusterModel
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// Referrers are artifacts about a manifest, such as signatures and SBOMs. Their list is stored as an index under its
/// own tag (``BlobDigest/referrersTag``).
extension ImageAPI {
    func referrers(of digest: BlobDigest, in name: RepositoryName, _ exchange: Exchange) async throws -> Response {
        var list = try await referrers(of: digest, in: name, registry).list
        var headers: HTTPFields = [.contentType: RegistryManifest.index]
        if let type = exchange.query["artifactType"] {
            list.removeAll { $0.artifactType != type }
            headers[.filtersApplied] = "artifactType"
        }
        let bytes = try DockerJSON.encode(RegistryManifest.Document(referrers: list))
        return Response(status: .ok, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes)))
    }

    private func referrers(
        of digest: BlobDigest, in name: RepositoryName, _ registry: any RegistryPort
    ) async throws -> (list: [RegistryManifest.Descriptor], image: ClusterImage?) {
        guard let image = try await images(of: name).first(where: { $0.tag == digest.referrersTag }) else {
            return ([], nil)
        }
        do {
            let (_, stored) = try await storedManifest(.tag(image.tag), in: name, registry)
            let manifest = try RegistryManifest(decoding: stored.bytes, contentType: stored.mediaType)
            return (manifest.document.manifests ?? [], image)
        } catch let error as RegistryErrorResponse where error.code == .manifestUnknown {
            // The list was lost with the managers that stored it. New referrers start a new one.
            return ([], image)
        }
    }

    /// Applies `body` to the list of referrers, and retries if a concurrent push changed it.
    func change(
        referrersOf digest: BlobDigest, in name: RepositoryName, _ registry: any RegistryPort,
        _ body: (inout [RegistryManifest.Descriptor]) -> Void
    ) async throws {
        var attempt = 1
        while true {
            let (before, image) = try await referrers(of: digest, in: name, registry)
            var list = before
            body(&list)
            if list == before { return }
            do {
                if list.isEmpty {
                    if let image { try await unlist { $0 == image } }
                    return
                }
                let bytes = try DockerJSON.encode(RegistryManifest.Document(referrers: list))
                let new = try BlobDigest(hashing: bytes)
                try await registry.addManifest(
                    StoredManifest(bytes: bytes, mediaType: RegistryManifest.index), parts: list.map(\.digest),
                    to: name.description)
                return try await self.list(
                    ClusterImage(
                        repository: name.description, tag: digest.referrersTag, digest: new.description,
                        platform: Platform()), inPlaceOf: .some(image))
            } catch let failure as Failure where failure.code == .conflict && attempt < EngineLimits.writeAttempts {
                attempt += 1
            }
        }
    }
}

extension RegistryManifest.Document {
    init(referrers: [RegistryManifest.Descriptor]) {
        self.init(schemaVersion: 2, mediaType: RegistryManifest.index, manifests: referrers)
    }
}
