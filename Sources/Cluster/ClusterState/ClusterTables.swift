public import ClusterModel
internal import HashTreeCollections
public import Primitives

/// The whole replicated state at one raft index: a value, so a snapshot for a reader costs O(1) and needs no lock.
public struct ClusterTables: Sendable {
    public private(set) var roster = Roster()
    public private(set) var services = Table<ServiceTag, Service>()
    public private(set) var tasks = Table<TaskTag, ClusterTask>()
    public private(set) var networks = Table<NetworkTag, Network>()
    public private(set) var secrets = Table<SecretTag, Secret>()
    public private(set) var configs = Table<ConfigTag, Config>()
    public private(set) var revisions = Table<RevisionTag, Revision>()
    public private(set) var certificates = Table<CertificateTag, HostCertificate>()
    public private(set) var users = Table<UserTag, User>()
    public private(set) var stacks = Table<StackTag, StackRecord>()
    public private(set) var audit = Table<AuditTag, AuditRecord>()
    public private(set) var volumes = Table<VolumeTag, StoredVolume>()
    public private(set) var deployments = Table<DeploymentTag, StoredDeployment>()
    public private(set) var history = Table<HistoryTag, HistoryEntry>()
    /// The raft index of the last applied transaction, refused ones included.
    public private(set) var index: UInt64 = 0
    /// The raft index at which an object other than a task was last removed.
    public private(set) var lastRemoval: UInt64 = 0
    /// The ``StateFormat`` of the next entries and snapshots. Versions that cannot read it load neither.
    public private(set) var format: UInt8
    /// Whether every node reads the current format, so that new fields may be stored.
    public var isUpgraded: Bool { format >= StateFormat.current }

    private(set) var taskIndexes = TaskIndexes()
    private var serviceNames: TreeDictionary<String, ServiceID> = [:]
    private var networkNames: TreeDictionary<String, NetworkID> = [:]
    private var secretNames: TreeDictionary<String, SecretID> = [:]
    private var configNames: TreeDictionary<String, ConfigID> = [:]
    private var revisionIDs: TreeDictionary<Revision.Subject, [RevisionID]> = [:]
    private var certificateHosts: TreeDictionary<String, CertificateID> = [:]
    private var userNames: TreeDictionary<String, UserID> = [:]
    private var stackNames: TreeDictionary<String, StackID> = [:]
    private var turnHolders: TreeDictionary<String, DeploymentID> = [:]
    private var routedServiceIDs: TreeSet<ServiceID> = []
    private var sidecarIDs: TreeSet<ServiceID> = []
    private var templates = TaskTemplates()

    /// - Parameter format: by default that of a new cluster. A manager that has yet to read its cluster's state begins
    ///   with the last release's.
    public init(format: UInt8 = StateFormat.current) { self.format = format }

    public var cluster: Cluster? { roster.cluster }
    public var nodes: Table<NodeTag, Node> { roster.nodes }

    public subscript(key: ObjectKey) -> ClusterObject? {
        switch key {
        case .cluster(let id): cluster.flatMap { $0.id == id ? .cluster($0) : nil }
        case .node(let id): nodes[id].map(ClusterObject.node)
        case .service(let id): services[id].map(ClusterObject.service)
        case .task(let id): tasks[id].map(ClusterObject.task)
        case .network(let id): networks[id].map(ClusterObject.network)
        case .secret(let id): secrets[id].map(ClusterObject.secret)
        case .config(let id): configs[id].map(ClusterObject.config)
        case .revision(let id): revisions[id].map(ClusterObject.revision)
        case .certificate(let id): certificates[id].map(ClusterObject.certificate)
        case .user(let id): users[id].map(ClusterObject.user)
        case .stack(let id): stacks[id].map(ClusterObject.stack)
        case .audit(let id): audit[id].map(ClusterObject.audit)
        case .volume(let id): volumes[id].map(ClusterObject.volume)
        case .deployment(let id): deployments[id].map(ClusterObject.deployment)
        case .history(let id): history[id].map(ClusterObject.history)
        }
    }

    /// The service's tasks, ended ones included, ordered by id.
    public func tasks(of service: ServiceID) -> [ClusterTask] { resolved(taskIndexes.ids(of: service)) }

