import ClusterModel
import EngineCore
import EnginePorts

/// A parsed path below `/v2/` (OCI distribution spec, "Endpoints").
package enum RegistryCall: Hashable, Sendable {
    case version, catalog
    case tags(RepositoryName)
    /// Artifacts that refer to a manifest, such as signatures and SBOMs.
    case referrers(RepositoryName, BlobDigest)
    case manifest(RepositoryName, ManifestName)
    case blob(RepositoryName, BlobDigest)
    case uploads(RepositoryName)
    case upload(RepositoryName, id: String)

    /// Parses from the end, because repository names can contain slashes and any of the endpoint keywords.
    ///
    /// - Parameter path: decoded segments, `v2` first.
    package init(path: [String]) throws(RegistryErrorResponse) {
        let parts = path.dropFirst()
        func name(_ count: Int) throws(RegistryErrorResponse) -> RepositoryName {
            try RepositoryName(parts.dropLast(count).joined(separator: "/"))
        }
        let words = Array(parts.suffix(3))
        switch (parts.count, words.last, words.dropLast().last) {
        case (0, _, _): self = .version
        case (1, "_catalog", _): self = .catalog
        case (3..., "uploads", "blobs"): self = .uploads(try name(2))
        case (3..., "list", "tags"): self = .tags(try name(2))
        case (3..., let last?, "manifests"): self = .manifest(try name(2), try ManifestName(last))
        case (3..., let last?, "blobs"): self = .blob(try name(2), try BlobDigest(last))
        case (3..., let last?, "referrers"): self = .referrers(try name(2), try BlobDigest(last))
        case (4..., let last?, "uploads") where words[0] == "blobs": self = .upload(try name(3), id: last)
        default: throw RegistryErrorResponse(.nameUnknown, "page not found")
        }
    }

    /// The inverse of ``init(path:)``.
    package var path: String {
        switch self {
        case .version: "/v2/"
        case .catalog: "/v2/_catalog"
        case .tags(let name): "/v2/\(name)/tags/list"
        case .referrers(let name, let digest): "/v2/\(name)/referrers/\(digest)"
        case .manifest(let name, let reference): "/v2/\(name)/manifests/\(reference)"
        case .blob(let name, let digest): "/v2/\(name)/blobs/\(digest)"
        case .uploads(let name): "/v2/\(name)/blobs/uploads/"
        case .upload(let name, let id): "/v2/\(name)/blobs/uploads/\(id)"
        }
    }
}

/// The repository of a cluster image: `web`, `team/web`.
package struct RepositoryName: Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ text: String) throws(RegistryErrorResponse) {
        func refusal(_ why: String) -> RegistryErrorResponse {
            RegistryErrorResponse(.nameInvalid, "\"\(text)\": \(why)")
        }
        guard text.utf8.count <= EngineLimits.repositoryNameCharacters else {
            throw refusal("a name has at most \(EngineLimits.repositoryNameCharacters) characters")
        }
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.allSatisfy(Self.isPart) else {
            throw refusal("a name has lower-case letters and digits, separated by '/', '.', '_', '__' or '-'")
        }
        guard let name = HostlessImageName(text + ":latest") else {
            throw refusal("nodes would take \(parts[0]) for another registry: begin with a part that has no dot")
        }
        guard !BlobDigest.isHex(text.utf8) else {
            throw refusal("64 hexadecimal digits are an image's id")
        }
        description = name.repository
    }

    /// Whether `part` is a valid path component: runs of lower-case letters and digits with separators between them.
    private static func isPart(_ part: Substring) -> Bool {
        func isWord(_ byte: UInt8) -> Bool { (48...57).contains(byte) || (97...122).contains(byte) }
        guard let first = part.utf8.first, let last = part.utf8.last, isWord(first), isWord(last) else { return false }
        return part.utf8.split(whereSeparator: isWord).allSatisfy { gap in
            [".", "_", "__"].contains { gap.elementsEqual($0.utf8) } || gap.allSatisfy { $0 == UInt8(ascii: "-") }
        }
    }
}

/// `sha256:` and 64 hexadecimal digits.
package struct BlobDigest: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ text: String) throws(RegistryErrorResponse) {
        guard text.hasPrefix("sha256:"), Self.isHex(text.utf8.dropFirst("sha256:".utf8.count)) else {
            throw RegistryErrorResponse(
                .digestInvalid, "\"\(text)\" is no digest that is known here: sha256: and 64 hexadecimal digits")
        }
        description = text
    }

    /// Whether these are the 64 lower-case hexadecimal digits of a SHA-256 digest.
    static func isHex(_ bytes: some Collection<UInt8>) -> Bool {
        bytes.count == 64 && bytes.allSatisfy { (48...57).contains($0) || (97...102).contains($0) }
    }

    package static func < (a: Self, b: Self) -> Bool { a.description < b.description }

    /// The tag under which the distribution spec has clients store a manifest's referrers if the registry does not.
    /// This registry keeps its own list under the same tag, so that all managers have it.
    var referrersTag: String { description.replacing(":", with: "-") }
}

package enum ManifestName: Hashable, Sendable, CustomStringConvertible {
    case tag(String)
    case digest(BlobDigest)

    init(_ text: String) throws(RegistryErrorResponse) {
        self = text.contains(":") ? .digest(try BlobDigest(text)) : .tag(text)
    }

    /// Validates a tag for a push. Lookups need no check: an invalid tag is simply not found.
    static func check(tag: String) throws(RegistryErrorResponse) {
        guard tag.wholeMatch(of: /[A-Za-z0-9_][A-Za-z0-9._\-]{0,127}/) != nil else {
            throw RegistryErrorResponse(
                .tagInvalid,
                "\"\(tag)\": a tag is 1 to 128 letters, digits, '_', '.' and '-', not starting with . or -")
        }
    }

    package var description: String {
        switch self {
        case .tag(let tag): tag
        case .digest(let digest): digest.description
        }
    }
}
