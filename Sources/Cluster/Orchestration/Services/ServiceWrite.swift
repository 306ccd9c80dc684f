import Access
public import ClusterModel
public import ClusterState
public import Placing
public import Primitives

/// The changes that create or update a service with a validated spec: for a request, and for a step of a deployment.
public struct ServiceWrite: Sendable {
    public var spec: ServiceSpec
    public var ports = PortRelease(givers: [])
    /// See ``VolumeRivals``.
    public var areWritersReviewed = false
    public var volumeGivers: [String] = []
    /// The data that slots without a binding are to wait for.
    public var bindings: [VolumeBinding] = []
    /// Whether autoscaling owns the number of replicas, which may have changed since the spec was read.
    public var keepsReplicas = false
    /// Set for a request of one of Docker's clients, once all nodes can store it.
    public var sentForm: [String]?

    public init(_ spec: ServiceSpec) { self.spec = spec }

    /// A step of a plan. Its planner has reviewed the writers of the stack's volumes.
    public init(_ spec: ServiceSpec, for step: PlannedService, in tables: ClusterTables) {
        self.init(spec)
        ports = PortRelease(givers: step.portGivers.compactMap { tables.service(named: $0)?.id })
        (areWritersReviewed, volumeGivers) = (!spec.task.writtenStores.isEmpty, step.volumeGivers)
        (bindings, keepsReplicas) = (step.bindings, step.keepsReplicas)
        // A lower counter would replace the tasks once more.
        let forced = tables.service(named: spec.name)?.spec.task.forceUpdate ?? 0
        if forced > spec.task.forceUpdate { self.spec.task.forceUpdate = forced }
    }

    /// The new service, before its rivals are known.
    public func service(_ id: ServiceID, in tables: ClusterTables, now: Timestamp) -> Service {
        var service = ServiceUpdates.created(id, spec, now: tables.startOfRun(of: spec, at: now))
        service.bind(bindings)
        service.securesLogins = spec.securesLogins(replacing: nil, in: tables)
        service.joinedWriters = rivals(in: tables).joinedWriters(of: service)
        return noted(in: service, replacing: nil)
    }

    /// The service with what Docker's clients later see of this request.
    public func noted(in service: Service, replacing former: ServiceSpec?) -> Service {
        guard let sentForm else { return service }
        var result = service
        result.sentForm = sentForm
        result.wasLastUpdateUnchanged = former?.withoutLookupLabels == service.spec.withoutLookupLabels
        return result
    }

    /// - Throws: ``Failure`` if the name is taken.
    public func creation(_ id: ServiceID, in tables: ClusterTables, now: Timestamp, revision: () -> RevisionID)
        throws(Failure) -> [Change]
    {
        try ServiceName.checkIsFree(spec.name, in: tables)
        return try releases(in: tables, now: now, revision)
            + rivals(in: tables).marking([.create(.service(service(id, in: tables, now: now)))])
    }

    /// - Returns: the service afterwards, and no changes if it stays as it is.
    public func update(of former: Service, in tables: ClusterTables, now: Timestamp, revision: () -> RevisionID)
        throws(Failure) -> (service: Service, changes: [Change])
    {
        var spec = spec
        if keepsReplicas { spec.mode = former.spec.mode }
        guard var service = try ServiceUpdates.accepted(spec, for: former, in: tables, now: now) else {
            return (former, [])
        }
        service.bind(bindings)
        service = noted(in: service, replacing: former.spec)
        let own = ServiceUpdates.changes(from: former, to: service, in: tables, now: now, id: revision)
        return (service, try releases(in: tables, now: now, revision) + rivals(in: tables).marking(own))
    }

    public func rivals(in tables: ClusterTables) -> VolumeRivals {
        VolumeRivals(tables, isReviewed: areWritersReviewed, givers: volumeGivers)
    }

    private func releases(in tables: ClusterTables, now: Timestamp, _ id: () -> RevisionID) throws(Failure) -> [Change]
    {
        try ports.updates(for: spec, in: tables, now: now).flatMap {
            ServiceUpdates.changes(from: $0.former, to: $0.service, in: tables, now: now, id: id)
        }
    }
}