    /// The service's tasks with this desired state, ordered by id.
    public func tasks(of service: ServiceID, desiring state: TaskState) -> [ClusterTask] {
        resolved(taskIndexes.ids(of: service, desiring: state))
    }

    public func taskCount(of service: ServiceID, desiring state: TaskState) -> Int {
        taskIndexes.count(of: service, desiring: state)
    }

    /// All tasks with this desired state, ordered by id.
    public func tasks(desiring state: TaskState) -> [ClusterTask] { resolved(taskIndexes.ids(desiring: state)) }

    /// The slot's tasks, ended ones included, ordered by id.
    public func tasks(in slot: TaskSlot) -> [ClusterTask] { resolved(taskIndexes.ids(in: slot)) }

    /// How many tasks the slot has, ended ones included.
    public func taskCount(in slot: TaskSlot) -> Int { taskIndexes.count(in: slot) }

    /// The node's tasks, ended ones included, ordered by id.
    public func tasks(on node: NodeID) -> [ClusterTask] { resolved(taskIndexes.ids(on: node)) }

    /// Services that have tasks, including removed services.
    public var servicesWithTasks: Set<ServiceID> { taskIndexes.services }

    /// Nodes that have tasks, including removed nodes.
    public var nodesWithTasks: Set<NodeID> { taskIndexes.nodes }

    public var slotsWithTasks: Set<TaskSlot> { taskIndexes.slots }

    public func service(named name: String) -> Service? { serviceNames[name].flatMap { services[$0] } }

    /// The network that published ports use; nil if it was removed.
    public var ingressNetwork: Network? { networks.sorted.first { $0.spec.isIngress && !$0.isRemoved } }

    /// Ignores networks that are marked as removed.
    public func network(named name: String) -> Network? { networkNames[name].flatMap { networks[$0] } }
    public func secret(named name: String) -> Secret? { secretNames[name].flatMap { secrets[$0] } }
    public func config(named name: String) -> Config? { configNames[name].flatMap { configs[$0] } }
    public func user(named name: String) -> User? { userNames[name].flatMap { users[$0] } }
    public func stack(named name: String) -> StackRecord? { stackNames[name].flatMap { stacks[$0] } }

    public func certificate(of host: HostName) -> HostCertificate? {
        certificateHosts[host.description].flatMap { certificates[$0] }
    }

    /// The services that have an ``HTTPRoute``, ordered by id. The front door runs while there is any.
    public var routedServices: [Service] { routedServiceIDs.sorted().compactMap { services[$0] } }

    public var hasSidecars: Bool { !sidecarIDs.isEmpty }

    /// The services of its stack that use a service's network, ordered by id.
    public func sidecars(of owner: ServiceSpec) -> [Service] {
        sidecarIDs.sorted().compactMap { services[$0] }
            .filter { $0.spec.task.networkOwner == owner.name && $0.spec.stack == owner.stack }
    }

    /// The stored revisions of a service or stack, oldest first.
    public func revisions(of subject: Revision.Subject) -> [Revision] {
        (revisionIDs[subject] ?? []).compactMap { revisions[$0] }.sorted { ($0.number, $0.id) < ($1.number, $1.id) }
    }

    /// A stack's deployments, oldest first.
    public func deployments(ofStack name: String) -> [StoredDeployment] {
        var found: [StoredDeployment] = []
        deployments.forEachUnordered { if $0.stack == name { found.append($0) } }
        return found.sorted { ($0.meta.specVersion, $0.id) < ($1.meta.specVersion, $1.id) }
    }

    /// Every object, the cluster first, then each kind ordered by id: what a raft snapshot holds.
    public var objects: ObjectsInOrder { ObjectsInOrder(self) }

    /// The state that a raft snapshot holds.
    public init(
        objects: some Sequence<ClusterObject>, index: UInt64, lastRemoval: UInt64 = 0,
        format: UInt8 = StateFormat.current
    ) {
        self.init()
        restore(objects)
        restore(index: index, lastRemoval: lastRemoval, format: format)
    }

    /// Inserts a batch of objects from a raft snapshot. ``restore(index:lastRemoval:format:)`` sets the remaining
    /// fields.
    public mutating func restore(_ objects: some Sequence<ClusterObject>) {
        var pending = PendingIndexEntries()
        for object in objects { restore(object, deferring: &pending) }
        completeIndexes(with: &pending)
    }

