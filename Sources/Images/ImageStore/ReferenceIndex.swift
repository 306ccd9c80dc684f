import FoundationEssentials
import Primitives

/// An image that is completely in the store.
struct StoredImage: Codable, Hashable, Sendable {
    /// The platform-specific manifest.
    var manifest: ContentDescriptor
    /// The configuration, whose digest is the image id as Docker defines it.
    var config: ContentDescriptor
    var layers: [ContentDescriptor]
    var diffIDs: [ContentDigest]
    /// When the image was added to the store.
    var storedAtNanoseconds: Int64
    /// The unpacked trees, lowest first; nil if all are the layers' own (``LayerStore/place(_:)``).
    var trees: [ContentDigest]?
    /// When a container or build was last made from the image, or a service first had it.
    var usedAtNanoseconds: Int64?
    /// The image was built here and is in no registry, although it has names by digest.
    var isOnlyHere: Bool?
    /// The total file size of each layer (``LayerSizes``); nil until counted.
    var fileBytes: [Int64]?
    /// The image was pushed to the cluster, under a name without a registry.
    var isPushedToCluster: Bool?
    /// The nested indexes between a name's index and the image. Other nodes fetch them from this node.
    var innerIndexes: [ContentDigest]?
    /// Releases before 0.6.0 do not know this field, and omit it.
    var source: ImageSource?

    var lastUseNanoseconds: Int64 { max(storedAtNanoseconds, usedAtNanoseconds ?? 0) }
    /// Whether it was used since it was last stored.
    var hasServed: Bool { lastUseNanoseconds > storedAtNanoseconds }
    var size: Int64 { layers.reduce(config.size) { $0 + $1.size } }

    /// The layers to mount, topmost first and without duplicates, because overlayfs rejects a repeated directory.
    ///
    /// A repeated layer keeps its topmost position. There it shows or hides everything that the lower occurrence did,
    /// regardless of whiteouts in between.
    var layersToMount: [ContentDigest] {
        var seen: Set<ContentDigest> = []
        return (trees ?? diffIDs).reversed().filter { seen.insert($0).inserted }
    }

    /// Whether the image is for the platform, or with nil, whether this machine can run it. Images stored by earlier
    /// releases have no recorded platform, and are always for this machine.
    func isFor(_ platform: ImagePlatform?) -> Bool {
        guard let platform else { return manifest.platform.map(ImagePlatform.host.canRun) ?? true }
        return platform.runs(manifest.platform ?? .host)
    }
}

/// Maps names to images: the part of the store that is not content-addressed. A value type without I/O.
struct ReferenceIndex: Hashable, Sendable {
    struct Entry: Codable, Hashable, Sendable {
        /// The digest that the registry resolves the name to: an index, or the manifest itself.
        var target: ContentDigest
        var manifest: ContentDigest
    }

    private(set) var images: [ContentDigest: StoredImage] = [:]
    private(set) var references: [ImageReference: Entry] = [:]
    /// The keys of ``references``, by manifest.
    private var names: [ContentDigest: Set<ImageReference>] = [:]
    /// The manifests kept for the cluster's registry.
    private(set) var manifests: [ContentDigest: KeptManifest] = [:]

    mutating func add(_ image: StoredImage) { images[image.manifest.digest] = image }

    /// Records when the image was last used. Callers do not save for this alone: losing the time in a crash is
    /// harmless.
    mutating func noteUse(of manifest: ContentDigest, at time: Timestamp) {
        images[manifest]?.usedAtNanoseconds = time.nanoseconds
    }

    mutating func note(_ source: ImageSource, of manifest: ContentDigest) {
        let known = images[manifest]?.source
        images[manifest]?.source = ImageSource.merged(known, source)
    }

    mutating func noteFileBytes(_ sizes: LayerSizes) {
        for (manifest, image) in images where image.fileBytes == nil {
            images[manifest]?.fileBytes = sizes.all(of: image.diffIDs)
        }
    }

    /// Whether a registry is known to have the image, so that it can be pulled again.
    func isAtRegistry(_ manifest: ContentDigest) -> Bool {
        images[manifest]?.isOnlyHere != true && references(to: manifest).contains { $0.digest != nil }
    }

