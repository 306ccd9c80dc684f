public import ClusterModel
import Primitives

/// The place of a relative folder in a volume of its stack.
public struct FolderHome: Hashable, Sendable {
    public var volume: String
    /// Empty for the whole volume.
    public var subpath: String

    public init(volume: String, subpath: String = "") {
        self.volume = volume
        self.subpath = subpath
    }

    /// The home of a folder inside this one.
    func appending(_ names: some Sequence<Substring>) -> FolderHome {
        FolderHome(volume: volume, subpath: (subpath.pathNames + names).joined(separator: "/"))
    }

    /// Whether a mount of this home shows all files of the other one.
    func contains(_ other: FolderHome) -> Bool { volume == other.volume && other.subpath.isInside(subpath) }
}

/// A relative folder and the home that a deployment has given to it. Later deployments keep the pair, also if the home
/// is not named after the path: version 0.9.0 let a renamed folder keep its volume.
public struct FolderPair: Hashable, Sendable {
    /// See ``RelativeBind/writtenPath``.
    public var path: String
    public var home: FolderHome

    public init(path: String, home: FolderHome) {
        self.path = path
        self.home = home
    }

    /// Nil unless the other path is inside this folder.
    func home(ofInner other: String) -> FolderHome? {
        let own = path.split(separator: "/")
        let names = other.split(separator: "/")
        let rest = names.dropFirst(own.count)
        return names.starts(with: own) && !rest.isEmpty && !rest.contains("..") ? home.appending(rest) : nil
    }
}

extension StackPlan {
    /// The pairs of the relative binds that have become volumes, each once.
    public var folderPairs: [FolderPair] {
        var seen: Set<FolderPair> = []
        return services.flatMap { service in
            service.spec.task.container.mounts.compactMap { mount -> FolderPair? in
                guard let path = service.folderPaths[mount.target], let home = mount.folderHome else { return nil }
                return FolderPair(path: path, home: home)
            }
        }.filter { seen.insert($0).inserted }
    }
}

extension Mount {
    /// Nil unless its volume stands for a relative folder.
    public var folderHome: FolderHome? {
        guard let name = folderName, name.contains(VolumeName.folderInfix) else { return nil }
        return FolderHome(volume: name, subpath: subpath)
    }
}

extension String {
    /// Whether the path is the folder's, or below it.
    func isInside(_ folder: String) -> Bool { pathNames.starts(with: folder.pathNames) }

    /// An absolute path as a compose file in the folder would write it, such as `./data` or `../data`.
    func written(from folder: String) -> String {
        let own = pathNames
        let base = folder.pathNames
        let common = zip(own, base).prefix { $0 == $1 }.count
        let start = common == base.count ? ["."] : [Substring](repeating: "..", count: base.count - common)
        return (start + own.dropFirst(common)).joined(separator: "/")
    }
}