    /// Inserts one of many objects. The tables must not be used before ``completeIndexes(with:)``.
    public mutating func restore(_ object: ClusterObject, deferring pending: inout PendingIndexEntries) {
        guard case .task(let decoded) = object else { return put(object) }
        let task = sharing(decoded) { _ in }
        tasks.set(task, for: task.id)
        taskIndexes.add(task, deferring: &pending)
    }

    public mutating func completeIndexes(with pending: inout PendingIndexEntries) {
        taskIndexes.complete(with: &pending)
    }

    /// Sets the fields that a raft snapshot stores besides its objects.
    public mutating func restore(index: UInt64, lastRemoval: UInt64, format: UInt8) {
        self.index = index
        self.lastRemoval = lastRemoval
        self.format = max(format, StateFormat.lastRelease)
    }

    private func resolved(_ ids: [TaskID]) -> [ClusterTask] { ids.sorted().compactMap { tasks[$0] } }
}

/// One object before and after a transaction; nil means that it does not exist.
public struct StateChange: Hashable, Sendable {
    public var before: ClusterObject?
    public var after: ClusterObject?

    public init(before: ClusterObject?, after: ClusterObject?) {
        self.before = before
        self.after = after
    }

    /// Whether nothing in the state refers to the object: a new secret or config, or one that only the API reads.
    public var isUnused: Bool {
        switch (before, after) {
        case (nil, .secret), (nil, .config): true
        case (.user, _), (_, .user), (.stack, _), (_, .stack), (.audit, _), (_, .audit): true
        case (.history, _), (_, .history): true
        // A client's renewal. The leader looks at unfinished deployments at an interval.
        case (.deployment(let old), .deployment(let new)):
            (old.phase, old.turn, old.client, old.hasPlan) == (new.phase, new.turn, new.client, new.hasPlan)
        default: false
        }
    }

    /// Whether the change may affect the ``Roster``.
    public var concernsRoster: Bool {
        switch after ?? before {
        case .cluster, .node, nil: true
        case .service, .task, .network, .secret, .config, .revision, .certificate, .user, .stack, .audit, .volume,
            .deployment, .history:
            false
        }
    }
}

extension ClusterTables {
    /// Applies a committed transaction atomically: nothing is applied if a version or name conflicts.
    ///
    /// The outcome is a function of the state and the arguments alone, so it is the same on every manager.
    public mutating func apply(
        _ transaction: Transaction, at index: UInt64
    ) -> Result<[StateChange], TransactionRefusal> {
        invariant(index > self.index, "entry \(index) is applied to a state that has \(self.index)")
        defer { taskIndexes.assertSound(for: tasks, at: index) }
        format = max(format, transaction.raisesFormatTo)
        // A single change needs no copy for rollback: only the conflict check refuses it after modifying the state.
        let before = transaction.changes.count > 1 || transaction.refusesConflicts ? withoutTasks : nil
        let lastRemoval = lastRemoval
        var changes: [StateChange] = []
        do throws(TransactionRefusal) {
            guard transaction.changes.count <= StateLimits.changesPerTransaction else {
                throw .tooLarge(changes: transaction.changes.count)
            }
            for change in transaction.changes {
                if let attempt = transaction.earlierAttempt, attempt < lastRemoval { try requireNew(change) }
                guard let change = try apply(change, time: transaction.time, index: index) else { continue }
                invariant(isSound(behind: change), "the state contradicts itself behind \(change)")
                changes.append(change)
            }
            if transaction.refusesConflicts { try refuseConflicts(of: changes) }
        } catch {
            if let before { undo(changes, to: before) }
            self.index = index
            return .failure(error)
        }
        // Collected here, because no proposer knows of a concurrent reference.
        for files in unusedFiles(after: changes) { remove(.revision(files)) }
        if transaction.countsAsRemoval, !transaction.predatesRemovalCount { self.lastRemoval = index }
        self.index = index
        return .success(changes)
    }

    /// A copy without tasks and task indexes, for rollback. They are left out because a copy forces copy-on-write of
    /// whatever changes afterwards, and most transactions change many tasks.
    private var withoutTasks: ClusterTables {
        var copy = self
        copy.tasks = Table()
        copy.taskIndexes = TaskIndexes()
        return copy
    }

