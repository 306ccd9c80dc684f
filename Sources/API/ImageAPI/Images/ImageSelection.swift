import DockerSchema
import EngineCore
import EnginePorts
import Glibc
import HummingbirdCore
import Primitives

/// Listing and pruning of images, and their history.
extension ImageAPI {
    func imageList(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(
            exchange.query, allowed: ["reference", "label", "dangling", "before", "since", "until"])
        let isDangling = try filters.boolean("dangling")
        let before = try await time(filters["before"])
        let since = try await time(filters["since"])
        let until = try filters["until"].map { try Query.timeOrAge($0, "filters.until", now: cluster.now()) }.min()
        // Before API 1.41, clients may pass a single pattern in `filter`.
        let lone = exchange.target.isOlder(thanMinor: 41) ? exchange.query["filter"] : nil
        let patterns = filters["reference"] + [lone].compactMap { $0 }
        let all = try await shown(try await images.list())
        let records = all.compactMap { image -> ImageRecord? in
            guard filters.allowsLabels("label", image.labels),
                // As in Docker, an image with only a digest reference matches both `dangling=true` and
                // `dangling=false`.
                isDangling.map({ $0 ? image.tags.isEmpty : !image.tags.isEmpty || !image.digests.isEmpty }) ?? true,
                before.map({ image.created < $0 }) ?? true, since.map({ image.created > $0 }) ?? true,
                until.map({ image.created < $0 }) ?? true
            else { return nil }
            guard !patterns.isEmpty else { return image }
            // Keep only the names that match.
            var image = image
            image.tags = image.tags.filter { tag in patterns.contains { Self.matches(tag, $0) } }
            let repositories = Set(image.tags.map(Self.repository(of:)))
            image.digests = image.digests.filter { digest in
                repositories.contains(Self.repository(of: digest)) || patterns.contains { Self.matches(digest, $0) }
            }
            return image.tags.isEmpty && image.digests.isEmpty ? nil : image
        }
        let layers = exchange.query.flag("shared-size") ? LayerUse(all) : nil
        // Identities would be part of the manifests. The store verifies no signatures, so it has none to show.
        let wantsIdentity = exchange.query.flag("identity") && !exchange.target.isOlder(thanMinor: 54)
        let manifests = exchange.query.flag("manifests") || wantsIdentity ? try await ManifestSummaries(self) : nil
        let users = exchange.target.isOlder(thanMinor: 51) ? nil : try await containerCounts()
        return try Reply.json(
            records.map { image in
                var summary = Docker.ImageSummary(image, for: exchange.target)
                if let layers { summary.SharedSize = layers.sharedBytes(of: image) }
                if let users { summary.Containers = users[image.id] ?? 0 }
                summary.Manifests = manifests?.of(image)
                // Docker reports manifests only from a store that also keeps the compressed layers, and counts both.
                if let both = summary.Manifests?.first?.Size.Total { summary.Size = both }
                // Old clients do not list an image without these placeholders.
                if exchange.target.isOlder(thanMinor: 43), image.tags.isEmpty, image.digests.isEmpty {
                    (summary.RepoTags, summary.RepoDigests) = (["<none>:<none>"], ["<none>@<none>"])
                }
                return summary
            })
    }

    /// The number of containers that the caller sees, by the id of their image.
    private func containerCounts() async throws -> [String: Int64] {
        var counts: [String: Int64] = [:]
        for container in try await containers.containers() where shown(container) != nil {
            counts[container.imageID, default: 0] += 1
        }
        return counts
    }

    /// The creation time of the first named image; nil if `names` is empty.
    private func time(_ names: [String]) async throws -> Timestamp? {
        guard let name = names.first else { return nil }
        return try await images.inspect(name).created
    }

    /// Matches a shell pattern against the name with or without its tag. `*` does not match a slash.
    static func matches(_ tag: String, _ pattern: String) -> Bool {
        [tag, repository(of: tag)].contains { (name: String) in fnmatch(pattern, name, FNM_PATHNAME) == 0 }
    }

