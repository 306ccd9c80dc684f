/// The manifests that registries have sent last. A manager resolves tags of images that it never pulls.
struct RecentManifests: Sendable {
    /// Oldest first.
    private var entries: [(repository: String, digest: ContentDigest, bytes: [UInt8])] = []

    /// - Parameter repository: with its registry.
    func manifests(of repository: String) -> [ContentDigest: [UInt8]] {
        var found: [ContentDigest: [UInt8]] = [:]
        for entry in entries where entry.repository == repository { found[entry.digest] = entry.bytes }
        return found
    }

    mutating func keep(_ bytes: [UInt8], _ digest: ContentDigest, of repository: String) {
        guard bytes.count <= ImageStoreLimits.recentManifestBytes else { return }
        entries.removeAll { $0.digest == digest && $0.repository == repository }
        entries.append((repository, digest, bytes))
        var total = entries.reduce(0) { $0 + $1.bytes.count }
        while total > ImageStoreLimits.recentManifestBytes || entries.count > ImageStoreLimits.recentManifests {
            total -= entries.removeFirst().bytes.count
        }
    }
}