    /// Rolls back a refused transaction: tasks one by one, everything else at once.
    private mutating func undo(_ changes: [StateChange], to before: ClusterTables) {
        for change in changes.reversed() {
            if case .task(let task)? = change.after {
                tasks.set(nil, for: task.id)
                taskIndexes.remove(task)
            }
            if case .task(let task)? = change.before {
                tasks.set(task, for: task.id)
                taskIndexes.add(task)
            }
        }
        let (tasks, taskIndexes) = (tasks, taskIndexes)
        self = before
        (self.tasks, self.taskIndexes) = (tasks, taskIndexes)
    }

    /// Advances the index past an entry without a transaction.
    public mutating func skip(to index: UInt64) {
        invariant(index >= self.index, "a state that has \(self.index) goes back to \(index)")
        self.index = index
    }

    private mutating func apply(
        _ change: Change, time: Timestamp, index: UInt64
    ) throws(TransactionRefusal) -> StateChange? {
        switch change {
        case .create(var object):
            if self[object.key] != nil { throw .exists(object.key) }
            try checkName(of: object, current: nil)
            let meta = Meta(version: index, specVersion: index, createdAt: time, updatedAt: time)
            if case .task(let task) = object {
                object = .task(sharing(task) { $0.meta = meta })
            } else {
                object.meta = meta
            }
            put(object)
            return StateChange(before: nil, after: object)
        case .update(var object, let bySpec):
            guard let current = self[object.key] else { throw .notFound(object.key) }
            guard current.meta.version == object.meta.version || isMutant("VERSION_CHECK_DROPPED") else {
                throw .stale(object.key, expected: object.meta.version, found: current.meta.version)
            }
            try checkName(of: object, current: current)
            var meta = current.meta
            meta.version = index
            meta.updatedAt = time
            if bySpec { meta.specVersion = index }
            if case (.task(let task), .task(let stored)) = (object, current) {
                object = .task(sharing(task) { ($0.meta, $0.status) = (meta, task.status(over: stored)) })
            } else {
                object.keepObservations(of: current)
                object.meta = meta
            }
            replace(current, by: object)
            if case (.node(let before), .node(let after)) = (current, object) { roster.revoke(from: before, to: after) }
            return StateChange(before: current, after: object)
        case .delete(let key, let version):
            guard let current = self[key] else { throw .notFound(key) }
            if let version, version != current.meta.version {
                throw .stale(key, expected: version, found: current.meta.version)
            }
            remove(current)
            if case .node(let node) = current { roster.revoke(from: node, to: nil) }
            if case .service(let service) = current {
                templates.remove(service.id)
                // Revisions are deleted here rather than by the proposer, which would miss one added by a concurrent
                // update.
                for revision in revisions(of: .service(service.id)) { remove(.revision(revision)) }
            }
            if case .deployment(let deployment) = current {
                for part in revisions(of: .deployment(deployment.id)) { remove(.revision(part)) }
            }
            return StateChange(before: current, after: nil)
        case .observeTask(let id, let status):
            guard var task = tasks[id], status.state >= task.status.state, status != task.status else { return nil }
            let current = ClusterObject.task(task)
            task.status = status
            return observe(current, as: .task(task))
        case .observeNode(let id, let status, let description):
            guard var node = nodes[id] else { return nil }
            let current = ClusterObject.node(node)
            node.status = status
            node.description = description ?? node.description
            return .node(node) == current ? nil : observe(current, as: .node(node))
        }
    }

    /// Refuses a create in a retried transaction if anything was removed since the first attempt: the object may have
    /// been created and removed. Ids are random, so no other transaction creates it.
    private func requireNew(_ change: Change) throws(TransactionRefusal) {
        if isMutant("REMOVALS_FORGOTTEN") { return }
        guard case .create(let object) = change else { return }
        throw self[object.key] == nil ? .perhapsRemoved(object.key) : .exists(object.key)
    }

    /// Observations do not bump the version, so they never make another write stale.
    private mutating func observe(_ current: ClusterObject, as object: ClusterObject) -> StateChange {
        replace(current, by: object)
        return StateChange(before: current, after: object)
    }

    private func checkName(of object: ClusterObject, current: ClusterObject?) throws(TransactionRefusal) {
        guard let (kind, name) = object.uniqueName, current?.uniqueName?.name != name else { return }
        if owner(ofNameOf: object) != nil { throw .nameTaken(kind: kind, name: name) }
    }

