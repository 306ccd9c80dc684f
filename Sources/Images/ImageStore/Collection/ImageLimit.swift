import Primitives

/// The choice of images to evict for a limit on their disk space. Pure.
enum ImageLimit {
    /// The disk usage of one image.
    struct Share: Hashable, Sendable {
        var manifest: ContentDigest
        /// Nanoseconds since 1970.
        var lastUse: Int64
        /// Sizes of its blobs and unpacked trees, which may be shared with other images.
        var parts: [ContentDigest: Int64]
        var mayGo: Bool
    }

    /// The size of all images, in which a shared part counts once.
    static func total(of images: [Share]) -> Int64 {
        var parts: [ContentDigest: Int64] = [:]
        for image in images { parts.merge(image.parts) { first, _ in first } }
        return parts.values.reduce(0) { $0.saturatingAdd($1) }
    }

    /// The images to evict so that the rest fits the limit, least recently used first.
    static func excess(of images: [Share], limitBytes: Int64) -> [ContentDigest] {
        var users: [ContentDigest: Int] = [:]
        var total = total(of: images)
        for part in images.flatMap(\.parts.keys) { users[part, default: 0] += 1 }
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
    /// The disk space of all images, packed and unpacked.
    public func totalBytes() async throws -> Int64 {
        try await measureTrees()
        return ImageLimit.total(of: shares(mayGo: []))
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
    func measureTrees() async throws {
        let trees = Set(index.sorted.flatMap { $0.diffIDs + ($0.trees ?? []) })
        treeBytes = treeBytes.filter { trees.contains($0.key) }
        let unknown = trees.subtracting(treeBytes.keys)
        let found = try await blocking { [layers] in
            // Skip trees that are removed in the meantime.
            unknown.compactMap { tree in (try? layers.bytes(of: tree)).map { (tree, $0) } }
        }
        for (tree, bytes) in found { treeBytes[tree] = bytes }
    }

    /// Call ``measureTrees()`` first.
    func shares(mayGo: Set<ContentDigest>) -> [ImageLimit.Share] {
        index.sorted.map { image in
            var parts = [image.config.digest: image.config.size]
            for layer in image.layers { parts[layer.digest] = layer.size }
            // An uncompressed blob has the same digest as its tree, so add both sizes.
            for tree in image.diffIDs + (image.trees ?? []) {
                parts[tree] = (image.layers.first { $0.digest == tree }?.size ?? 0) + (treeBytes[tree] ?? 0)
            }
            return ImageLimit.Share(
                manifest: image.manifest.digest, lastUse: image.lastUseNanoseconds, parts: parts,
                mayGo: mayGo.contains(image.manifest.digest))
        }
    }
}
