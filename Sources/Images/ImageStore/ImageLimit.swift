import LinuxSystem
import Primitives

/// The disk space limit for images, and the choice of images to evict. A value type without I/O.
struct ImageLimit: Sendable {
    var bytes: Int64
    var users: LocalImages.Users
    var whenRemoved: @Sendable (ContentDigest) -> Void
    /// Ids of removed images that would reappear after a restart, because the index has not been saved yet.
    var unsaved: [ContentDigest] = []

    /// The disk usage of one image.
    struct Share: Hashable, Sendable {
        var manifest: ContentDigest
        /// Nanoseconds since 1970.
        var lastUse: Int64
        /// Sizes of its blobs and unpacked trees, which may be shared with other images.
        var parts: [ContentDigest: Int64]
        var mayGo: Bool
    }

    /// The images to evict so that the rest fits the limit, least recently used first.
    static func excess(of images: [Share], limitBytes: Int64) -> [ContentDigest] {
        var users: [ContentDigest: Int] = [:]
        var total: Int64 = 0
        for image in images {
            for (part, bytes) in image.parts {
                users[part, default: 0] += 1
                if users[part] == 1 { total = total.saturatingAdd(bytes) }
            }
        }
        var going: [ContentDigest] = []
        for image in images.filter(\.mayGo).sorted(by: { ($0.lastUse, $0.manifest) < ($1.lastUse, $1.manifest) }) {
            guard total > limitBytes else { break }
            going.append(image.manifest)
            for (part, bytes) in image.parts {
                users[part, default: 1] -= 1
                if users[part] == 0 { total -= bytes }
            }
        }
        return going
    }
}

extension LocalImages {
    /// Sets a limit on the total size of images. Above it, unused images are removed, least recently used first. Images
    /// that no registry is known to have are kept.
    ///
    /// - Parameter whenRemoved: called with the id of each removed image.
    public func setLimit(
        bytes: Int64, users: @escaping Users, whenRemoved: @escaping @Sendable (ContentDigest) -> Void = { _ in }
    ) async {
        limit = ImageLimit(bytes: bytes, users: users, whenRemoved: whenRemoved)
        await enforceLimit()
    }

    /// Enforces the limit. Errors never fail a pull; the next stored image triggers a retry.
    func enforceLimit() async {
        guard let limit else { return }
        let used = Set(await limit.users().keys)
        guard let shares = try? await shares(used: used, now: Clock.wallTime) else { return }
        for manifest in ImageLimit.excess(of: shares, limitBytes: limit.bytes) {
            guard let image = index.images[manifest], await user(of: image, limit.users) == nil,
                index.images[manifest] != nil
            else { continue }
            forget(image)
            self.limit?.unsaved.append(image.config.digest)
        }
        let removed = self.limit?.unsaved ?? []
        if removed.isEmpty { return }
        self.limit?.unsaved = []
        do {
            try await save()
        } catch {
            self.limit?.unsaved += removed
            return
        }
        removed.forEach(limit.whenRemoved)
        try? await collectGarbage()
    }

    /// The unpacked size of each image, by id.
    public func unpackedBytes() async throws -> [ContentDigest: Int64] {
        try await measureTrees()
        let sizes = index.sorted.map { image in
            (image.config.digest, image.layersToMount.reduce(0) { $0 + (treeBytes[$1] ?? 0) })
        }
        return Dictionary(sizes) { max($0, $1) }
    }

    /// Measures each tree only once.
    private func measureTrees() async throws {
        let trees = Set(index.sorted.flatMap { $0.diffIDs + ($0.trees ?? []) })
        treeBytes = treeBytes.filter { trees.contains($0.key) }
        let unknown = trees.subtracting(treeBytes.keys)
        let found = try await blocking { [layers] in
            // Skip trees that are removed in the meantime.
            unknown.compactMap { tree in (try? layers.bytes(of: tree)).map { (tree, $0) } }
        }
        for (tree, bytes) in found { treeBytes[tree] = bytes }
    }

    private func shares(used: Set<ContentDigest>, now: Timestamp) async throws -> [ImageLimit.Share] {
        try await measureTrees()
        let newest = (now - ImageStoreLimits.evictionGracePeriod).nanoseconds
        return index.sorted.map { image in
            var parts = [image.config.digest: image.config.size]
            for layer in image.layers { parts[layer.digest] = layer.size }
            // An uncompressed blob has the same digest as its tree, so add both sizes.
            for tree in image.diffIDs + (image.trees ?? []) {
                parts[tree] = (image.layers.first { $0.digest == tree }?.size ?? 0) + (treeBytes[tree] ?? 0)
            }
            let lastUse = max(image.storedAtNanoseconds, image.usedAtNanoseconds ?? 0)
            let isAtRegistry = index.isAtRegistry(image.manifest.digest)
            let isUsed = used.contains(image.config.digest) || used.contains(image.manifest.digest)
            return ImageLimit.Share(
                manifest: image.manifest.digest, lastUse: lastUse, parts: parts,
                mayGo: isAtRegistry && !isUsed && lastUse < newest)
        }
    }
}
