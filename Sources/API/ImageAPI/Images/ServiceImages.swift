import Access
package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
import LoopCore
import Orchestration
import Primitives

/// Resolves the tags of services' images to digests.
extension ImageAPI {
    /// Appends the digest to the image name if the client passes `resolveImage=true`, or uses an API version before
    /// 1.30, whose clients leave this to the daemon.
    ///
    /// - Parameter current: nil for a new service.
    package func pinImage(
        of spec: inout ServiceSpec, replacing current: ServiceSpec? = nil, _ exchange: Exchange,
        warnings: inout [String]
    ) async throws {
        let image = spec.task.container.image
        try await images.check(image)
        let resolves = exchange.query.flag("resolveImage") || exchange.target.isOlder(thanMinor: 30)
        if image.contains("@") { return try await addPlatforms(to: &spec, asksRegistry: resolves, warnings: &warnings) }
        guard resolves else { return }
        // Admission refuses the image later. Until then, its registry is not contacted.
        guard try await refusal(ofImage: image) == nil else { return }
        do {
            let former = current?.task.container.logins(for: spec.task.container) ?? []
            let tables = try await cluster.tables()
            let logins = tables.logins(for: spec.task.container, of: tables.service(named: spec.name))
            var attempts = RegistryAttempts(
                for: image, of: spec.task.container, service: spec.name, logins: logins)
            let resolved = try await attempts.run { try await resolve(image, credentials: $0) }
            if let warning = attempts.warning { warnings.append(warning) }
            // A refused account does not replace one that works.
            if let kept = former.first?.auth, attempts.account == kept { spec.task.container.registryAuth = kept }
            spec.task.container.image = "\(image)@\(resolved.digest)"
            if spec.task.placement.platforms.isEmpty { spec.task.placement.platforms = resolved.runnablePlatforms }
        } catch {
            let fault = "image \(image) could not be accessed on a registry to record its digest."
            if let pinned = current?.task.container.image, await isLastKnown(pinned, of: image) {
                spec.task.container.image = pinned
                warnings.append(
                    "\(fault) The service keeps its present image: repeat the update later, or let each node use the tag "
                        + "with --no-resolve-image. (\(error))")
            } else {
                warnings.append(
                    "\(fault) Each node will access \(image) independently, possibly leading to different nodes running "
                        + "different versions of the image. (\(error))")
            }
        }
    }

    /// Looks up the platforms of an image that is named by its digest. Only a mixed cluster needs them, so no other
    /// waits for a registry.
    private func addPlatforms(to spec: inout ServiceSpec, asksRegistry: Bool, warnings: inout [String]) async throws {
        let container = spec.task.container
        guard spec.task.placement.platforms.isEmpty, let tables = await cluster.appliedTables(),
            tables.hasSeveralArchitectures, try await refusal(ofImage: container.image) == nil
        else { return }
        var found = await clustersImage(pinned: container.image, in: tables)
        if found == nil {
            guard asksRegistry else { return }
            let logins = tables.logins(for: container, of: tables.service(named: spec.name))
            var attempts = RegistryAttempts(for: container.image, of: container, service: spec.name, logins: logins)
            found = try? await attempts.run { try await resolve(container.image, credentials: $0) }
        }
        spec.task.placement.platforms = found?.runnablePlatforms ?? []
        if spec.task.placement.platforms.isEmpty {
            warnings.append(
                "the registry has not named the platforms of \(container.image), so its tasks may go to nodes of any "
                    + "architecture: add a constraint on node.platform.arch")
        }
    }

    /// Whether a pinned image is the last known meaning of a tag. It is not if this node has another image with the
    /// tag, which users load when they cannot reach their registry.
    private func isLastKnown(_ pinned: String, of tag: String) async -> Bool {
        let known = TaggedImage(pinned)
        guard let digest = known.digest, known.name == TaggedImage(tag).name else { return false }
        guard let local = try? await images.inspect(tag) else { return true }
        return local.digests.contains { TaggedImage($0).digest == digest }
    }

    /// Answers `GET /distribution/{name}/json`. A request without an account may name a `service`, to use its accounts.
    /// With `anonymous`, no account is used, which shows whether the image needs one.
    func distribution(of image: String, _ exchange: Exchange) async throws -> ResolvedImage {
        let isOfCluster = exchange.query["registry"] == "cluster"
        if exchange.query.flag("anonymous") {
            return try await describe(image, credentials: nil, isOfCluster: isOfCluster)
        }
        guard let name = exchange.query["service"], try exchange.sentCredentials()?.isAnonymous ?? true,
            await cluster.membership().isManager, let tables = try? await tablesWithTimeout(),
            let service = try? Lookup.service(name, in: tables), caller.rights.mayDeploy(service.spec.stack)
        else {
            let account = try await credentials(for: image, exchange)
            return try await describe(image, credentials: account, isOfCluster: isOfCluster)
        }
        // The image may be at another registry than the service's present one.
        let logins = (tables.cluster?.logins ?? []) + tables.logins(for: service.spec.task.container, of: service)
        var attempts = RegistryAttempts(
            for: image, of: service.spec.task.container, service: service.spec.name, logins: logins)
        return try await attempts.run { try await describe(image, credentials: $0, isOfCluster: isOfCluster) }
    }
}

extension ResolvedImage {
    /// Manifests without a platform, such as signatures, are listed with the OS "unknown".
    fileprivate var runnablePlatforms: [Platform] {
        platforms.filter { $0.os != "unknown" }.map { Platform(architecture: $0.architecture, os: $0.os) }
    }
}

extension RegistryAttempts {
    fileprivate mutating func run(
        _ request: (APICredentials?) async throws -> ResolvedImage
    ) async throws -> ResolvedImage {
        while true {
            do {
                return try await request(account.map { APICredentials($0) })
            } catch let failure as Failure { try retry(after: failure) }
        }
    }
}

extension ImageAPI {
    /// A warning if an update names the service's tag again without a digest, as `docker service update --image` does in
    /// Docker's CLI 29.5. Nodes that have the tag do not pull it again.
    package func warningsOfBareTag(from old: ServiceSpec, to new: ServiceSpec) async -> [String] {
        let image = new.task.container.image
        let (before, after) = (TaggedImage(old.task.container.image), TaggedImage(image))
        guard after.digest == nil, after.name == before.name, !image.hasPrefix("sha256:"),
            before.digest != nil || old.isSameRevision(as: new)
        else { return [] }
        // A forced update does deploy an image that was built or loaded on the node.
        if old.task.forceUpdate != new.task.forceUpdate, let local = try? await images.inspect(image),
            local.digests.isEmpty
        {
            return []
        }
        return [
            "image \(image) was sent without a digest, so nodes that have this tag do not pull a newer image. To deploy "
                + "the registry's image, name its digest, or run \(Remedy.setImage(image, new.name))"
        ]
    }
}
