import Primitives

/// A named volume or a folder of the node that a container can write to, and that others can mount too.
public struct WrittenStore: Hashable, Sendable {
    /// A service label. With `true`, the service's tasks and those of other services never wait for each other's writes.
    public static let sharingLabel = OwnLabel.sharedVolumes.name

    private static let systemFolders = ["/dev/", "/etc/", "/proc/", "/run/", "/sys/", "/var/log/", "/var/run/"]
    private static let privatePlaceholders = [".Service.Name", ".Service.ID", ".Task.Name", ".Task.ID"]

    /// The volume's name, or the folder's path.
    public let source: String
    public let mount: Mount

    /// Whether a volume's name or a bind's path may stand for data that two services write to. Sockets and the system's
    /// folders do not, nor do names whose placeholders differ between services.
    public static func mayHoldData(_ source: String) -> Bool {
        if source.contains("{{"), privatePlaceholders.contains(where: { source.contains($0) }) { return false }
        guard source.hasPrefix("/") else { return !source.isEmpty }
        return source != "/" && !source.hasSuffix(".sock") && !systemFolders.contains { (source + "/").hasPrefix($0) }
    }

    fileprivate init?(_ mount: Mount) {
        switch mount.source {
        case .volume(let name, _, _): source = name
        case .bind(let path, _, _): source = "/" + path.pathNames.joined(separator: "/")
        default: return nil
        }
        guard !mount.readOnly, Self.mayHoldData(source) else { return nil }
        self.mount = mount
    }

    /// Whether both reach the same files on one node.
    public func overlaps(_ other: WrittenStore) -> Bool {
        source == other.source && zip(mount.subpath.pathNames, other.mount.subpath.pathNames).allSatisfy { $0 == $1 }
    }
}

extension TaskSpec {
    public var writtenStores: [WrittenStore] { container.mounts.compactMap { WrittenStore($0) } }

    /// The stores that both specs write to, as each of them mounts it.
    public func stores(sharedWith other: TaskSpec) -> [(own: WrittenStore, other: WrittenStore)] {
        let others = other.writtenStores
        return writtenStores.flatMap { own in others.filter(own.overlaps).map { (own: own, other: $0) } }
    }
}

extension ServiceSpec {
    /// See ``WrittenStore/sharingLabel``.
    public var sharesVolumes: Bool { labels[WrittenStore.sharingLabel] == "true" }
}
