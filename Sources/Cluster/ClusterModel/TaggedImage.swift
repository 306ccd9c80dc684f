/// A normalized image reference: `docker.io/library/web` becomes `web:latest`.
public struct TaggedImage: Sendable {
    public var name: String
    /// `sha256:…`
    public var digest: Substring?

    public init(_ text: String) {
        let parts = text.split(separator: "@", maxSplits: 1)
        var name = parts.first ?? ""
        for prefix in ["index.docker.io/", "docker.io/", "library/"] where name.hasPrefix(prefix) {
            name = name.dropFirst(prefix.utf8.count)
        }
        let hasTag = name.split(separator: "/").last?.contains(":") == true
        self.name = hasTag ? String(name) : name + ":latest"
        digest = parts.count > 1 ? parts[1] : nil
    }

    /// Whether this image matches the reference in a file, whichever digest its tag resolved to.
    public func isMeant(by written: TaggedImage) -> Bool {
        name == written.name && (written.digest == nil || digest == written.digest)
    }
}
