import ClusterModel
import Primitives

/// A relative folder's volume that a service gives up, because the files bind another path in its place.
public struct ReplacedFolder: Hashable, Sendable {
    /// The service's name.
    public var service: String
    /// The mount point that the former volume has had.
    public var target: String
    public var former: FolderHome
    /// The new ``RelativeBind/writtenPath``.
    public var path: String
    /// Nil if the new path is shipped.
    public var home: FolderHome?
    /// Whether the stack goes on mounting the former files.
    public var staysMounted: Bool

    /// The harm, as a clause.
    public var summary: String {
        let place = former.subpath.isEmpty ? "" : "\(former.subpath) of "
        let successor = home == nil ? "the files of \(path)" : "an empty \(path)"
        return "service \(service) would get \(successor) in place of its data at \(target), which is in \(place)"
            + "volume \(former.volume)"
    }

    /// The way to keep the data, which works in any compose file of the stack.
    public func remedy(inStack stack: String) -> String {
        let key = former.volume.trimmingPrefix(stack + "_")
        let mount =
            former.subpath.isEmpty
            ? "\(key):\(target)"
            : "{type: volume, source: \(key), target: \(target), volume: {subpath: \(former.subpath)}}"
        return "To keep the volume, write the former path again, or mount `\(mount)` and add `\(key):` to the file's "
            + "top-level volumes"
    }
}

extension DataFolders {
    /// The volumes that give way to another relative path.
    ///
    /// - Parameters:
    ///   - plan: a plan whose volumes are chosen.
    ///   - prunes: whether the running services that the plan lacks are removed.
    public func replacedFolders(in plan: StackPlan, prunes: Bool) -> [ReplacedFolder] {
        let leftOver = running.filter { other in !prunes && !plan.services.contains { $0.spec.name == other.key } }
        let mounted = (plan.services.flatMap(\.spec.task.container.mounts) + leftOver.values.joined())
            .compactMap(\.folderHome)
        return plan.services.flatMap { service -> [ReplacedFolder] in
            let name = service.spec.name
            let before = running[name] ?? recorded?[name] ?? []
            let added = addedFolders(of: service, to: before, plan)
            return before.compactMap { old -> ReplacedFolder? in
                guard let former = old.folderHome else { return nil }
                let own = added.first { $0.mount.target.pathNames == old.target.pathNames }
                // A new version of an image may want its data one folder further up or down.
                let near = added.first { other in
                    other.mount.folderHome != nil
                        && (other.mount.target.isInside(old.target) || old.target.isInside(other.mount.target))
                }
                guard let new = own ?? near else { return nil }
                // Records have no subpath.
                let isMounted = mounted.contains {
                    running[name] == nil ? $0.volume == former.volume : $0.contains(former)
                }
                // Without pairs, the other mount may be a new folder that only has the volume's name.
                let isCertain = pairs != nil || own == nil
                return ReplacedFolder(
                    service: name, target: old.target, former: former, path: new.path, home: new.mount.folderHome,
                    staysMounted: isMounted && isCertain)
            }
        }
    }

    /// The relative binds of a service that are shipped, or have a home that it has not had at their target.
    private func addedFolders(of service: ServicePlan, to before: [Mount], _ plan: StackPlan)
        -> [(mount: Mount, path: String)]
    {
        let isRunning = running[service.spec.name] != nil
        return service.spec.task.container.mounts.compactMap { mount in
            if let bind = service.relativeBinds.first(where: { $0.target == mount.target }) {
                return plan.ships(bind) ? (mount, bind.writtenPath) : nil
            }
            guard let path = service.folderPaths[mount.target] else { return nil }
            let isKept = before.contains { old in
                old.target.pathNames == mount.target.pathNames && old.folderName == mount.folderName
                    && (!isRunning || old.subpath == mount.subpath)
            }
            return isKept ? nil : (mount, path)
        }
    }

    /// Whether a service would lose sight of written data, and get no other data instead.
    ///
    /// - Parameters:
    ///   - unwritten: the volumes that are known to be empty.
    ///   - mayBeEmpty: the volumes that are not known to have data.
    public func losesData(_ folder: ReplacedFolder, unwritten: Set<String>, mayBeEmpty: Set<String>) -> Bool {
        guard !folder.staysMounted, volumes.subtracting(unwritten).contains(folder.former.volume) else { return false }
        guard let home = folder.home, volumes.subtracting(mayBeEmpty).contains(home.volume) else { return true }
        // Only whole volumes are measured.
        return !home.subpath.isEmpty && !running.values.joined().contains { $0.folderHome == home }
    }
}
