import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import Primitives

/// Deletions from the cluster's registry.
extension ImageAPI {
    /// Deletes one tag, or a manifest with all its tags. Images that services use cannot be deleted.
    func deleteManifest(
        _ reference: ManifestName, in name: RepositoryName, _ registry: any RegistryPort
    ) async throws -> Response {
        let tables = try await managerTables()
        let images = tables.cluster?.images.filter { $0.repository == name.description } ?? []
        switch reference {
        case .tag(let tag):
            guard let image = images.first(where: { $0.tag == tag }) else {
                throw RegistryErrorResponse(.manifestUnknown, "\(name):\(tag) was not pushed to the cluster")
            }
            // If another tag has the same digest, services keep their image.
            if !images.contains(where: { $0 != image && $0.digest == image.digest }) {
                try Self.check(image.digest, of: name, isUnusedIn: tables)
            }
            try await unlist { $0 == image }
        case .digest(let digest):
            let (_, stored) = try await storedManifest(reference, in: name, registry)
            try Self.check(digest.description, of: name, isUnusedIn: tables)
            for image in images where !image.isReferrerTag {
                let list = try await registry.manifest(image.digest, of: name.description, isListed: false)
                let manifest = try? list.map { try RegistryManifest(decoding: $0.bytes, contentType: $0.mediaType) }
                if manifest?.document.manifests?.contains(where: { $0.digest == digest.description }) == true {
                    throw RegistryErrorResponse(
                        .unsupported, "\(name):\(image.tag) is a list with \(digest) in it: delete that first")
                }
            }
            try await unlist { $0.repository == name.description && $0.digest == digest.description }
            if let subject = try RegistryManifest(decoding: stored.bytes, contentType: stored.mediaType).subject {
                try await change(referrersOf: subject, in: name, registry) { list in
                    list.removeAll { $0.digest == digest.description }
                }
            }
            try await registry.removeManifest(digest.description, of: name.description)
        }
        return Response(status: .accepted)
    }

    private static func check(
        _ digest: String, of name: RepositoryName, isUnusedIn tables: ClusterTables
    ) throws(RegistryErrorResponse) {
        var users: [String] = []
        tables.services.forEachUnordered { service in
            let isUser = service.spec.task.container.imageNames.contains { image in
                HostlessImageName(image).map { $0.repository == name.description && $0.digest == digest } ?? false
            }
            if isUser { users.append(service.spec.name) }
        }
        guard users.isEmpty else {
            throw RegistryErrorResponse(
                .unsupported, "\(name)@\(digest) is in use by services: \(users.sorted().joined(separator: ", "))")
        }
    }

    func deleteBlob(_ digest: BlobDigest, _ registry: any RegistryPort) async throws -> Response {
        guard try await registry.size(ofBlob: digest.description) != nil else {
            throw RegistryErrorResponse(.blobUnknown, "this manager has no blob \(digest)")
        }
        guard try await registry.removeBlob(digest.description) else {
            throw RegistryErrorResponse(
                .unsupported, "an image has \(digest): delete its manifest, and the blob goes with it")
        }
        return Response(status: .accepted)
    }

    /// Removes the matching image names from the cluster state.
    func unlist(_ isMeant: (ClusterImage) -> Bool) async throws {
        try await write { tables in
            guard var cluster = tables.cluster, cluster.images.contains(where: isMeant) else { return [] }
            cluster.images.removeAll(where: isMeant)
            return [.update(.cluster(cluster), bySpec: false)]
        }
    }
}
