import Access
package import ClusterModel
import ClusterState
import EngineCore
public import EnginePorts
import Orchestration
import Primitives

/// Images pushed to the cluster itself. The state maps their names to digests, and nodes pull them from each other.
extension ImageAPI {
    /// Pushes an image to a registry or to the cluster, depending on its name.
    ///
    /// - Parameter isForCluster: push to the cluster even if Docker Hub would accept the image.
    public func push(
        _ transfer: ImageTransfer, isForCluster: Bool = false, progress: @escaping @Sendable (APIImageProgress) -> Void
    ) async throws {
        try await require(imageName: transfer.reference, "the push")
        if await staysInCluster(transfer, isForCluster) {
            try await pushToCluster(transfer, progress: progress)
        } else {
            try await images.push(transfer, progress: progress)
        }
    }

    /// Whether a push goes to the cluster: this node is in a swarm, the name has no registry, and either the client
    /// asks for it or Docker Hub would reject the image. Docker Hub accepts `team/web` only with credentials, and `web`
    /// never.
    private func staysInCluster(_ transfer: ImageTransfer, _ isForCluster: Bool) async -> Bool {
        guard let name = HostlessImageName(transfer.reference), await cluster.membership().state == .active else {
            return false
        }
        let isAnonymous = transfer.credentials?.isAnonymous ?? true
        return isAnonymous || !name.repository.contains("/") || isForCluster
    }

    private func pushToCluster(
        _ transfer: ImageTransfer, progress: @escaping @Sendable (APIImageProgress) -> Void
    ) async throws {
        guard await cluster.membership().isManager else {
            throw Failure(
                .failedPrecondition,
                "\(transfer.reference) has no registry in its name and would be pushed to the cluster, which only works on a manager: "
                    + "push it there, or add a registry to the name")
        }
        progress(APIImageProgress(status: "No registry in the name: pushing to the cluster's managers"))
        var fault: Failure?
        for name in try await names(of: transfer) {
            let record = try await images.inspect(name.text, platform: transfer.platform)
            let manifest = try await share(record, as: name)
            do {
                if try await !images.waitForCopy(of: manifest.digest) {
                    fault = Failure(
                        .unavailable,
                        "\(name.text)\(CauseText.onOneManager)no other manager has a copy yet; see the log of their swarmd"
                    ).because(.imageOnOneManager)
                }
            } catch let failure as Failure where failure.code == .resourceExhausted {
                fault = Failure(failure.code, "\(name.text)\(CauseText.onOneManager)\(failure.message)").because(
                    .imageOnOneManager)
            }
            progress(APIImageProgress(pushedTag: name.tag, digest: manifest.digest, sizeBytes: manifest.sizeBytes))
        }
        if let fault { throw fault }
    }

    /// - Parameter isNew: fail if the cluster has the name already.
    private func share(
        _ image: ImageRecord, as name: HostlessImageName, isNew: Bool = false
    ) async throws -> ManifestRecord {
        guard let manifest = image.manifest else {
            throw Failure(
                .failedPrecondition, "the image \(name.text) cannot be pushed: this node has no manifest of it")
        }
        try await list(
            ClusterImage(
                repository: name.repository, tag: name.tag, digest: manifest.digest,
                platform: Platform(architecture: image.architecture, os: image.os)),
            inPlaceOf: isNew ? .some(nil) : nil)
        try await images.share(name.text, digest: manifest.digest)
        return manifest
    }

    /// Pushes a service's images that exist only on this node to the cluster, because its tasks may run on any node.
    /// A deployer adds a name of no stack, which an administrator has built or loaded here, but never replaces one.
    ///
    /// - Returns: warnings for the images that could not be pushed.
    package func shareImages(of spec: ServiceSpec) async -> [String] {
        var warnings: [String] = []
        for image in spec.task.container.imageNames {
            guard let name = HostlessImageName(image) else { continue }
            do {
                guard let record = try await unpushed(name), try await refusal(ofImage: image) == nil else { continue }
                let tables = try await managerTables()
                let reason = refusal(ofNaming: name, in: tables)
                if let reason, imageOwnership(in: tables).ownStack(of: name.text) != nil {
                    throw Failure(.permissionDenied, reason)
                }
                if reason != nil, let pushed = tables.cluster?.image(named: name.text) {
                    if name.digest == nil || name.digest == pushed.digest { continue }
                    throw Failure(.permissionDenied, "only an administrator replaces the cluster's image of that name")
                }
                _ = try await share(record, as: name, isNew: reason != nil)
            } catch {
                warnings.append("other nodes may not get \(name.text) from this one: \(error)")
            }
        }
        return warnings
    }

    /// Why the caller may not push under the name; nil if it may.
    private func refusal(ofNaming name: HostlessImageName, in tables: ClusterTables) -> String? {
        caller.isAdministrator ? nil : imageOwnership(in: tables).refusal(ofNaming: name.text)
    }

    /// The image with this name if it was built or loaded on this node and never pushed, so that no other node can have
    /// it.
    private func unpushed(_ name: HostlessImageName) async throws -> ImageRecord? {
        do {
            let record = try await images.inspect(name.text)
            guard record.isUnpushed, let manifest = record.manifest, name.digest.map({ $0 == manifest.digest }) ?? true
            else { return nil }
            return record
        } catch let failure as Failure where failure.code == .notFound { return nil }
    }

