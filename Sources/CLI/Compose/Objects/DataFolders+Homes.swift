import ClusterModel
import Primitives

/// Finds the volume that a relative folder has had.
extension DataFolders {
    /// Whether ``pairs`` can change the choice. They cannot if each folder runs on the volume of its own name.
    public func needsPairs(for plan: StackPlan) -> Bool {
        guard volumes.contains(where: { $0.hasPrefix(plan.name + VolumeName.folderInfix) }) || runsOnFolderVolumes
        else { return false }
        return Self.uses(in: plan).contains { use in
            guard sources[use.bind.path] != .file, !hasOtherMount(use, plan) else { return false }
            return running[use.service.spec.name] == nil || formerHomes(of: use, plan) != [use.namedHome]
        }
    }

    private var runsOnFolderVolumes: Bool { running.values.joined().contains { $0.folderHome != nil } }

    /// The pairs whose volume has not been removed since.
    var livePairs: [FolderPair] {
        let mounted = Set(running.values.joined().compactMap(\.folderName))
        return (pairs ?? []).filter { volumes.contains($0.home.volume) || mounted.contains($0.home.volume) }
    }

    /// The home that the running service has for each of the plan's relative folders. These are the pairs if the plan
    /// is that of the last deployment.
    public func runningPairs(of plan: StackPlan) -> [FolderPair] {
        plan.services.flatMap { service in
            let paths = service.relativeBinds.map { (key: $0.target, value: $0.writtenPath) } + service.folderPaths
            return paths.sorted { $0.key < $1.key }.compactMap { target, path in
                former(service, target, in: plan).first?.folderHome.map { FolderPair(path: path, home: $0) }
            }
        }
    }

    private func formerHomes(of use: Use, _ plan: StackPlan) -> [FolderHome] {
        former(use.service, use.bind.target, in: plan).compactMap(\.folderHome)
    }

    /// - Parameter outer: the folder's place in the volume of a folder around it.
    func keptHome(of use: Use, inside outer: FolderHome?, _ plan: StackPlan) -> FolderHome? {
        if hasOtherMount(use, plan) { return nil }
        let homes = formerHomes(of: use, plan)
        let isRunning = running[use.service.spec.name] != nil
        func wasMounted(_ home: FolderHome) -> Bool {
            // Records have no subpath.
            homes.contains { isRunning ? $0 == home : $0.volume == home.volume }
        }
        let paired = livePairs.filter { $0.path == use.bind.writtenPath }.map(\.home)
        if let home = paired.first(where: wasMounted) ?? paired.first { return home }
        if let outer, wasMounted(outer) { return outer }
        let others = Self.uses(in: plan).filter { $0.bind.path != use.bind.path }
        let isPaired = (livePairs + plan.folderPairs).contains { pair in
            pair.home == use.namedHome && pair.path != use.bind.writtenPath
                && (plan.folderPairs.contains(pair) || others.contains { $0.bind.writtenPath == pair.path })
        }
        if wasMounted(use.namedHome), !isPaired { return use.namedHome }
        // Without a stored pair, the path counts as the last deployed one, unless another folder may own the home.
        guard pairs == nil, let home = homes.first else { return nil }
        let isContested = others.contains { other in
            let around = FolderPair(path: other.bind.writtenPath, home: other.namedHome)
            return other.namedHome == home || formerHomes(of: other, plan).contains(home)
                || others.contains { around.home(ofInner: $0.bind.writtenPath) == home }
        }
        return isContested ? nil : home
    }
}