    /// Extracts `NAME` from `NAME:TAG` or `NAME@DIGEST`.
    private static func repository(of reference: String) -> String {
        let end = reference.firstIndex(of: "@") ?? reference.lastIndex(of: ":") ?? reference.endIndex
        return String(reference[..<end])
    }

    /// Checks an unforced removal by id, since the user may not know all of the image's names. A removal by name always
    /// passes.
    ///
    /// - Throws: ``Failure`` with code `conflict` if the image has names in several repositories.
    func checkRepositories(ofImage name: String) async throws {
        let image = try await images.inspect(name)
        let digits = name.hasPrefix("sha256:") ? name.dropFirst("sha256:".count) : name[...]
        let id = image.id.dropFirst("sha256:".count)
        if !id.hasPrefix(digits) || image.tags.contains("\(name):latest") { return }
        let repositories = Set(image.tags.map { tag in tag[..<(tag.lastIndex(of: ":") ?? tag.endIndex)] })
        guard repositories.count > 1 else { return }
        throw Failure(
            .conflict,
            "conflict: unable to delete \(id.prefix(12)) (must be forced) - image is referenced in multiple repositories: "
                + image.tags.sorted().joined(separator: ", "))
    }

    /// Removes untagged images or, with `dangling=false`, all images. Those that a container or the cluster needs stay.
    func imagePrune(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["dangling", "until", "label", "label!"])
        // `boolean` throws for an invalid value, which must not be read as "remove all".
        let withNames = try filters.boolean("dangling") == false
        let until = try filters["until"].map { try Query.timeOrAge($0, "filters.until", now: cluster.now()) }.min()
        var answer = Docker.ImagesPruned(ImagesDeleted: [], SpaceReclaimed: 0)
        let all = try await images.list()
        // Check for tags by id: several images may share one configuration, and so one id, and removal is by id.
        let named = Set(all.filter { !$0.tags.isEmpty }.map(\.id))
        let candidates = all.filter { image in
            guard withNames || !named.contains(image.id), until.map({ image.created < $0 }) ?? true else {
                return false
            }
            return filters.allowsLabels("label", image.labels) && filters.lacksLabels("label!", image.labels)
        }
        answer.ImagesDeleted = try await images.prune(candidates, all: withNames).map { Docker.ImageDeleted($0) }
        // Layers that other images share were not freed. Layers in the build cache are counted when the cache is
        // pruned.
        let cached = try await images.layersOfCache()
        let left = LayerUse(try await images.list(), except: cached).totalBytes
        answer.SpaceReclaimed = max(0, LayerUse(all, except: cached).totalBytes - left)
        // Filters cannot select registry content that is not a local image, so prune it only without filters.
        if filters["label"].isEmpty, filters["label!"].isEmpty, until == nil {
            try await registry.prune(all: withNames)
        }
        await images.notePrune(reclaimedBytes: answer.SpaceReclaimed)
        return try Reply.json(answer)
    }

    /// Lists an image's steps, newest first. Each layer's size is reported with the step that created it.
    func imageHistory(_ name: String, _ platform: APIImagePlatform?) async throws -> Response {
        let image = try await images.inspect(name, platform: platform)
        var sizes = image.layerSizes[...]
        var steps = image.history.map { step in
            Docker.ImageHistory(
                Id: "<missing>", Created: (step.created ?? .zero).nanoseconds / 1_000_000_000,
                CreatedBy: step.createdBy,
                Tags: nil, Size: step.isEmptyLayer ? 0 : sizes.popFirst() ?? 0, Comment: step.comment)
        }
        if !steps.isEmpty {
            steps[steps.count - 1].Id = image.id
            steps[steps.count - 1].Tags = image.tags
        }
        return try Reply.json(Array(steps.reversed()))
    }
}

extension Docker.ImageDeleted {
    init(_ removal: APIImageRemoval) {
        switch removal {
        case .untagged(let name): self.init(Untagged: name)
        case .deleted(let id): self.init(Deleted: id)
        }
    }
}