extension Service {
    /// A mount that has run on other data keeps its binding.
    public mutating func bind(_ bindings: [VolumeBinding]) {
        let added = bindings.filter { new in !volumeBindings.contains { $0.slot == new.slot && $0.target == new.target }
        }
        if added.isEmpty { return }
        volumeBindings = (volumeBindings + added).sorted { ($0.slot, $0.target) < ($1.slot, $1.target) }
    }
}

extension ServiceUpdates {
    /// The changes for a user's update of a service, including those to its revision history.
    public static func changes(
        from former: Service, to service: Service, in tables: ClusterTables, now: Timestamp, id: () -> RevisionID
    ) -> [Change] {
        [.update(.service(service), bySpec: true)]
            + RevisionHistory.changes(from: former, to: service, in: tables, now: now, id: id)
    }

    /// - Returns: the service after the user's update; nil if nothing changes.
    /// - Throws: ``Failure`` for an unsupported change, or for a new run that a job's schedule forbids.
    public static func accepted(
        _ spec: ServiceSpec, for service: Service, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> Service? {
        try ServiceValidation.checkChange(of: service, to: spec)
        var spec = spec
        nameSlots(in: &spec, of: service.spec)
        spec.keepConfinement(of: service.spec)
        try checkStart(service, spec, tables)
        let now = tables.startOfRun(of: spec, at: now)
        var updated = updated(service, to: spec, now: now).withRuns(of: service, in: tables, now: now)
            .keepingRollbackTarget(of: service, in: tables, now: now).revived(in: tables)
        if spec.mode == .replicated(1), !spec.isAutoscaled { updated.isSpread = false }
        // Replicas that were spread with their folders still share their first volume.
        if service.spec.task.container.mounts.allSatisfy({ $0.folderName == nil }), !spec.commonVolumes.isEmpty {
            updated.isSpread = false
        }
        if spec.securesLogins(replacing: service.spec, in: tables) { updated.securesLogins = true }
        // No outdated task would begin the update, which watches the new ones.
        if updated.update == nil, updated.taskVersion != service.taskVersion, !spec.mode.isJob,
            tables.awaitsDeployment(service)
        {
            updated.update = UpdateStatus(state: .updating, startedAt: now, message: "update in progress")
        }
        return updated == service ? nil : updated
    }

    /// Names a global service's slots after their nodes. An existing service switches only when its templates begin to
    /// use the slot, so that its volumes keep their names.
    ///
    /// - Parameter current: nil for a new service.
    public static func nameSlots(in spec: inout ServiceSpec, of current: ServiceSpec? = nil) {
        guard [.global, .globalJob].contains(spec.mode.kind) else { return }
        let isNamed = current?.task.namesSlotsAfterNodes ?? false
        let mayChange = current.map { !$0.task.container.namesSlot && spec.task.container.namesSlot } ?? true
        if isNamed || mayChange { spec.task.namesSlotsAfterNodes = true }
    }

    /// - Throws: ``Failure`` `failedPrecondition` if a new run is requested while one is active and the schedule
    ///   forbids concurrency.
    private static func checkStart(_ service: Service, _ spec: ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        guard let schedule = spec.schedule, schedule.concurrency == .forbid,
            spec.task.forceUpdate != service.spec.task.forceUpdate, !JobProgress(service, in: tables).areAllOver
        else { return }
        throw Failure(
            .failedPrecondition,
            "\(spec.name) has been running since \(service.job?.startedAt?.rfc3339.prefix(19) ?? "") UTC: wait until it ends, or set "
                + "its label \(JobSchedule.Label.concurrency.rawValue) to replace or allow")
    }
}

extension ClusterTables {
    /// - Returns: warnings if the service cannot get its virtual IPs yet, because a subnet is full.
    public func delaysOfVirtualIPs(of service: Service) -> [DaemonWarning] {
        guard service.spec.endpointMode == .vip || service.spec.hasStableNames, !service.spec.task.networks.isEmpty
        else { return [] }
        return AllocationLoop.networksWithoutRoom(for: service, in: self).map { network in
            DaemonWarning(
                .noVirtualIP,
                "\(CauseText.noVirtualIP) in network \(network.spec.name), and its name resolves to its tasks' "
                    + "addresses: the free addresses of the subnet are reserved for tasks; use a network with a larger subnet"
            )
        }
    }
}