    /// The object of the same kind that holds this object's name; nil if there is none, or the object has no unique
    /// name.
    private func owner(ofNameOf object: ClusterObject) -> ObjectKey? {
        guard let name = object.uniqueName?.name else { return nil }
        return switch object {
        case .service: serviceNames[name].map(ObjectKey.service)
        case .network: networkNames[name].map(ObjectKey.network)
        case .secret: secretNames[name].map(ObjectKey.secret)
        case .config: configNames[name].map(ObjectKey.config)
        case .certificate: certificateHosts[name].map(ObjectKey.certificate)
        case .user: userNames[name].map(ObjectKey.user)
        case .stack: stackNames[name].map(ObjectKey.stack)
        case .deployment: turnHolders[name].map(ObjectKey.deployment)
        case .cluster, .node, .task, .revision, .audit, .volume, .history: nil
        }
    }

    /// The invariants that hold after every change. Called only from assertions, so every test checks them.
    private func isSound(behind change: StateChange) -> Bool {
        guard let after = change.after else {
            return change.before.map { self[$0.key] == nil && owner(ofNameOf: $0) == nil } ?? false
        }
        guard self[after.key]?.meta == after.meta else { return false }
        if after.uniqueName != nil, owner(ofNameOf: after) != after.key { return false }
        guard case .task(let task) = after else { return true }
        // A task's state never goes backwards, regardless of the writer and the order of writes.
        if case .task(let before)? = change.before, task.status.state < before.status.state { return false }
        return taskIndexes.contains(task)
    }

    /// Changes the task and lets it share memory with its service's other tasks, in one copy.
    private mutating func sharing(_ task: ClusterTask, _ change: (inout ClusterTask.Fields) -> Void) -> ClusterTask {
        var template = templates.template(for: task)
        // Only the removal of a service removes its templates.
        if template == nil, services.contains(task.serviceID) { template = templates.add(task) }
        var task = task
        task.change { fields in
            change(&fields)
            guard let template else { return }
            fields.sharedSpec = template.sharedSpec
            fields.shareMemory(with: template)
        }
        return task
    }

    private mutating func replace(_ current: ClusterObject, by object: ClusterObject) {
        if case .task(let before) = current, case .task(let after) = object {
            tasks.set(after, for: after.id)
            taskIndexes.replace(before, by: after)
        } else {
            remove(current)
            put(object)
        }
    }

    private mutating func put(_ object: ClusterObject) {
        switch object {
        case .cluster(let value): roster.cluster = value
        case .node(let value): roster.put(value)
        case .service(let value):
            services.set(value, for: value.id)
            serviceNames[value.spec.name] = value.id
            if !value.spec.task.httpPorts.isEmpty { routedServiceIDs.insert(value.id) }
            if value.spec.task.networkOwner != nil { sidecarIDs.insert(value.id) }
        case .task(let value):
            tasks.set(value, for: value.id)
            taskIndexes.add(value)
        case .network(let value):
            networks.set(value, for: value.id)
            if !value.isRemoved { networkNames[value.spec.name] = value.id }
        case .secret(let value):
            secrets.set(value, for: value.id)
            secretNames[value.name] = value.id
        case .config(let value):
            configs.set(value, for: value.id)
            configNames[value.name] = value.id
        case .revision(let value):
            revisions.set(value, for: value.id)
            revisionIDs[value.subject, default: []].append(value.id)
        case .certificate(let value):
            certificates.set(value, for: value.id)
            certificateHosts[value.host] = value.id
        case .user(let value):
            users.set(value, for: value.id)
            userNames[value.name] = value.id
        case .stack(let value):
            stacks.set(value, for: value.id)
            stackNames[value.name] = value.id
        case .audit(let value): audit.set(value, for: value.id)
        case .history(let value): history.set(value, for: value.id)
        case .volume(let value): volumes.set(value, for: value.id)
        case .deployment(let value):
            deployments.set(value, for: value.id)
            if value.turn == .held { turnHolders[value.stack] = value.id }
        }
    }