    private func names(of transfer: ImageTransfer) async throws -> [HostlessImageName] {
        guard let name = HostlessImageName(transfer.reference) else { return [] }
        guard transfer.hasAllTags else { return [name] }
        let names = try await images.list().flatMap(\.tags).compactMap { HostlessImageName($0) }
            .filter { $0.repository == name.repository }
        guard !names.isEmpty else {
            throw Failure(.notFound, "An image does not exist locally with the tag: \(name.repository)")
        }
        return names.sorted { $0.tag < $1.tag }
    }

    /// Records an image's name and digest in the cluster state.
    ///
    /// - Parameter before: the entry that the name is expected to have, or `.some(nil)` for none. A mismatch throws
    ///   `conflict`. nil skips the check.
    func list(_ image: ClusterImage, inPlaceOf before: ClusterImage?? = nil) async throws {
        // The callers of this method have checked the name, which is all that a deployer changes of the cluster's object.
        try await keepingRecord(of: caller).write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            let present = stored.images.first { $0.repository == image.repository && $0.tag == image.tag }
            if let before, before != present {
                throw Failure(
                    .conflict,
                    "another client changed \(image.repository):\(image.tag) during this push: "
                        + "check the tag, then push again"
                )
            }
            if stored.images.last == image { return [] }
            var used: Set<String> = []
            tables.services.forEachUnordered { service in
                for image in service.spec.task.container.imageNames {
                    if let name = HostlessImageName(image) { used.insert(name.repository) }
                }
            }
            if present == nil, stored.images.count >= EngineLimits.clusterImages {
                let spares = ClusterNeeds(tables).spareNames(besides: image)
                var spare = spares.first
                if !caller.isAdministrator {
                    let share = EngineLimits.clusterImagesOfDeployer
                    spare = imageOwnership(in: tables).spareName(among: spares, share: share) ?? spare
                }
                stored.images.removeAll { $0 == spare }
            }
            guard stored.keep(image, limit: EngineLimits.clusterImages, isUsed: used.contains) else {
                throw Failure(
                    .resourceExhausted,
                    "services already use images of \(EngineLimits.clusterImages) repositories without a registry, which is the "
                        + "limit: push to a registry instead")
            }
            return [.update(.cluster(stored), bySpec: false)]
        }
    }

    /// Resolves an image name at its registry. On a manager, a name without a registry is first looked up among the
    /// unpushed local images, then among those pushed to the cluster. The pushed one comes first for a caller who may
    /// not replace it.
    func resolve(_ image: String, credentials: APICredentials?) async throws -> ResolvedImage {
        if let own = try await clustersImage(image) { return own }
        return try await images.resolveDigest(image, credentials: credentials)
    }

    /// Resolves an image name like `resolve`, and adds the manifest's media type and size.
    ///
    /// - Parameter isOfCluster: do not fall back to a registry.
    func describe(
        _ image: String, credentials: APICredentials?, isOfCluster: Bool = false
    ) async throws -> ResolvedImage {
        guard var own = try await clustersImage(image) else {
            if isOfCluster { throw Failure(.notFound, "\(image) was not pushed to the cluster") }
            return try await images.describe(image, credentials: credentials)
        }
        if let manifest = try? await images.inspect(image).manifest, manifest.digest == own.digest {
            (own.mediaType, own.sizeBytes) = (manifest.mediaType, manifest.sizeBytes)
        }
        return own
    }

    private func clustersImage(_ image: String) async throws -> ResolvedImage? {
        let member = await cluster.membership()
        guard member.state == .active, member.isManager, let name = HostlessImageName(image),
            let tables = try? await tablesWithTimeout()
        else { return nil }
        let pushed = tables.cluster?.image(named: image)
        if pushed == nil || refusal(ofNaming: name, in: tables) == nil, let record = try await unpushed(name),
            let digest = record.manifest?.digest
        {
            let platform = APIImagePlatform(architecture: record.architecture, os: record.os)
            return ResolvedImage(digest: digest, platforms: [platform])
        }
        guard let pushed else { return nil }
        return await resolved(pushed)
    }

    /// Describes an image that is named by its digest, if the cluster lists it or this manager has that very manifest.
    func clustersImage(pinned image: String, in tables: ClusterTables) async -> ResolvedImage? {
        guard let name = HostlessImageName(image), let digest = name.digest else { return nil }
        if let own = tables.cluster?.images.first(where: { $0.repository == name.repository && $0.digest == digest }) {
            return await resolved(own)
        }
        // The local image of an index is only one of its platforms.
        guard let local = try? await images.inspect(image), local.manifest?.digest == digest else { return nil }
        return ResolvedImage(
            digest: digest, platforms: [APIImagePlatform(architecture: local.architecture, os: local.os)])
    }

    private func resolved(_ own: ClusterImage) async -> ResolvedImage {
        let platform = APIImagePlatform(architecture: own.platform.architecture, os: own.platform.os)
        var found = ResolvedImage(digest: own.digest, platforms: [platform])
        if own.platform == Platform(),
            let stored = try? await registry.manifest(own.digest, of: own.repository, isListed: false),
            let manifest = try? RegistryManifest(decoding: stored.bytes, contentType: stored.mediaType)
        {
            (found.mediaType, found.sizeBytes) = (manifest.mediaType, Int64(stored.bytes.count))
            if !manifest.platforms.isEmpty { found.platforms = manifest.platforms }
        }
        return found
    }
}

extension HostlessImageName {
    /// `repository:tag`.
    fileprivate var text: String { "\(repository):\(tag)" }
}
