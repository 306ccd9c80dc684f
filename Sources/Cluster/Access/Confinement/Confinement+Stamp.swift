public import ClusterModel
public import ClusterState
import Primitives

extension Confinement {
    /// The service as it is stored: the only place that sets `isConfined` and `avoidsManagers`.
    ///
    /// A deployer's service is confined, and stays so when an administrator changes it: its image and its folders are
    /// still the deployer's. So is one that an administrator deploys from a deployer's kept files. Other services become
    /// confined with their next tasks if their stack has a policy that allows them. Confining replaces the tasks, so a
    /// change of aliases alone does it only if a deployer adds a name.
    public static func stamped(_ service: Service, by caller: Caller, in tables: ClusterTables) -> Service {
        // A command keeps the stamp of its service.
        if service.isCommand { return service }
        let former = tables.services[service.id]
        if let former, !former.spec.task.isConfined,
            service.changesOnlyAliases(of: former, mayAdd: caller.isAdministrator)
        {
            return service
        }
        // An unchanged deployment may add the label of a `container_name`.
        if let former, caller.isAdministrator, service.spec != former.spec,
            service.spec.withoutLookupLabels == former.spec.withoutLookupLabels
        {
            return service
        }
        let stack = service.spec.stack ?? ""
        let staysConfined =
            !caller.isAdministrator || former?.spec.task.isConfined == true
            || tables.deploysUntrustedFiles(ofStack: stack) && service.spec != former?.spec
        guard staysConfined || tables.stack(named: stack)?.policy != nil else { return service }
        // A confined sidecar would wait for an owner that is not.
        let owner = service.spec.task.networkOwner.flatMap(tables.service(named:))
        if !staysConfined, owner?.spec.task.isConfined == false { return service }
        let confinement = Confinement(of: stack, in: tables).withoutDemands
        let keepsTasks = former?.taskVersion == service.taskVersion
        guard staysConfined || !keepsTasks && confinement.refusals(of: service.spec).isEmpty else { return service }
        var result = service
        confinement.stamp(&result.spec, former: former)
        if var previous = service.previousSpec {
            // The leader returns to this spec by itself when an update fails.
            confinement.stamp(&previous, former: former)
            result.previousSpec = caller.isAdministrator || confinement.refusals(of: previous).isEmpty ? previous : nil
        }
        // A job's next run gets the new spec.
        if let former, keepsTasks, !service.spec.mode.isJob, !former.spec.task.makesSameTask(as: result.spec.task) {
            result.taskVersion = max(former.taskVersion, former.meta.version) + 1
            if result.update?.state != .rollbackStarted { result.update = nil }
        }
        return result
    }

    private func stamp(_ spec: inout ServiceSpec, former: Service?) {
        let isConfined = !policy.allows(.unconfined)
        let avoidsManagers =
            !policy.allows(.managers) && hasWorkers(for: former) && !hasDataOnManager(former)
            && reasonForManager(spec) == nil
        // Nodes know a task's stack only by this label, and would else take the image's.
        if spec.task.stack.isEmpty, spec.stack != nil { spec.task.container.labels[ClusterTask.stackLabel] = stack }
        if spec.task.isConfined != isConfined { spec.task.isConfined = isConfined }
        if spec.task.placement.avoidsManagers != avoidsManagers { spec.task.placement.avoidsManagers = avoidsManagers }
    }

    /// In a cluster of managers only, tasks have no other place.
    var hasWorkers: Bool {
        var found = false
        tables.nodes.forEachUnordered { found = found || $0.spec.role != .manager }
        return found
    }

    /// A confined service that may run on managers leaves them only for a worker that takes tasks. After `restore` and
    /// `recover`, the lost managers count as workers.
    private func hasWorkers(for former: Service?) -> Bool {
        guard let task = former?.spec.task, task.isConfined, !task.placement.avoidsManagers else { return hasWorkers }
        return tables.nodes.sorted.contains {
            $0.spec.role != .manager && $0.status.state != .down && $0.spec.availability == .active
        }
    }

    func isManager(_ node: NodeID?) -> Bool { node.flatMap { tables.nodes[$0] }?.spec.role == .manager }

    /// Why the service's tasks could not run on a worker, or would start there without their data; nil if they can.
    func reasonForManager(_ spec: ServiceSpec) -> String? {
        if needsManager(spec.task.placement) { return "its constraints fit only managers" }
        if spec.task.container.mounts.isEmpty || hasDataOnManager(tables.service(named: spec.name)) { return nil }
        for name in Self.folderVolumes(of: spec) {
            var roles: Set<NodeRole> = []
            tables.nodes.forEachUnordered { node in
                if name.volumes(on: node).contains(where: { $0.copy == nil }) { roles.insert(node.spec.role) }
            }
            if roles == [.manager] { return "its volume \(name.pattern) is only on managers" }
        }
        return nil
    }

