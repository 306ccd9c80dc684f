import CArchive
import FoundationEssentials
import Glibc
import Primitives

/// An unpacked archive of `docker save` or in the OCI image layout. Every method blocks.
struct LoadedArchive: Sendable {
    /// One image of the archive.
    enum Image: Sendable {
        /// `manifest.json` of `docker save`: paths inside the archive.
        case docker(config: String, layers: [String], names: [String])
        /// `index.json` of an OCI layout: blobs are at `blobs/sha256/<hex>`.
        case layout(ContentDescriptor, names: [String])

        var names: [String] {
            switch self {
            case .docker(_, _, let names), .layout(_, let names): names
            }
        }
    }

    let folder: String

    private struct DockerEntry: Decodable {
        var config: String
        var repoTags: [String]?
        /// Docker writes null for an empty list.
        var layers: [String]?

        enum CodingKeys: String, CodingKey {
            case config = "Config"
            case repoTags = "RepoTags"
            case layers = "Layers"
        }
    }

    /// Creates `folder` and unpacks the archive into it. No entry can escape it.
    init(_ archive: OpenFile, folder: String) throws {
        self.folder = folder
        try Files.makeFolder(folder)
        try LayerUnpacker.unpack(archive, into: OpenFile(folder, O_RDONLY | O_DIRECTORY), mode: .files)
    }

    init(layout folder: String) { self.folder = folder }

    /// - Parameter reference: a tag or a digest; empty for `latest`, or else the layout's only image.
    func descriptor(_ reference: String) throws -> ContentDescriptor {
        guard let all = try json(LayoutIndex.self, "index.json")?.manifests else {
            throw Failure(.invalidArgument, "the folder has no index.json with images")
        }
        func tag(_ entry: ContentDescriptor) -> String? { entry.annotations?["org.opencontainers.image.ref.name"] }
        let wanted = reference.isEmpty ? "latest" : reference
        if let found = all.first(where: { $0.digest.description == wanted || tag($0) == wanted }) { return found }
        if reference.isEmpty, all.count == 1 { return all[0] }
        let known = all.map { tag($0) ?? $0.digest.description }.joined(separator: ", ")
        throw Failure(.notFound, "it has no image \(wanted): name one of \(known)")
    }

    /// The index of an OCI layout. Docker writes `manifests` as null if none of the images has a name.
    private struct LayoutIndex: Decodable { var manifests: [ContentDescriptor]? }

    /// Includes everything in `manifest.json`, because Docker omits unnamed images from `index.json`. An image that is
    /// in both is loaded from the layout, which preserves its manifest digest.
    func images() throws -> [Image] {
        let entries = try json([DockerEntry].self, "manifest.json")
        let layout = try json(LayoutIndex.self, "index.json")?.manifests ?? []
        guard entries != nil || !layout.isEmpty else {
            throw Failure(
                .invalidArgument,
                "it has neither manifest.json nor index.json: it is no archive of images (for a root folder: image import)"
            )
        }
        let listed = try (entries ?? []).map { (config: try digest(of: $0.config), entry: $0) }
        var known: Set<ContentDigest> = []
        var images: [Image] = []
        for descriptor in layout {
            let configs = try configs(of: descriptor)
            // Some tools write only the tag in a layout, so take the names from `manifest.json` too.
            let names = listed.filter { configs.contains($0.config) }.flatMap { $0.entry.repoTags ?? [] }
            images.append(.layout(descriptor, names: Self.names(descriptor.annotations ?? [:]) + names))
            known.formUnion(configs)
        }
        for (config, entry) in listed where !known.contains(config) {
            images.append(.docker(config: entry.config, layers: entry.layers ?? [], names: entry.repoTags ?? []))
        }
        return images
    }

    private func digest(of path: String) throws -> ContentDigest {
        ContentDigest(hashing: try open(path).readAll(limit: ImageStoreLimits.maximumConfigBytes, path: path))
    }