    private mutating func remove(_ object: ClusterObject) {
        switch object {
        case .cluster: roster.cluster = nil
        case .node(let value): roster.remove(value)
        case .service(let value):
            services.set(nil, for: value.id)
            serviceNames[value.spec.name] = nil
            routedServiceIDs.remove(value.id)
            sidecarIDs.remove(value.id)
        case .task(let value):
            tasks.set(nil, for: value.id)
            taskIndexes.remove(value)
        case .network(let value):
            networks.set(nil, for: value.id)
            if !value.isRemoved { networkNames[value.spec.name] = nil }
        case .secret(let value):
            secrets.set(nil, for: value.id)
            secretNames[value.name] = nil
        case .config(let value):
            configs.set(nil, for: value.id)
            configNames[value.name] = nil
        case .revision(let value):
            revisions.set(nil, for: value.id)
            revisionIDs[value.subject, default: []].removeAll { $0 == value.id }
            if revisionIDs[value.subject]?.isEmpty == true { revisionIDs[value.subject] = nil }
        case .certificate(let value):
            certificates.set(nil, for: value.id)
            certificateHosts[value.host] = nil
        case .user(let value):
            users.set(nil, for: value.id)
            userNames[value.name] = nil
        case .stack(let value):
            stacks.set(nil, for: value.id)
            stackNames[value.name] = nil
        case .audit(let value): audit.set(nil, for: value.id)
        case .history(let value): history.set(nil, for: value.id)
        case .volume(let value): volumes.set(nil, for: value.id)
        case .deployment(let value):
            deployments.set(nil, for: value.id)
            if value.turn == .held { turnHolders[value.stack] = nil }
        }
    }
}

extension ClusterTask {
    /// The status that an update leaves: the stored one, once the agent has the task.
    fileprivate func status(over stored: ClusterTask) -> TaskStatus {
        let (new, old) = (status.state, stored.status.state)
        // A manager may still orphan a task whose agent will never report again.
        return (old > .assigned || old > new) && new != .orphaned ? stored.status : status
    }
}

extension ClusterObject {
    /// Fields that have another writer keep their stored values: a node's status and description, and the cluster's
    /// revocations.
    mutating func keepObservations(of current: ClusterObject) {
        switch (self, current) {
        case (.node(var node), .node(let stored)):
            node.status = stored.status
            node.description = stored.description
            self = .node(node)
        case (.cluster(var cluster), .cluster(let stored)):
            cluster.revocations = stored.revocations
            self = .cluster(cluster)
        default: break
        }
    }

    fileprivate var uniqueName: (kind: String, name: String)? {
        switch self {
        case .service(let object): ("service", object.spec.name)
        case .network(let object): object.isRemoved ? nil : ("network", object.spec.name)
        case .secret(let object): ("secret", object.name)
        case .config(let object): ("config", object.name)
        case .certificate(let object): ("certificate", object.host)
        case .user(let object): ("user", object.name)
        case .stack(let object): ("stack", object.name)
        // The turn is the stack's name, so no race gives it to two deployments.
        case .deployment(let object): object.turn == .held ? ("running deployment of stack", object.stack) : nil
        case .cluster, .node, .task, .revision, .audit, .volume, .history: nil
        }
    }
}

/// A stack is not a stored object: services belong to it by label.
extension ClusterTables {
    /// Ordered by name, and without the jobs of commands.
    public func services(ofStack name: String) -> [Service] {
        services.sorted.filter { $0.spec.stack == name && !$0.isCommand }.sorted { $0.spec.name < $1.spec.name }
    }
}

/// Enforces that published ports, host names, subnets and addresses have only one owner. The API checks this too, but cannot see
/// concurrent requests.
extension ClusterTables {
    /// Checks new claims against the state after all changes, so that services can swap ports in one transaction.
    /// Claims that an object already had are not checked, since older versions stored conflicts.
    private func refuseConflicts(of changes: [StateChange]) throws(TransactionRefusal) {
        for change in changes {
            switch (change.before, change.after) {
            case (let before, .service(let service)?):
                var former: Service?
                if case .service(let service)? = before { former = service }
                try refusePortConflicts(of: service, former)
                try refuseAddressConflicts(of: service, former)
                try refuseHTTPConflicts(of: service, former)
            case (let before, .network(let network)?):
                var former: Network?
                if case .network(let network)? = before { former = network }
                try refuseConflicts(of: network, former)
            default: break
            }
        }
    }