    /// The names of the service's volumes that are folders of a node.
    private static func folderVolumes(of spec: ServiceSpec) -> [TaskText] {
        spec.taskWithLabels.value.container.mounts.compactMap { mount in
            guard case .volume(let text, _, let definition) = mount.source, !text.isEmpty, definition.isFolder
            else { return nil }
            return TaskText(text, of: spec)
        }
    }

    /// Warns a service that avoids managers of each new mount whose volume is on a worker, but was last used on a
    /// manager. Without a worker's volume, the service is refused instead.
    public static func warnings(ofVolumesOf service: Service, by caller: Caller, in tables: ClusterTables) -> [String] {
        guard service.spec.task.container.mounts.contains(where: { $0.volume != nil }),
            stamped(service, by: caller, in: tables).spec.task.placement.avoidsManagers
        else { return [] }
        let known = tables.services[service.id].map { folderVolumes(of: $0.spec).map(\.pattern) } ?? []
        return folderVolumes(of: service.spec).filter { !known.contains($0.pattern) }.flatMap { name -> [String] in
            var places: [String: [(node: Node, usedAt: Timestamp)]] = [:]
            for node in tables.nodes.sorted {
                for volume in name.volumes(on: node) where volume.copy == nil && !volume.isMounted {
                    places[volume.name, default: []].append((node, volume.usedAt))
                }
            }
            return places.sorted { $0.key < $1.key }.compactMap { volume, places -> String? in
                guard let last = places.max(by: { $0.usedAt < $1.usedAt })?.node, last.spec.role == .manager,
                    places.contains(where: { $0.node.spec.role != .manager })
                else { return nil }
                let allow = Allowance.command([Allowance(.managers)], stack: service.spec.stack ?? "")
                return
                    "volume \(volume) was last used on the manager \(last.hostname), where confined tasks do not run: "
                    + "the service may start on older data on a worker. For the manager's data, an administrator runs "
                    + "`\(allow)`, \(Remedy.restartService(service.spec.name)), and "
                    + "\(Remedy.useVolume(service.spec.name))"
            }
        }
    }

    /// Whether the constraints fit a manager, and no worker.
    private func needsManager(_ placement: Placement) -> Bool {
        if placement.constraints.isEmpty { return false }
        let fitting = tables.nodes.sorted.filter { node in placement.constraints.allSatisfy { $0.isSatisfied(by: node) }
        }
        return !fitting.isEmpty && fitting.allSatisfy { $0.spec.role == .manager }
    }

    /// Whether the service got its volumes on a manager while it was allowed there. Elsewhere it would wait for them.
    private func hasDataOnManager(_ service: Service?) -> Bool {
        guard let service, !service.spec.task.placement.avoidsManagers else { return false }
        let hasVolumes = service.spec.task.container.mounts.contains { $0.volume != nil }
        return service.homes.values.contains { isManager($0) } || service.volumeBindings.contains { isManager($0.node) }
            || hasVolumes && tables.tasks(of: service.id).contains { isManager($0.nodeID) }
    }
}

extension Service {
    /// False during an update, whose rollback target is another spec.
    fileprivate func changesOnlyAliases(of former: Service, mayAdd: Bool) -> Bool {
        guard spec.task.networks != former.spec.task.networks, !spec.mode.isJob, previousSpec == former.spec else {
            return false
        }
        var expected = former.spec
        expected.task = former.spec.task.withAliases(of: spec.task)
        for label in [ServiceSpec.containerNameLabel, ServiceSpec.folderLabel, ServiceSpec.spellingLabel] {
            expected.labels[label] = spec.labels[label]
        }
        let isRemoval = spec.task.withAliases(of: former.spec.task, onlyAdding: true) == former.spec.task
        let name = spec.labels[ServiceSpec.containerNameLabel]
        let gainsName = name != nil && name != former.spec.labels[ServiceSpec.containerNameLabel]
        return expected == spec && (mayAdd || isRemoval && !gainsName)
    }
}

extension ServiceSpec {
    /// Takes over what the API has stamped on the stored spec, which clients neither see nor send.
    public mutating func keepConfinement(of stored: ServiceSpec) {
        guard stored.task.isConfined || stored.task.placement.avoidsManagers else { return }
        task.isConfined = stored.task.isConfined
        task.placement.avoidsManagers = stored.task.placement.avoidsManagers
    }
}