    /// The configuration digests of the images under a descriptor, as far as the archive contains them.
    private func configs(of top: ContentDescriptor) throws -> [ContentDigest] {
        var configs: [ContentDigest] = []
        var next = try manifest(top).map { [$0] } ?? []
        // In a damaged archive, an index may contain itself.
        var seen: Set = [top.digest]
        while let document = next.popLast() {
            switch document {
            case .image(let manifest, _): configs.append(manifest.config.digest)
            case .list(let list, _):
                for descriptor in list.manifests
                where descriptor.platform?.os != "unknown" && seen.insert(descriptor.digest).inserted {
                    // Other index entries, such as artifacts, need not be readable.
                    if let document = try? manifest(descriptor) { next.append(document) }
                }
            }
        }
        return configs
    }

    /// Nil if the archive does not have it.
    private func manifest(_ descriptor: ContentDescriptor) throws -> ManifestDocument? {
        let path = path(descriptor.digest)
        guard let file = try? open(path) else { return nil }
        let bytes = try file.readAll(limit: ImageStoreLimits.maximumManifestBytes, path: path)
        return try ManifestDocument.decode(bytes, contentType: descriptor.mediaType)
    }

    /// The image name in a layout's annotations. containerd writes the full name; other tools may write only the tag,
    /// which is ignored.
    private static func names(_ annotations: [String: String]) -> [String] {
        if let name = annotations["io.containerd.image.name"] { return [name] }
        guard let name = annotations["org.opencontainers.image.ref.name"],
            name.contains(where: { $0 == "/" || $0 == ":" })
        else { return [] }
        return [name]
    }

    func path(_ digest: ContentDigest) -> String { "blobs/sha256/" + digest.hex }

    private func json<Value: Decodable>(_ type: Value.Type, _ path: String) throws -> Value? {
        guard let file = try? open(path) else { return nil }
        let bytes = try file.readAll(limit: ImageStoreLimits.maximumManifestBytes, path: path)
        do {
            return try JSONDecoder().decode(type, from: Data(bytes))
        } catch {
            throw Failure(.invalidArgument, "\(path) in the archive cannot be read", cause: DecodeProblem(error))
        }
    }

    /// Opens a file of the archive. Older `docker save` writes symlinks for repeated layers; they are followed only
    /// within the archive.
    func open(_ path: String) throws -> OpenFile {
        var path = path
        for _ in 0..<ImageStoreLimits.maximumArchiveLinkHops {
            let components = try TreeWriter.components(of: Array(path.utf8))
            guard let last = components.last else {
                throw Failure(.invalidArgument, "a file name in the archive is empty")
            }
            var tree = TreeWriter(root: try OpenFile(folder, O_RDONLY | O_DIRECTORY))
            let parent = try tree.folder(components.dropLast(), creating: false)
            let name = nullTerminated(last)
            guard let target = TreeWriter.linkTarget(parent, name).map(TreeWriter.name) else {
                let file = try OpenFile(in: parent, name, O_RDONLY)
                guard TreeWriter.status(parent, name).map({ $0.st_mode & S_IFMT == S_IFREG }) ?? false else {
                    throw Failure(.invalidArgument, "\(path) in the archive is no file")
                }
                return file
            }
            path = Self.resolve(target, from: components.dropLast().map { String(decoding: $0, as: UTF8.self) })
            // Some vendors' archives have links that are relative to the root, which Docker follows too.
            if case let fromRoot = Self.resolve(target, from: []), !contains(path), contains(fromRoot) {
                path = fromRoot
            }
        }
        throw Failure(.invalidArgument, "\(path) in the archive: too many symbolic links")
    }

    /// Whether the archive has an entry of any kind at the path.
    private func contains(_ path: String) -> Bool {
        guard let components = try? TreeWriter.components(of: Array(path.utf8)), let last = components.last,
            let root = try? OpenFile(folder, O_RDONLY | O_DIRECTORY)
        else { return false }
        var tree = TreeWriter(root: root)
        guard let parent = try? tree.folder(components.dropLast(), creating: false) else { return false }
        return TreeWriter.status(parent, nullTerminated(last)) != nil
    }

    /// Resolves `..` lexically, never going above the archive's root.
    private static func resolve(_ target: String, from folder: [String]) -> String {
        var result = target.hasPrefix("/") ? [] : folder
        for part in target.split(separator: "/") where part != "." {
            if part == ".." { _ = result.popLast() } else { result.append(String(part)) }
        }
        return result.joined(separator: "/")
    }
}