    public var doorPorts: [UInt16] { cluster?.frontDoor.hostPorts ?? FrontDoor.ports }

    /// Why the service's routes, or its use of the ``doorPorts``, conflict with another service; nil if they do not.
    ///
    /// - Parameter id: nil for a new service.
    public func httpConflict(of spec: ServiceSpec, id: ServiceID?) -> String? {
        if let conflict = cluster?.frontDoor.dashboardConflict(with: spec) { return conflict }
        let ports = doorPorts
        let others = spec.hasRoutes ? services.sorted : spec.port(ofDoor: ports) == nil ? [] : routedServices
        let claims = spec.httpClaims
        return others.lazy.filter { $0.id != id }.compactMap {
            spec.httpConflict(with: $0.spec, doorPorts: ports, claims: claims)
        }.first
    }

    private func refuseHTTPConflicts(of service: Service, _ former: Service?) throws(TransactionRefusal) {
        let spec = service.spec
        if let old = former?.spec,
            (old.labels, old.ports, old.task.httpPorts) == (spec.labels, spec.ports, spec.task.httpPorts)
        {
            return
        }
        if let conflict = httpConflict(of: spec, id: service.id) { throw .conflict(conflict) }
    }

    private func refusePortConflicts(of service: Service, _ former: Service?) throws(TransactionRefusal) {
        let held = former?.claimedPorts ?? []
        let new = service.claimedPorts.filter { port in
            !held.contains {
                $0.publishedPort == port.publishedPort && $0.protocol == port.protocol && $0.mode == port.mode
            }
        }
        if new.isEmpty { return }
        var found: (port: PortConfig, owner: Service)?
        services.forEachUnordered { other in
            guard other.id != service.id, found.map({ other.id < $0.owner.id }) ?? true else { return }
            let claimed = other.claimedPorts
            if let port = new.first(where: { port in claimed.contains { $0.conflicts(with: port) } }) {
                found = (port, other)
            }
        }
        guard let (port, owner) = found else { return }
        throw .conflict(
            "port '\(port.publishedPort)' is already in use by service '\(owner.spec.name)' (\(owner.id))")
    }

    /// Checks the static addresses of services.
    private func refuseAddressConflicts(of service: Service, _ former: Service?) throws(TransactionRefusal) {
        let held = former?.spec.task.networks ?? []
        let new = service.spec.task.networks.filter { wanted in
            wanted.address != nil && !held.contains { $0.network == wanted.network && $0.address == wanted.address }
        }
        if new.isEmpty { return }
        var found: (place: NetworkAttachmentSpec, owner: Service)?
        services.forEachUnordered { other in
            guard other.id != service.id, found.map({ other.id < $0.owner.id }) ?? true else { return }
            let places = other.spec.task.networks
            if let place = new.first(where: { place in
                places.contains { $0.network == place.network && $0.address == place.address }
            }) {
                found = (place, other)
            }
        }
        guard let (place, owner) = found, let address = place.address else { return }
        throw .conflict("the address \(address) is already in use by service '\(owner.spec.name)' (\(owner.id))")
    }

    private func refuseConflicts(of network: Network, _ former: Network?) throws(TransactionRefusal) {
        if network.isRemoved { return }
        let name = network.spec.name
        let subnet = network.claimedSubnet == former?.claimedSubnet ? nil : network.claimedSubnet
        let ipv6Subnet = network.spec.ipv6Subnet == former?.spec.ipv6Subnet ? nil : network.spec.ipv6Subnet
        let isNewIngress = network.spec.isIngress && former == nil
        guard subnet != nil || ipv6Subnet != nil || isNewIngress else { return }
        for other in networks.sorted where other.id != network.id && !other.isRemoved {
            if isNewIngress, other.spec.isIngress {
                throw .conflict("ingress network (\(other.id)) is already present")
            }
            if let subnet, let taken = other.claimedSubnet, subnet.overlaps(taken) {
                throw .conflict("network \(name): subnet \(subnet) overlaps \(taken) of network \(other.spec.name)")
            }
            if let ipv6Subnet, let taken = other.spec.ipv6Subnet, ipv6Subnet.overlaps(taken) {
                throw .conflict("network \(name): subnet \(ipv6Subnet) overlaps \(taken) of network \(other.spec.name)")
            }
        }
    }
}
