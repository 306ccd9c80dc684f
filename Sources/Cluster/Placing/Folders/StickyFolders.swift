public import ClusterModel
public import ClusterState
import Primitives

/// How a task leaves the node that `x-sticky` or its volumes tie it to, if it also has binds.
extension ClusterTables {
    /// Whether the task is sticky and has binds, but no volume that could move.
    public func sticksOnlyToFolders(_ task: ClusterTask, on home: Node) -> Bool {
        guard let spec = services[task.serviceID]?.spec, spec.isSticky else { return false }
        return !PathNeed.all(of: task.spec.container, in: spec).isEmpty && hasNoVolumes(task, on: home)
    }

    private func hasNoVolumes(_ task: ClusterTask, on home: Node) -> Bool {
        home.description?.volumes != nil && volumeNames(of: task, on: home).isEmpty
            && services[task.serviceID]?.volumeBindings.contains { $0.slot == task.slot } == false
    }

    /// Whether ``FolderRule`` places a sticky task instead of its home: after `volume release`, or in a drain.
    func mayLeaveFolders(_ task: ClusterTask, on home: Node) -> Bool {
        guard sticksOnlyToFolders(task, on: home) else { return false }
        if home.spec.availability == .drain, home.status.state == .ready, followsCopies(task) { return true }
        let start = lastContainer(in: TaskSlot(of: task))?.meta.createdAt ?? .zero
        let releases = storedVolumes {
            $0.service == task.serviceName && $0.binding.node == home.id && $0.folder?.isReleased == true
        }
        return releases.contains { [0, task.slot].contains($0.binding.slot) && $0.meta.updatedAt >= start }
    }

    /// Whether each path that the task may write to is compared with its copy. Replicas are not, because each may
    /// have data of its own at the same path.
    func followsCopies(_ task: ClusterTask) -> Bool {
        guard let spec = services[task.serviceID]?.spec else { return false }
        let readOnly = task.spec.container.mounts.filter(\.readOnly).map(\.target.plainPath)
        return PathNeed.all(of: task.spec.container, in: spec).allSatisfy {
            readOnly.contains($0.target) || $0.isProtected && spec.mode == .replicated(1)
        }
    }

    /// Whether all replicas write to folders of the task's node. A drain stops them together, because one that ran on
    /// would outdate the copy with which the others go on.
    func sharesStickyFolders(_ task: ClusterTask) -> Bool {
        guard let service = services[task.serviceID], service.spec.memberGroup == nil,
            let home = task.nodeID.flatMap({ nodes[$0] }), sticksOnlyToFolders(task, on: home)
        else { return false }
        return !followsCopies(task) && Set(service.homes.values) == [home.id]
    }

    /// Whether a replica waits for a folder that the others still use, so that a drain stops them together too.
    func awaitsCommonFolders(_ service: Service) -> Bool {
        tasks(of: service.id).contains { $0.isSchedulable && $0.status.cause == .folderUnavailable }
            && commonPlace(of: service).isOfFolders
    }

    /// The commands that take a task from its home to another node.
    public func wayOn(for task: ClusterTask, from home: Node) -> String {
        guard let spec = services[task.serviceID]?.spec else { return "" }
        let release = Remedy.releaseFolder(spec.name, home.hostname)
        let needs = PathNeed.all(of: task.spec.container, in: spec)
        func path(_ need: PathNeed) -> String { need.path(for: task, on: home.id, self) }
        func copy(_ paths: [String]) -> String {
            "copy \(paths.pathList) to another node with `rsync -a --delete`"
        }
        let records = needs.isEmpty ? [] : storedVolumes { $0.binding.node == home.id && $0.folder != nil }
        func note(besides named: [PathNeed]) -> String {
            let released = records.filter { $0.service == spec.name && $0.folder?.isReleased == true }.map(\.name)
            let required = needs.filter { need in
                need.isCopyable && (need.creation == .never || need.creation == .once && !released.contains(path(need)))
            }
            let rest = required.map(path).filter { !named.map(path).contains($0) }
            return rest.isEmpty ? "" : "; the new node must \(named.isEmpty ? "" : "also ")have \(rest.pathList)"
        }
        if spec.isSticky, hasNoVolumes(task, on: home) {
            if needs.isEmpty { return "with the label \(SlotHomes.label)=false it starts elsewhere" }
            let copied = needs.contains(where: \.isWritten) ? needs.filter(\.isWritten) : needs.filter(\.isCopyable)
            guard home.status.state == .ready, !copied.isEmpty else {
                return "\(release) starts it on the files of another node"
            }
            return "\(copy(copied.map(path))), and then \(release) starts it there" + note(besides: copied)
        }
        let held = needs.filter { need in
            records.contains { record in
                guard let folder = record.folder, record.name == path(need), spec.staysWithFolders else { return false }
                return folder.isHeld || folder.mayHoldTask && need.isHeldByWrites
            }
        }
        let move = moveCommand(for: task, from: home)
        if held.isEmpty { return "\(move) takes them to another node" + note(besides: []) }
        return "\(copy(held.map(path))), or give up these files with \(release), and then \(move) takes "
            + "the volumes there" + note(besides: held)
    }

    /// The command that moves the task's volumes. It names one, and the others go along.
    func moveCommand(for task: ClusterTask, from home: Node) -> String {
        let names = volumeNames(of: task, on: home)
        let name = names.first { home.volumes.named($0) != nil } ?? names.first ?? "VOLUME"
        return Remedy.moveVolume(holders(ofVolume: name).count > 1 ? "\(home.hostname)/\(name)" : name, "NODE")
    }
}
