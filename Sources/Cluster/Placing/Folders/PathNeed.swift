public import ClusterModel
import ClusterState
import Primitives

/// A path that a task needs on its node: a mount's ``Mount/hostPath``, or a device.
public struct PathNeed {
    enum Creation { case never, once, always }

    /// A folder in place of one of the system's files would break the machine, or vanish at its next boot.
    private static let systemPaths = [
        "/dev", "/proc", "/sys", "/run", "/var/run", "/var/lib/docker", "/etc/localtime", "/etc/timezone",
        "/etc/machine-id",
    ].map(\.pathNames)

    /// With its placeholders.
    let source: String
    var target = ""
    var creation = Creation.never
    /// Whether the task may leave data there, so that the bind gets a record.
    public var isRecorded = false
    var isWritten = false
    /// Whether the folder holds its task even if the cluster has not created it.
    var isProtected = false
    /// Whether the folder holds its task once a node has reported a write to it, unless the replicas are spread.
    var isHeldByWrites: Bool = false
    /// Whether each slot has a record. Otherwise each node has one, with the slot 0.
    public var isOfSlot = false
    var expectsFile = false
    /// False for devices, sockets and the system's files, which nobody copies between nodes.
    var isCopyable: Bool = false

    public static func all(of container: ContainerSpec, in spec: ServiceSpec) -> [PathNeed] {
        let binds = container.mounts.compactMap { PathNeed($0, of: container, in: spec) }
        return binds + container.host.devices.map { PathNeed(source: $0.path) }
    }

    func path(for task: ClusterTask, on node: NodeID, _ tables: ClusterTables) -> String {
        guard source.contains("{{") else { return source }
        return task.expanded(source, on: NodeNames(node, tables.nodes[node]?.description)).plainPath
    }

    func isHeld(_ folder: BoundFolder, by spec: ServiceSpec) -> Bool {
        isProtected || folder.isCreated && spec.staysWithFolders
    }

    /// The task's record on the node: the one among `known`, or a new one with this id.
    func record(
        of task: ClusterTask, on node: NodeID, among known: [StoredVolume], _ tables: ClusterTables,
        id: @autoclosure () -> VolumeID
    ) -> StoredVolume {
        let (path, slot) = (path(for: task, on: node, tables), isOfSlot ? task.slot : 0)
        let found = known.first {
            $0.binding.node == node && $0.binding.slot == slot && $0.name == path && $0.binding.target == target
                && $0.service == task.serviceName
        }
        if let found { return found }
        var record = StoredVolume(
            id: id(), binding: VolumeBinding(slot: slot, target: target, volume: path, identity: .blank, node: node))
        (record.service, record.hostname) = (task.serviceName, tables.nodes[node]?.hostname ?? "")
        return record
    }
}

extension PathNeed {
    /// Nil for other mounts, and for the API's sockets, which every node has.
    private init?(_ mount: Mount, of container: ContainerSpec, in spec: ServiceSpec) {
        guard let path = mount.hostPath, !["docker.sock", "swarm.sock"].contains(path.pathNames.last ?? "") else {
            return nil
        }
        self.init(source: path.plainPath, target: mount.target.plainPath, expectsFile: mount.expectsFile)
        if case .bind(_, _, true) = mount.source { creation = .always }
        if path.contains(".Task.ID") || path.contains(".Task.Name") || path.hasSuffix(".sock")
            || path.hasSuffix(".socket") || Self.systemPaths.contains(where: { path.pathNames.starts(with: $0) })
        {
            return
        }
        isCopyable = true
        if case .bind(_, _, false) = mount.source, spec.createdBindTargets.contains(target) { creation = .once }
        isWritten = !mount.readOnly && (mount.dataPath != nil || path.contains("{{"))
        // The record of a command's folder is that of its service.
        isRecorded = (isWritten || creation == .once) && container.labels[CommandLease.label] == nil
        guard case .replicated(let replicas) = spec.mode else { return }
        // A standby copy must take over whatever else the service binds.
        let isValued = container.hasDatabaseFiles(at: target) || spec.isSticky && spec.standbyInterval == nil
        isProtected = isWritten && isValued && spec.staysWithFolders
        // A path with a node's name is meant to differ between nodes.
        isHeldByWrites =
            isWritten && (replicas <= 1 || spec.commonFolders.contains(source)) && spec.staysWithFolders
            && spec.standbyInterval == nil && !path.contains(".Node.")
        isOfSlot = replicas <= 1 || isValued || path.contains(".Task.Slot")
    }
}

extension [String] {
    /// The distinct paths, for a sentence.
    var pathList: String { Set(self).sorted().joined(separator: " and ") }
}

extension ServiceSpec {
    /// False if each node has folders of its own, or the user has opted out.
    var staysWithFolders: Bool { !mode.isOnEachNode && labels[SlotHomes.label] != "false" }
}

extension ClusterTables {
    func storing(_ record: StoredVolume) -> Change {
        volumes[record.id] == nil ? .create(.volume(record)) : .update(.volume(record), bySpec: false)
    }
}

extension ClusterTask {
    /// Whether its node has reported a write to the record's folder.
    func hasWritten(to record: StoredVolume, _ tables: ClusterTables) -> Bool {
        guard let node = nodeID, node == record.binding.node, status.writtenBinds.contains(record.binding.target) else {
            return false
        }
        let source = spec.container.mounts.first { $0.target.plainPath == record.binding.target }?.hostPath
        return source.map { PathNeed(source: $0.plainPath).path(for: self, on: node, tables) } == record.name
    }

    /// Whether its node has ended the task before its program ran.
    var hasEndedUnstarted: Bool {
        switch status.state {
        case .rejected: true
        case .failed: [.bindMissing, .cannotExecute].contains(status.cause)
        case .shutdown: status.container == nil && status.cause == nil
        default: false
        }
    }
}
