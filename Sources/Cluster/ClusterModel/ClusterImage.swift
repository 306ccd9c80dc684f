public import Primitives

/// An image that was pushed to the cluster itself. Its name, which has no registry, resolves to it on all nodes.
public struct ClusterImage: Hashable, Sendable {
    /// `web`, `team/web`.
    public var repository: String
    public var tag: String
    /// `sha256:…` of its manifest.
    public var digest: String
    public var platform: Platform

    public init(repository: String, tag: String, digest: String, platform: Platform) {
        self.repository = repository
        self.tag = tag
        self.digest = digest
        self.platform = platform
    }

    /// Whether this is a signature or similar artifact, or a list of them. Registry clients tag these with the digest
    /// of their subject, `sha256-…`.
    public var isReferrerTag: Bool {
        let digits = tag.utf8.dropFirst("sha256-".utf8.count).prefix(64)
        return tag.hasPrefix("sha256-") && digits.count == 64
            && digits.allSatisfy { (48...57).contains($0) || (97...102).contains($0) }
    }
}

extension ClusterImage: StructMessage {
    public static let blank = ClusterImage(repository: "", tag: "", digest: "", platform: Platform())

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "repository", &repository)
        try coder.field(2, "tag", &tag)
        try coder.field(3, "digest", &digest)
        try coder.field(4, "platform", &platform)
    }
}

/// An image name without a registry host, which refers to Docker Hub or to the cluster itself.
public struct HostlessImageName: Hashable, Sendable {
    /// `web`, `team/web`; Docker's `library/` is left out.
    public var repository: String
    /// Defaults to `latest`.
    public var tag: String
    /// `sha256:…`; takes precedence over the tag.
    public var digest: String?

    /// Nil if the name starts with a registry host, including Docker Hub's.
    public init?(_ text: String) {
        guard RegistryLogin.registry(ofImage: text) == RegistryLogin.hub else { return nil }
        var rest = text[...]
        if let slash = rest.firstIndex(of: "/"), rest[..<slash].contains(".") { return nil }
        if let at = rest.firstIndex(of: "@") {
            digest = String(rest[rest.index(after: at)...])
            rest = rest[..<at]
        }
        tag = "latest"
        if let colon = rest.lastIndex(of: ":") {
            tag = String(rest[rest.index(after: colon)...])
            rest = rest[..<colon]
        }
        let isShort = rest.hasPrefix("library/") && !rest.dropFirst("library/".count).contains("/")
        repository = String(isShort ? rest.dropFirst("library/".count) : rest)
        if repository.isEmpty || tag.isEmpty { return nil }
    }
}

extension Cluster {
    /// Resolves a name without a digest to an image that was pushed to the cluster.
    public func image(named text: String) -> ClusterImage? {
        guard let name = HostlessImageName(text), name.digest == nil else { return nil }
        return images.first { $0.repository == name.repository && $0.tag == name.tag }
    }

    /// Whether any image of the repository was pushed to the cluster.
    public func hasImages(of repository: String) -> Bool { images.contains { $0.repository == repository } }

    /// Adds the image, replacing one with the same name.
    ///
    /// - Parameters:
    ///   - limit: above this count the oldest names are evicted, except for the newest name of each repository in use.
    ///   - isUsed: tells whether a repository is in use.
    /// - Returns: false if there is no room.
    public mutating func keep(_ image: ClusterImage, limit: Int, isUsed: (String) -> Bool) -> Bool {
        images.removeAll { $0.repository == image.repository && $0.tag == image.tag }
        images.append(image)
        while images.count > limit {
            let last = Dictionary(images.indices.map { (images[$0].repository, $0) }) { $1 }
            let spare = images.indices.dropLast().first { index in
                let repository = images[index].repository
                return last[repository] != index || !isUsed(repository)
            }
            guard let spare else { return false }
            images.remove(at: spare)
        }
        return true
    }
}

extension ContainerSpec {
    /// The names of the container's image, and of those that its steps run or that it mounts.
    public var imageNames: [String] {
        [image] + startSteps.map(\.image).filter { !$0.isEmpty }
            + mounts.compactMap { mount in
                if case .image(let name) = mount.source { name } else { nil }
            }
    }
}
