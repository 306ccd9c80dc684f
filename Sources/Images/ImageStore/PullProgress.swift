/// The state of a pull as a whole, folded from the events of its layers.
public struct PullProgress: Hashable, Sendable {
    /// A registry's host, or `node NAME`. Nil while the source is being chosen.
    var source: String?
    /// Compressed sizes by digest; empty until the manifest is read.
    var sizes: [ContentDigest: Int64] = [:]
    private var received: [ContentDigest: Int64] = [:]

    mutating func note(_ event: ImageProgress) {
        switch event {
        case .transferring(let layer, let bytes, _): received[layer] = bytes
        case .unpacking(let layer), .complete(let layer), .alreadyExists(let layer): received[layer] = sizes[layer]
        case .resolved, .mounted: break
        }
    }

    /// `pulling web:2 from node n1: 12.3 of 80.0 MB`. Layers that the store already had count as received.
    public func text(for image: ImageReference) -> String {
        let familiar = image.familiar.prefix { $0 != "@" }
        guard let source else { return "looking for \(familiar)" }
        let name = familiar.trimmingPrefix(source + "/")
        // Summed as `Double`, because a manifest may claim any sizes.
        let (done, total) = (received.values.reduce(0) { $0 + Double($1) }, sizes.values.reduce(0) { $0 + Double($1) })
        guard total > 0 else { return "pulling \(name) from \(source)" }
        guard done < total else { return "unpacking \(name)" }
        func megabytes(_ bytes: Double) -> String { "\((bytes / 100_000).rounded(.down) / 10)" }
        return "pulling \(name) from \(source): \(megabytes(done)) of \(megabytes(total)) MB"
    }
}
