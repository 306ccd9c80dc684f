import ClusterModel
import Primitives

extension DataFolders {
    /// Keeps a plan from shipping live data, whose read-only copy would replace it: a folder that the cluster has
    /// created, or a path that a task has used and the files still bind for writing. Binds inside or around such a
    /// path stay too, because they show the same files.
    ///
    /// - Parameters:
    ///   - used: the paths of nodes that the stack's tasks have bound for writing.
    ///   - textFiles: the sources that count as configuration, which is usually mounted without `:ro`.
    /// - Returns: hints.
    public func keepLiveBinds(in plan: inout StackPlan, used: Set<String>, textFiles: Set<String>) -> [ComposeWarning] {
        var live = created
        var hints: [ComposeWarning] = []
        var candidates: [(service: Int, mount: Int, bind: RelativeBind, path: String)] = []
        for (index, service) in plan.services.enumerated() {
            for (place, mount) in service.spec.task.container.mounts.enumerated() {
                guard var path = mount.boundPath else { continue }
                let before = ((running[service.spec.name] ?? []) + (recorded?[service.spec.name] ?? []))
                    .first { $0.target.pathNames == mount.target.pathNames }
                var isUsed = used.contains(path.plainPath)
                if let bind = service.relativeBinds.first(where: { $0.target == mount.target && plan.ships($0) }) {
                    // Shipped files and volumes stay what they are.
                    if let before, before.boundPath == nil { continue }
                    if let former = before?.boundPath, [.file, .folder].contains(sources[bind.path]) {
                        isUsed = isUsed || used.contains(former)
                        // A laptop has the project at another path than the node.
                        if isRemote { path = former }
                    }
                    candidates.append((index, place, bind, path))
                }
                if isUsed, !mount.readOnly, !textFiles.contains(mount.boundPath ?? "") { live.insert(path) }
            }
        }
        for (index, place, bind, path) in candidates {
            let mount = plan.services[index].spec.task.container.mounts[place]
            // A bind of the whole project or more, such as `/:/host`, does not make all its files data.
            let names = path.pathNames
            let projectDepth = names.count - bind.writtenPath.split(separator: "/").count { $0 != "." && $0 != ".." }
            let leastDepth = mount.readOnly ? projectDepth + 1 : projectDepth
            let data = live.sorted().first { other in
                let others = other.pathNames
                return others.starts(with: names) || others.count >= leastDepth && names.starts(with: others)
            }
            var text = "\(bind.writtenPath) is shipped, and so becomes read-only: add :rw if the service writes to it"
            if let data, case .bind(_, let propagation, let creates) = mount.source {
                plan.services[index].relativeBinds.removeAll { $0 == bind }
                plan.services[index].spec.task.container.mounts[place].source = .bind(
                    path: path, propagation: propagation, createsSource: creates)
                text =
                    "\(bind.writtenPath) is not shipped, because the stack keeps data in \(data)"
                    + (created.contains(data) ? "" : ". If its services only read there, add :ro to their binds")
            } else if mount.readOnly || !used.contains(path.plainPath) {
                continue
            }
            hints.append(ComposeWarning(text, at: bind.place, cause: .hint))
        }
        return hints
    }
}
