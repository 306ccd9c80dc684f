public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension BoundFolder {
    /// How a record binds its service. Both exceptions are stored as a record without a service's id, which a leader of
    /// 0.7.0 takes for that of a removed service.
    enum Tie {
        case firm
        /// The service was scaled to 0, so `create_host_path` may create the folder again.
        case stopped
        /// A user lets the service go on without the files.
        case released
    }

    var tie: Tie { serviceID.value != 0 ? .firm : use == .refused ? .released : .stopped }
    public var isReleased: Bool { tie == .released }

    /// Whether tasks may have to wait for it. ``FolderRule`` decides.
    var mayHoldTask: Bool { isHeld || hasWrites && !isReleased }

    mutating func stop() { serviceID = ServiceID(value: 0) }
    mutating func release() { (serviceID, use, isHeld) = (ServiceID(value: 0), .refused, false) }
}

extension ClusterTables {
    /// Whether the service that has used the folder still exists, and not just a later one of its name.
    func hasUser(of record: StoredVolume) -> Bool {
        guard let folder = record.folder else { return false }
        guard folder.tie == .stopped else { return services[folder.serviceID] != nil }
        return service(named: record.service).map { $0.meta.createdAt <= folder.since } ?? false
    }

    /// Whether the node is removed, or the constraints exclude it. A node that is only down or drained may return.
    func isRuledOut(_ node: NodeID, by placement: Placement) -> Bool {
        nodes[node].map { placement.unmetConstraint(on: $0) != nil } ?? true
    }

    /// The plan of the stack's latest deployment that is writing or watching its services.
    func runningPlan(ofStack stack: String?) -> DeploymentPlan? {
        guard let stack else { return nil }
        let latest = deployments(ofStack: stack).last { $0.isExecuting || $0.phase == .watching }
        return latest.flatMap { plan(of: $0) }
    }

    /// Carries out `--new-volumes` for a service whose next task may be placed only after the deployment has ended.
    public func releaseUnreachableFolders(of service: Service) -> [Change] {
        let held = storedVolumes { $0.service == service.spec.name && $0.folder?.mayHoldTask == true }
        return held.compactMap { record in
            let node = record.binding.node
            guard isRuledOut(node, by: service.spec.task.placement), awaitedFolder(around: record.name) == nil,
                !tasks(of: service.id).contains(where: { $0.nodeID == node && $0.isActive })
            else { return nil }
            var next = record
            next.folder?.release()
            return storing(next)
        }
    }

    /// Carries out `volume release`: the tasks that wait for folders on that node go on without them.
    ///
    /// - Returns: no changes if no task waits for that node.
    public func releaseFolders(of service: Service, on hostname: String, random: inout SeededRandom) -> [Change] {
        let known = storedVolumes { $0.folder != nil }
        let removed = known.filter { nodes[$0.binding.node] == nil && $0.hostname == hostname }.map(\.binding.node)
        let homes = Set(removed + nodes.sorted.filter { $0.hostname == hostname }.map(\.id)).sorted()
        var released: [StoredVolume] = []
        for task in tasks(of: service.id) where waitsForFolders(task, on: hostname, homes) {
            let isSticky = homes.compactMap { nodes[$0] }.contains { sticksOnlyToFolders(task, on: $0) }
            for need in PathNeed.all(of: task.spec.container, in: service.spec) {
                // A task that waits for another service's folder gets a record of its own, so that service stays tied.
                for node in homes {
                    let id = VolumeID(using: &random)
                    var record = need.record(of: task, on: node, among: released + known, self, id: id)
                    guard need.isRecorded || isSticky || known.contains(where: { $0.name == record.name }),
                        !released.contains(record)
                    else { continue }
                    var folder = record.folder ?? BoundFolder()
                    folder.release()
                    record.folder = folder
                    released.append(record)
                }
            }
        }
        return released.map(storing)
    }

    /// Whether the node's drain has yet to stop one of several replicas, whose writes a copy would lack.
    public func hasDrainedWriter(of service: Service, on hostname: String) -> Bool {
        guard case .replicated(2...) = service.spec.mode else { return false }
        return tasks(of: service.id).contains { task in
            guard task.status.state == .running, let node = task.nodeID.flatMap({ nodes[$0] }) else { return false }
            return node.hostname == hostname && node.spec.availability == .drain && node.status.state == .ready
        }
    }

    private func waitsForFolders(_ task: ClusterTask, on hostname: String, _ homes: [NodeID]) -> Bool {
        guard task.isSchedulable else { return homes.contains { $0 == task.nodeID } && staysOnLostNode(task) }
        guard task.status.causeSubject == hostname else { return false }
        // Its volumes can move once its folders no longer hold it.
        return task.status.cause == .folderUnavailable || task.status.cause == .volumeNodeUnavailable
    }

    /// A service's recent losses, apart from the folders that do not hold a task, such as those of logs.
    public func recentLosses(of service: Service, at now: Timestamp)
        -> (data: [(time: Timestamp, text: String)], leftFolders: [String])
    {
        if service.dataLosses.isEmpty { return ([], []) }
        let spec = service.spec
        let created = storedVolumes { $0.service == spec.name && $0.folder?.isCreated == true }.map(\.binding.target)
        func isOfData(_ loss: DataLoss) -> Bool {
            !loss.isFolder || created.contains(loss.volume) || spec.task.container.hasDatabaseFiles(at: loss.volume)
                || spec.isSticky && !service.sticksToVolumes
        }
        var (data, folders) = (service, service)
        data.dataLosses.removeAll { !isOfData($0) }
        folders.dataLosses.removeAll(where: isOfData)
        return (data.recentLosses(at: now), folders.recentLosses(at: now).map(\.text))
    }
}

extension Service {
    /// Whether `x-sticky` is about the service's volumes, which move only on purpose.
    var sticksToVolumes: Bool {
        spec.isSticky && spec.standbyInterval == nil
            && (!volumeBindings.isEmpty || spec.task.container.mounts.contains { $0.folderName != nil })
    }
}