    /// For each layer, another repository of the registry that has it, judging by earlier pulls and pushes.
    func repositories(at registry: String, besides repository: String) -> [ContentDigest: String] {
        var found: [ContentDigest: String] = [:]
        for name in references.keys.sorted()
        where name.registry == registry && name.repository != repository && name.digest != nil {
            guard let image = image(name), image.isOnlyHere != true else { continue }
            for layer in image.layers where found[layer.digest] == nil { found[layer.digest] = name.repository }
        }
        return found
    }

    /// Whether the image was built or loaded here, and has not been pushed anywhere.
    func isUnpushed(_ manifest: ContentDigest) -> Bool {
        !isAtRegistry(manifest) && images[manifest]?.isPushedToCluster != true
    }

    mutating func noteRegistry(has manifest: ContentDigest) { images[manifest]?.isOnlyHere = nil }

    /// Points a name at an image. Does nothing if the image has been removed in the meantime.
    mutating func set(_ reference: ImageReference, target: ContentDigest, manifest: ContentDigest) {
        set(reference, Entry(target: target, manifest: manifest))
    }

    mutating func set(_ reference: ImageReference, _ entry: Entry) {
        guard images[entry.manifest] != nil else { return }
        remove(reference)
        references[reference.key] = entry
        names[entry.manifest, default: []].insert(reference.key)
    }

    /// Gives an image the name that it was pulled by.
    ///
    /// The digest of an index keeps referring to the image that this machine can run, because tasks look it up by that
    /// digest.
    mutating func name(_ image: StoredImage, _ reference: ImageReference, target: ContentDigest) {
        let manifest = image.manifest.digest
        if reference.digest == nil { set(reference, target: target, manifest: manifest) }
        let pinned = reference.pinned(to: target)
        if image.isFor(nil) || self.image(pinned)?.isFor(nil) != true {
            set(pinned, target: target, manifest: manifest)
        } else {
            set(reference.pinned(to: manifest), target: manifest, manifest: manifest)
        }
    }

    mutating func remove(_ reference: ImageReference) {
        guard let manifest = references.removeValue(forKey: reference.key)?.manifest else { return }
        names[manifest]?.remove(reference.key)
        if names[manifest]?.isEmpty == true { names[manifest] = nil }
    }

    mutating func removeImage(manifest: ContentDigest) {
        images[manifest] = nil
        for name in names.removeValue(forKey: manifest) ?? [] { references[name] = nil }
    }

    func references(to manifest: ContentDigest) -> [ImageReference] {
        names[manifest]?.sorted() ?? []
    }

    func image(_ reference: ImageReference) -> StoredImage? {
        references[reference.key].flatMap { images[$0.manifest] }
    }

    /// Finds an image by manifest digest, configuration digest (the id), or the digest in one of its names. If several
    /// match, the lowest manifest digest wins.
    func image(id: ContentDigest) -> StoredImage? {
        images[id]
            ?? images.values.filter {
                $0.config.digest == id || names[$0.manifest.digest]?.contains { $0.digest == id } == true
            }.min { $0.manifest.digest < $1.manifest.digest }
    }

    /// Finds an image by reference, id or id prefix, in this order.
    func find(_ text: String) throws(Failure) -> StoredImage {
        if let reference = try? ImageReference(parsing: text), let image = image(reference) { return image }
        if let id = ContentDigest(text) ?? ContentDigest(hex: text), let image = image(id: id) { return image }
        let prefix = text.hasPrefix("sha256:") ? String(text.dropFirst(7)) : text
        if prefix.utf8.count >= ImageStoreLimits.minimumIDPrefixDigits {
            let found = sorted.filter { $0.config.digest.hex.hasPrefix(prefix) }
            if Set(found.map(\.config.digest)).count > 1 {
                throw Failure(.invalidArgument, "image id \(text) is ambiguous: give more digits")
            }
            if let image = found.first { return image }
        }
        // Keep this exact wording: Compose matches it to decide to pull or build the image.
        throw Failure(.notFound, "No such image: \(text)")
    }

    var sorted: [StoredImage] { images.values.sorted { $0.manifest.digest < $1.manifest.digest } }

    /// All blobs and layers that an image, a name or a kept manifest needs.
    var needed: (blobs: Set<ContentDigest>, layers: Set<ContentDigest>) {
        var blobs = Set(references.values.map(\.target))
        for (digest, manifest) in manifests {
            blobs.insert(digest)
            blobs.formUnion(manifest.parts)
        }
        var layers: Set<ContentDigest> = []
        for image in images.values {
            blobs.formUnion(image.blobs)
            layers.formUnion(image.diffIDs)
            layers.formUnion(image.trees ?? [])
        }
        return (blobs, layers)
    }
}

