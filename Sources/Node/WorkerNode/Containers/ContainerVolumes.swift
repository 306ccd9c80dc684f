public import ClusterModel
import ImageStore
public import Primitives
public import VolumeStore

/// Maps the mounts in task specs to volumes. A plain container is a task without a service.
extension NodeVolumes {
    /// The local name of a mount's volume; nil if the mount is not a volume.
    public func name(of mount: ClusterModel.Mount, task: TaskID) -> String? {
        guard case .volume(let name, _, _) = mount.source else { return nil }
        if !name.isEmpty { return name }
        return self.name(at: mount.target, in: ContainerTasks.containerID(of: task))
            ?? NodeVolumes.anonymousName(mount.target, task)
    }

    /// The name of the anonymous volume at a target. It is deterministic, so a recreated container gets the same
    /// volume.
    public static func anonymousName(_ target: String, _ task: TaskID) -> String {
        anonymousPrefix(task) + ContentDigest(hashing: Array(target.utf8)).short
    }

    /// The propagation of a bind. The default becomes `rslave` for paths that contain this node's volumes or are inside
    /// one, because a private copy of a volume's mount would outlive the volume's last user.
    public func propagation(_ wanted: BindPropagation, ofBind path: String) -> BindPropagation {
        wanted == .rprivate && mayHaveMounts(below: path) ? .rslave : wanted
    }

    /// Advice for a bind whose source is missing; nil unless the path is in Docker's data directory.
    public func advice(onMissingBind path: String) -> String? {
        guard path.pathNames.starts(with: ["var", "lib", "docker"]) else { return nil }
        return "this node keeps nothing in /var/lib/docker: its volumes are in \(folders.path), and logs are read "
            + "through the API"
    }

    /// Records which of a task's named volumes are mounted at its image's `VOLUME` paths.
    func note(_ task: ClusterTask, declared: [String]) {
        guard task.serviceID.value != 0, !task.isOfCommand else { return }
        let places = Set(declared.map(\.pathNames))
        let mounts = task.spec.container.mounts.filter { $0.folderName != nil }
        let own = mounts.filter { !$0.readOnly && places.contains($0.target.pathNames) }
        note(ownData: Set(own.compactMap(\.folderName)), among: mounts.compactMap(\.folderName), of: task.serviceID)
    }

    static func anonymousPrefix(_ task: TaskID) -> String { "\(task)-" }
}

extension ContainerSpec {
    /// Anonymous volumes for the targets that an image declares (`VOLUME`) and that the service does not mount.
    ///
    /// Targets are compared as paths: `/data/` is `/data`. Those in /dev, /proc and /sys are left out: the runtime's own mounts there
    /// confine the container, and an image is not trusted to replace them.
    public func imageVolumes(_ targets: [String]) -> [ClusterModel.Mount] {
        var mounted = Set(mounts.map(\.target.pathNames))
        return targets.sorted().filter { target in
            let names = target.pathNames
            return target.hasPrefix("/") && !ContainerPlan.isOfRuntime(names) && mounted.insert(names).inserted
        }.map { ClusterModel.Mount(source: .volume(name: "", copiesImageContent: true), target: $0) }
    }
}

extension VolumeRequest {
    /// Nil if the mount is not a volume.
    init?(_ mount: ClusterModel.Mount, of task: ClusterTask) {
        guard case .volume(let name, let copiesImageContent, let definition) = mount.source else { return nil }
        self.init(
            name: name.isEmpty ? NodeVolumes.anonymousName(mount.target, task.id) : name, target: mount.target,
            definition: definition, copiesImageContent: copiesImageContent && mount.subpath.isEmpty,
            isAnonymous: name.isEmpty)
        isReadOnly = mount.readOnly
        if copiesImageContent, !mount.subpath.isEmpty { filledSubpath = mount.subpath }
        if task.serviceID.value != 0 { slot = VolumeTransfer.Slot(of: task) }
        if definition.isFolder, !name.isEmpty { binding = task.volumeBindings.first { $0.volume == name } }
        guard name.isEmpty, task.handsOnVolumes, let slot = VolumeSlot(of: task, at: mount.target) else { return }
        inheritance = VolumeInheritance(slot: slot, startsAfterFormer: task.desiredState < .running)
        if definition.isFolder { binding = task.volumeBindings.at(mount.target) }
        holdsDatabase = task.spec.container.holdsUnnamedDatabase(at: mount.target)
    }
}

extension VolumeSlot {
    /// Directories for temporary files (FHS 3.0).
    private static let temporary = [["tmp"], ["var", "tmp"], ["run"], ["var", "run"], ["var", "cache"]]

    /// Nil for plain containers and jobs, which have no successor, and for temporary directories.
    init?(of task: ClusterTask, at target: String) {
        let path = target.pathNames.map(String.init)
        guard task.serviceID.value != 0, !task.isOfJob, !Self.temporary.contains(where: { path.starts(with: $0) })
        else { return nil }
        self.init(service: task.serviceID, serviceName: task.serviceName, number: task.slot, target: target)
    }
}

extension VolumeUser {
    init(_ task: ClusterTask) {
        self.init(.task, id: ContainerTasks.containerID(of: task.id), name: task.name)
        if task.isOfCommand { isGuest = true }
    }
}
