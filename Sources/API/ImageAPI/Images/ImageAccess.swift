import Access
package import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import Primitives
import Synchronization

/// Remembers content that deployers have brought themselves, and may therefore name by its digest: the ids of their
/// builds, and the blobs that they have uploaded.
final class ContentReceipts: Sendable {
    enum Receipt: Hashable {
        case built(id: String, by: Rights)
        case uploaded(digest: String, repository: String)
    }

    /// Two generations: when the newer one is full, the older one is dropped.
    private let kept = Mutex((newer: Set<Receipt>(), older: Set<Receipt>()))

    func note(_ receipt: Receipt) {
        kept.withLock { kept in
            if kept.newer.count >= EngineLimits.contentReceipts { kept = ([], kept.newer) }
            kept.newer.insert(receipt)
        }
    }

    func has(_ receipt: Receipt) -> Bool { kept.withLock { $0.newer.contains(receipt) || $0.older.contains(receipt) } }
}

/// Applies `ImageOwnership` to this node's images.
extension ImageAPI {
    func imageOwnership(in tables: ClusterTables) -> ImageOwnership {
        ImageOwnership(tables) { [rights = caller.rights] in rights.mayDeploy($0) }
    }

    /// Why the caller may not use the image with this name or id; nil if it may.
    func refusal(ofImage name: String) async throws -> String? {
        if caller.isAdministrator { return nil }
        let tables = try await managerTables()
        let local = try await images.localImage(name)
        let ownership = imageOwnership(in: tables)
        if ImageOwnership.isID(name), let local, shown(local, ownership) != nil { return nil }
        if let reason = ownership.refusal(ofUsing: name, isLocal: local?.isUnpushed ?? false) { return reason }
        return try await refusal(ofDigestIn: name, accounts: [], in: tables)
    }

    /// Refuses a digest unless this node or the registry has its image under a name that the caller may use.
    ///
    /// - Parameter accounts: for the registry, besides the cluster's login.
    private func refusal(
        ofDigestIn name: String, accounts: [RegistryAuth], in tables: ClusterTables
    ) async throws -> String? {
        guard let at = name.lastIndex(of: "@") else { return nil }
        let ownership = imageOwnership(in: tables)
        guard ownership.needsEvidence(name) else { return nil }
        let (repository, digest) = (ImageOwnership.repository(of: name), String(name[at...].dropFirst()))
        if let local = try await images.localImage(digest), shown(local, ownership) != nil { return nil }
        if HostlessImageName(name) != nil,
            (try? await registry.manifest(digest, of: repository, isListed: false)) != nil
        {
            return nil
        }
        // The daemon contacts no registry for a name that is refused anyway.
        if let reason = ownership.refusal(ofUsing: name) { return reason }
        let advice = "use a tag, or push the image again"
        if tables.cluster?.hasImages(of: repository) == true {
            return "this manager does not know \(digest) as an image of \(repository): \(advice)"
        }
        var fault = ""
        for account in accounts.map(Optional.some) + [tables.cluster?.login(ofImage: name)?.auth] {
            do {
                let found = try await images.resolveDigest(name, credentials: account.map { APICredentials($0) })
                if found.digest == digest { return nil }
            } catch { fault = " (\(error))" }
        }
        return "neither this manager nor the registry knows \(digest) as an image of \(repository), so it may be "
            + "another stack's\(fault): \(advice)"
    }

    package func require(image name: String, _ what: @autoclosure () -> String) async throws {
        guard let reason = try await refusal(ofImage: name) else { return }
        let repository = ImageOwnership.repository(of: name)
        let remedy = "; an administrator can allow it: \(Remedy.allowImage.line(repository))"
        let isByDigest = ImageOwnership.isID(name) || name.contains("@")
        throw refuse(what(), reason: reason + (isByDigest ? "" : remedy))
    }

    package func require(imageName name: String, _ what: @autoclosure () -> String) async throws {
        if caller.isAdministrator { return }
        let tables = try await managerTables()
        guard let reason = imageOwnership(in: tables).refusal(ofNaming: name) else { return }
        throw refuse(what(), reason: reason)
    }