extension ReferenceIndex {
    mutating func keep(_ manifest: KeptManifest) {
        let digest = manifest.manifest.digest
        var manifest = manifest
        manifest.repositories.formUnion(manifests[digest]?.repositories ?? [])
        manifests[digest] = manifest
    }

    /// A manifest that is left in no repository is dropped.
    mutating func remove(_ manifest: ContentDigest, from repository: String) {
        manifests[manifest]?.repositories.remove(repository)
        if manifests[manifest]?.repositories.isEmpty == true { manifests[manifest] = nil }
    }

    mutating func removeManifests(_ digests: some Sequence<ContentDigest>) {
        for digest in digests { manifests[digest] = nil }
    }

    /// The kept manifests reachable from `roots`, including the roots.
    func manifests(below roots: Set<ContentDigest>) -> Set<ContentDigest> {
        var found: Set<ContentDigest> = []
        var rest = Array(roots)
        while let digest = rest.popLast() {
            guard let manifest = manifests[digest], found.insert(digest).inserted else { continue }
            rest += manifest.parts
        }
        return found
    }
}

extension ReferenceIndex {
    /// Called after every change. Checks only if invariants are checked.
    func assertSound() {
        invariant(contradiction == nil, "the index of images contradicts itself: \(contradiction ?? "")")
    }

    /// Describes an inconsistency among images and names; nil if there is none.
    var contradiction: String? {
        for (digest, image) in images {
            if image.manifest.digest != digest { return "image \(image.manifest.digest) is found as \(digest)" }
            if let sizes = image.fileBytes, sizes.count != image.diffIDs.count {
                return "image \(digest) has \(image.diffIDs.count) layers, and the sizes of \(sizes.count)"
            }
        }
        for (name, entry) in references {
            if name != name.key { return "the name \(name) would be looked for as \(name.key)" }
            if images[entry.manifest] == nil { return "the name \(name) is that of \(entry.manifest), which is gone" }
            if names[entry.manifest]?.contains(name) != true { return "\(entry.manifest) lacks its name \(name)" }
        }
        for (digest, kept) in manifests where kept.manifest.digest != digest || kept.repositories.isEmpty {
            return "manifest \(kept.manifest.digest), found as \(digest), is in \(kept.repositories.count) repositories"
        }
        return nil
    }
}

extension ReferenceIndex {
    static let version = 1

    private struct Document: Codable {
        struct Name: Codable {
            var name: String
            var target: ContentDigest
            var manifest: ContentDigest
        }

        var version: Int
        var images: [StoredImage]
        var references: [Name]
        /// Earlier releases do not know this field, and omit it.
        var manifests: [KeptManifest]?
    }

    /// The file's content, encoded deterministically.
    func encoded() throws -> [UInt8] {
        let names = references.keys.sorted().compactMap { key in
            references[key].map { Document.Name(name: key.description, target: $0.target, manifest: $0.manifest) }
        }
        let kept = manifests.values.sorted { $0.manifest.digest < $1.manifest.digest }
        return try canonicalJSON(
            Document(
                version: Self.version, images: sorted, references: names, manifests: kept.isEmpty ? nil : kept))
    }

    init(decoding bytes: [UInt8], path: String) throws(Failure) {
        struct Probe: Decodable { var version: Int }
        do {
            let data = Data(bytes)
            let version = try JSONDecoder().decode(Probe.self, from: data).version
            guard version == Self.version else {
                throw Failure(
                    .failedPrecondition,
                    "\(path) has version \(version), this program reads \(Self.version): it was written by another release"
                )
            }
            let document = try JSONDecoder().decode(Document.self, from: data)
            for image in document.images { add(image) }
            for manifest in document.manifests ?? [] { keep(manifest) }
            for name in document.references {
                set(try ImageReference(parsing: name.name), target: name.target, manifest: name.manifest)
            }
        } catch let failure as Failure {
            throw failure
        } catch {
            throw Failure(
                .dataLoss, "\(path) is damaged: move it away, and images are pulled again", cause: DecodeProblem(error))
        }
    }
}