    func require(registry: String, _ what: String) async throws {
        if caller.isAdministrator { return }
        let tables = try await managerTables()
        let ownership = imageOwnership(in: tables)
        guard !ownership.hasImages(at: registry), let reason = ownership.refusal(ofRegistry: registry) else { return }
        throw refuse(what, reason: reason)
    }

    /// Refuses another stack's image that exists only on this node, or only by its digest. Admission checks all others,
    /// but reads only the cluster's state.
    package func checkLocalImages(of spec: ServiceSpec, replacing former: ServiceSpec? = nil) async throws {
        if caller.isAdministrator { return }
        for name in spec.task.container.imageNames where former?.task.container.imageNames.contains(name) != true {
            let accounts = spec.task.container.ownAccount(for: name).map { [$0] } ?? []
            let tables = try await managerTables()
            if let reason = try await refusal(ofDigestIn: name, accounts: accounts, in: tables) {
                throw refuse("the service \(spec.name)", stack: spec.stack, reason: reason)
            }
            guard try await images.localImage(name)?.isUnpushed == true, !ImageOwnership.isID(name) else { continue }
            try await require(image: name, "the service \(spec.name)")
        }
    }

    /// Whether this is the id of an image without a name that the caller has built, as clients do for its files.
    package func isOwnUntaggedImage(_ id: String) async throws -> Bool {
        try await images.localImage(id).map { $0.id == id && $0.tags.isEmpty && isOwnBuild($0) } ?? false
    }

    private func isOwnBuild(_ image: ImageRecord) -> Bool { receipts.has(.built(id: image.id, by: caller.rights)) }

    /// The image with the names that the caller may use; nil if there are none, unless the caller has built it.
    private func shown(_ image: ImageRecord, _ ownership: ImageOwnership) -> ImageRecord? {
        var shown = image
        func isUsable(_ name: String) -> Bool { ownership.refusal(ofUsing: name, isLocal: image.isUnpushed) == nil }
        (shown.tags, shown.digests) = (image.tags.filter(isUsable), image.digests.filter(isUsable))
        return shown.tags.isEmpty && shown.digests.isEmpty && !isOwnBuild(image) ? nil : shown
    }

    /// The images that the caller sees. Viewers see none, because images have environments.
    func shown(_ all: [ImageRecord]) async throws -> [ImageRecord] {
        if caller.isAdministrator { return all }
        guard caller.rights.deploysAny else { return [] }
        let tables = try await managerTables()
        let ownership = imageOwnership(in: tables)
        return all.compactMap { shown($0, ownership) }
    }

    // MARK: The registry

    /// The size of a blob that the caller may read in the repository. The store keeps the blobs of all repositories
    /// together, and a digest is no secret: viewers see those of manifests.
    func size(
        ofBlob digest: BlobDigest, in name: RepositoryName, _ registry: any RegistryPort
    ) async throws -> Int64? {
        guard let size = try await registry.size(ofBlob: digest.description) else { return nil }
        if caller.isAdministrator || receipts.has(.uploaded(digest: digest.description, repository: name.description)) {
            return size
        }
        var open = try await images(of: name).map(\.digest)
        var seen = Set(open)
        while !seen.contains(digest.description), let next = open.popLast() {
            guard let stored = try await registry.manifest(next, of: name.description, isListed: false),
                let manifest = try? RegistryManifest(decoding: stored.bytes, contentType: stored.mediaType)
            else { continue }
            let lists = Set((manifest.document.manifests ?? []).map(\.digest))
            // An optional part need not have been uploaded, so naming it proves nothing.
            for (part, isOptional) in manifest.parts where !isOptional && seen.insert(part.digest).inserted {
                if lists.contains(part.digest) { open.append(part.digest) }
            }
        }
        return seen.contains(digest.description) ? size : nil
    }

    func noteUpload(of digest: BlobDigest, to name: RepositoryName) {
        if !caller.isAdministrator {
            receipts.note(.uploaded(digest: digest.description, repository: name.description))
        }
    }
}
