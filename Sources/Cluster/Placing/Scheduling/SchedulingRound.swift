public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// One scheduling pass over all pending tasks.
public struct SchedulingRound {
    let tables: ClusterTables
    var loads: LoadTable
    /// For each version, a lower bound of its service's tasks on the nodes that may take it.
    private var floors: [ServiceVersion: Int] = [:]
    var companies: [ServiceID: Company] = [:]
    /// See ``findData(of:)``.
    var data: [TaskID: DataPlacement] = [:]
    /// The answers of ``isCovered(_:)``.
    private var covered: [ServiceID: Bool] = [:]
    /// Created for the first task that may share files.
    private var sharing: SharingServices?
    /// The nodes of the tasks with mounts that this round has assigned.
    private(set) var newPlaces: [ServiceID: NodeID] = [:]
    /// See ``findCommonPlace(of:)``.
    var commonPlaces: [ServiceID: CommonPlace] = [:]
    /// The nodes on which tasks assigned in this round will create their volumes.
    var comingVolumes: [String: NodeID] = [:]
    private let predecessors: Predecessors
    private var sparePorts: SparePorts
    private let health: HealthSurvey
    /// Whether nodes that are cut off refuse tasks, as they do those that would replace a task that clients reach.
    public var needsReach = false
    /// The task of its owner while a sidecar's task is being placed.
    var joined: ClusterTask?
    /// By the ids of a sidecar and its owner.
    var sidecarPairs: [[ServiceID]: [TaskSlot: TaskSlot]] = [:]
    /// Tasks that no longer count towards their service's tasks on a node.
    private var released: Set<TaskID> = []
    let now: Timestamp
    var batch: ChangeBatch
    var paths = PathSurvey()
    var folders = RoundFolders()
    /// See ``SteadyClock``.
    var steadySince = Timestamp.zero
    /// When a task's wait for a former writer or for its node ends without any change.
    private(set) var wakeAt: Timestamp?

    /// - Parameter loads: the loads of the nodes to consider; nil to compute those of all.
    public init(
        _ tables: ClusterTables, _ loads: LoadTable? = nil, for tasks: [ClusterTask],
        rejections: RejectionMemory = RejectionMemory(), now: Timestamp, batch: ChangeBatch = ChangeBatch()
    ) {
        self.tables = tables
        self.now = now
        self.batch = batch
        self.loads = loads ?? LoadTable(tables)
        predecessors = Predecessors(tables)
        sparePorts = SparePorts(tables)
        health = HealthSurvey(self.loads, rejections, for: tasks, tables)
        let loners = tables.loners
        for id in Set(tasks.lazy.map(\.serviceID)) {
            companies[id] = tables.services[id].map { Company(of: $0, loners: loners, tables) }
        }
        for (successor, former) in predecessors.pairs {
            for task in former where task.isActive { release(task) }
            if !successor.isUnassigned { shareRoom(of: successor) }
        }
    }

    /// A task and its predecessor on the same node together use only as much as the larger one.
    private mutating func shareRoom(of task: ClusterTask) {
        guard let index = loads.position(of: task.nodeID) else { return }
        for former in predecessors.of(task, on: loads[index].id) {
            loads.change(at: index, for: task.serviceID) { $0.share(former, with: task) }
        }
    }

    /// Looks up where the data of the tasks without a node is.
    mutating func findData(of tasks: [ClusterTask]) {
        var users: VolumeUsers?
        for task in tasks where task.nodeID == nil {
            if users == nil, tables.services[task.serviceID]?.spec.localVolumeTie != VolumeTie.none {
                users = VolumeUsers(tables)
            }
            data[task.id] = tables.placement(of: task, users, common: findCommonPlace(of: task.serviceID))
        }
    }

    mutating func run(_ tasks: [ClusterTask]) -> ChangeBatch {
        findData(of: tasks)
        let own = tasks.filter { $0.spec.networkOwner == nil }
        for task in tasks where own.count < tasks.count && task.spec.networkOwner != nil { placeSidecar(task) }
        placeAll(health.cutOff.isEmpty ? own : placeSuccessors(among: own))
        return batch
    }

    /// Places the tasks that replace a serving one without a gap, so that its clients reach them too.
    ///
    /// - Returns: the tasks that may go to any node.
    private mutating func placeSuccessors(among tasks: [ClusterTask]) -> [ClusterTask] {
        var (guarded, others): ([ClusterTask], [ClusterTask]) = ([], [])
        for task in tasks where !batch.isFull {
            guard let old = tables.servingPredecessor(of: task), let index = loads.position(of: old.nodeID) else {
                others.append(task)
                continue
            }
            if !tables.isUnreached(old) || isMutant("CUT_OFF_CLUSTER_WAITS") {
                guarded.append(task)
            } else if !tables.mayStay(beside: old) || !isOpen(loads[index].id, to: task) {
                others.append(task)
            } else if loads.contains(where: { !health.cutOff.contains($0.id) && isOpen($0.id, to: task) }) {
                guarded.append(task)
            } else if !placeByPaths(task, on: index), !placeAtHome(task) {
                assign(task, to: index)
            }
        }
        needsReach = true
        placeAll(guarded)
        needsReach = false
        return others
    }

    /// Whether the node has room for the task, and its version does not keep failing there.
    func isOpen(_ node: NodeID, to task: ClusterTask) -> Bool {
        guard let index = loads.position(of: node) else { return false }
        return obstacle(to: task, index) == nil && !candidate(ServiceVersion(of: task), index).isFailing
    }

    /// Replicas whose common volumes do not exist yet come last and one by one, so that each can join an earlier task.
    mutating func placeAll(_ tasks: [ClusterTask]) {
        placeAtOnce(tasks.filter { commonPlaces[$0.serviceID] != .open })
        let joining = tasks.filter { commonPlaces[$0.serviceID] == .open }
        for task in joining.sorted(by: { ($0.slot, $0.id) < ($1.slot, $1.id) }) where !batch.isFull {
            joinFirstReplica(task)
            placeAtOnce([task])
        }
    }

    private mutating func placeAtOnce(_ tasks: [ClusterTask]) {
        var groups: [ServiceVersion: [ClusterTask]] = [:]
        for task in tasks where !awaitsMove(task) {
            preferReturnedData(for: task)
            if awaitsPathsOfSidecars(task) || placeByPaths(task) { continue }
            if task.nodeID == nil {
                if placeAtHome(task) || placePreferred(task) || placeWithSidecars(task) { continue }
                groups[ServiceVersion(of: task), default: []].append(task)
            } else {
                placeFixed(task)
            }
        }
        // Services with a required affinity are placed after the others.
        for follows in [false, true] {
            let chosen = groups.filter { (companies[$0.key.service]?.wanted.isEmpty == false) == follows }
            placeInTurns(chosen.mapValues { group in group.sorted { ($0.slot, $0.id) < ($1.slot, $1.id) }[...] })
        }
    }

    /// Places services round-robin, those with the fewest tasks first, so that each gets a share of scarce room. If one
    /// took all the room on a returning node, all its tasks might end up there and be lost with that node.
    private mutating func placeInTurns(_ groups: [ServiceVersion: ArraySlice<ClusterTask>]) {
        let isAlone = groups.count < 2
        let ordered =
            isAlone ? Array(groups.keys) : groups.keys.map { (loads.tasks(of: $0.service), $0) }.sorted(by: <).map(\.1)
        var left = groups
        // Tasks per service and turn. The share doubles, since a turn may have to look at all nodes.
        var share = isAlone ? Int.max : 1
        while !left.isEmpty {
            for version in ordered {
                guard let group = left[version] else { continue }
                let rest = place(group, version, atMost: share)
                left[version] = rest.isEmpty ? nil : rest
            }
            share = min(share, Int.max / 2) * 2
        }
    }

    /// The obstacles to placing another task of the service, with node counts; nil if it can be placed.
    public func obstacles(to demand: Demand, of service: ServiceID, on only: NodeID? = nil) -> [Filter: Int]? {
        explanation(of: demand, of: service, on: only)?.counts
    }

    /// Why another task of the service cannot be placed now; nil if it can.
    public func explanation(of demand: Demand, of service: ServiceID, on only: NodeID? = nil) -> PlacementExplanation? {
        var refusals: [PlacementExplanation.Refusal] = []
        for index in only == nil ? loads.indices : loads.position(of: only).map({ $0..<$0 + 1 }) ?? 0..<0 {
            guard let obstacle = obstacle(to: demand, of: service, index) else { return nil }
            refusals.append(.init(loads[index].node, obstacle))
        }
        return PlacementExplanation(refusals: refusals)
    }

    /// Why the task would wait if it were scheduled now; nil if it would get a node.
    func lackOfRoom(for task: ClusterTask) -> String? {
        let task = tables.withoutOpenPorts(task)
        if task.nodeID == nil {
            let isBound = tables.services[task.serviceID]?.volumeBindings.isEmpty == false
            let verdict = tables.placement(of: task, isBound ? VolumeUsers(tables) : nil).verdict
            if case .wait(let wait) = verdict { return wait.text }
            if case .on(let home) = verdict, let index = loads.position(of: home) {
                return tables.reasonToWait(task, for: loads[index].node, obstacle(to: task, index))?.text
            }
        }
        let hasPlace = loads.indices.contains { index in
            (task.nodeID == nil || task.nodeID == loads[index].id) && obstacle(to: task, index) == nil
        }
        return hasPlace ? nil : explanation(for: task)
    }

    /// Whether the node would take the task once these other tasks on it have ended.
    public func fits(_ task: ClusterTask, on node: NodeID, without others: [ClusterTask]) -> Bool {
        guard let index = loads.position(of: node) else { return false }
        var round = self
        round.loads.replace(at: index, by: loads[index].without(others))
        return round.obstacle(to: tables.withoutOpenPorts(task), index) == nil
    }

    /// Why this task finds no node.
    private func explanation(for task: ClusterTask) -> String {
        let refusals = loads.indices.compactMap { index in
            obstacle(to: task, index).map { PlacementExplanation.Refusal(loads[index].node, $0) }
        }
        let note = task.spec.placement.avoidsManagers ? "; confined tasks do not run on managers" : ""
        return PlacementExplanation(refusals: refusals).description + (companies[task.serviceID]?.fault ?? "") + note
            + noteOnOwner + noteOnPaths(of: task)
    }

    /// A message suffix about the task's predecessor.
    private func noteOnPredecessor(of task: ClusterTask) -> String {
        let hasNoLimit =
            needsReach
            && health.cutOff.contains { loads.position(of: $0).flatMap { obstacle(to: task, $0) } == .cutOff }
        if !hasNoLimit, let note = tables.noteOnHandover(to: task, now: now) { return note }
        return needsReach || predecessors.of(task).contains(where: \.isInPlace) ? "; the old task runs on" : ""
    }

    private func obstacle(to demand: Demand, of service: ServiceID, _ index: Int) -> PlacementObstacle? {
        let isLimited = demand.placement.maxReplicasPerNode > 0
        return demand.reason(on: loads[index], replicas: isLimited ? loads[index].replicas(of: service) : 0)
            ?? lackOfOwner(index)
            ?? companies[service]?.obstacle(on: loads[index])
            ?? (needsReach && health.cutOff.contains(loads[index].id) ? .cutOff : nil) ?? obstacleOfPaths(index)
    }

    /// The obstacle for a task, counting the resources of the predecessors it waits for as free.
    func obstacle(to task: ClusterTask, _ index: Int) -> PlacementObstacle? {
        let former = predecessors.of(task, on: loads[index].id)
        if former.isEmpty { return obstacle(to: Demand(task), of: task.serviceID, index) }
        let load = loads[index].without(former)
        return Demand(task).reason(on: load, replicas: load.replicas(of: task.serviceID))
            ?? lackOfOwner(index)
            ?? companies[task.serviceID]?.obstacle(on: load) ?? obstacleOfPaths(index)
    }

    /// The obstacle on the one node that a task should run on, where it takes spare ports if necessary.
    func obstacle(to task: ClusterTask, boundTo index: Int) -> PlacementObstacle? {
        let found = obstacle(to: task, index)
        guard found?.filter == .hostPorts, sparePorts.mayRenumber(task) else { return found }
        return obstacle(to: tables.withoutOpenPorts(task), index)
    }

    /// The predecessor's node, if the task fits there only by taking over the predecessor's resources.
    private func candidateInPlace(of task: ClusterTask) -> Candidate? {
        let former = predecessors.of(task)
        if former.isEmpty { return nil }
        let places = Set(former.compactMap(\.nodeID)).compactMap(loads.position)
        let open = places.filter {
            obstacle(to: Demand(task), of: task.serviceID, $0) != nil && obstacle(to: task, $0) == nil
        }
        return open.map { candidate(ServiceVersion(of: task), $0) }.min()
    }

    /// Places a global service's task, whose node was fixed at creation.
    mutating func placeFixed(_ task: ClusterTask) {
        guard let index = loads.position(of: task.nodeID) else { return }
        if let obstacle = obstacle(to: task, boundTo: index) {
            let fault = obstacle.filter == .affinity ? companies[task.serviceID]?.fault ?? "" : ""
            let refusal = PlacementExplanation.Refusal(loads[index].node, obstacle)
            let text = PlacementExplanation(refusals: [refusal]).description + fault
            batch.explain(task, text + noteOnPredecessor(of: task), now: now)
        } else {
            assign(task, to: index)
        }
    }

    /// Assigns the task to the node with its volumes, or records why it waits. Returns false if the task has no home or
    /// that node was removed.
    mutating func placeAtHome(_ task: ClusterTask) -> Bool {
        if let wait = data[task.id]?.wait {
            let cause = Cause(wait.cause, subject: wait.volume)
            batch.explain(task, wait.text + noteOnPredecessor(of: task), cause, now: now)
            return true
        }
        guard let index = loads.position(of: data[task.id]?.home) else { return false }
        if isMutant("ALL_NODES_AWAITED"), loads.contains(where: { $0.node.status.state == .down }) { return true }
        if let reason = tables.reasonToWait(task, for: loads[index].node, obstacle(to: task, boundTo: index))
            ?? formerWriter(before: task)?.awaited
        {
            batch.explain(task, reason.text, reason.cause, now: now)
        } else {
            assign(task, to: index)
        }
        return true
    }

    /// A task on another node that must end before this one gets the data that a user has chosen, or the same data
    /// under another name. On the task's own node, the agent keeps the two apart.
    private mutating func formerWriter(before task: ClusterTask) -> FormerWriter? {
        guard let data = data[task.id], !data.bindings.isEmpty else { return nil }
        // `RestartsLoop` holds back only the tasks that are not to run yet.
        if task.desiredState == .running {
            var bound = task
            (bound.nodeID, bound.volumeBindings) = (data.home, data.bindings)
            if let lost = tables.lostPredecessor(of: bound) { return lost }
        }
        guard data.isChosenByUser else { return nil }
        let lineages = Set(data.bindings.map(\.identity.lineage))
        for writer in tables.formerWriters(in: [.init(of: task)], of: lineages)
        where writer.node.id != data.home && !writer.task.isActive {
            if let end = writer.end(now: now, steadySince: steadySince) {
                if end <= now { continue }
                wakeAt = min(end, wakeAt ?? end)
            }
            return writer
        }
        return nil
    }

    /// Assigns the task to its preferred node, or lets it wait for that node. Returns false if it has no such node or
    /// cannot use it, so that the task is placed normally.
    mutating func placePreferred(_ task: ClusterTask) -> Bool {
        guard let index = loads.position(of: task.preferredNode ?? data[task.id]?.preferredHome) else { return false }
        if let obstacle = obstacle(to: task, boundTo: index) {
            guard task.preferredNode == nil, let text = reasonToWait(task, forPreferred: index, obstacle) else {
                return false
            }
            let name = loads[index].node.hostname
            batch.explain(task, text, Cause(TaskCause.volumeNodeUnavailable, subject: name), now: now)
            return true
        }
        // Avoid a node on which this version keeps failing; other nodes may work.
        if task.preferredNode == nil, case let home = candidate(ServiceVersion(of: task), index), home.isFailing,
            home.handicap == .rejecting || tables.mayLeave(failing: task, on: home.node)
        {
            return false
        }
        assign(task, to: index)
        return true
    }

    private mutating func reasonToWait(_ task: ClusterTask, forPreferred index: Int, _ obstacle: PlacementObstacle)
        -> String?
    {
        let node = loads[index].node
        if isHeldByPredecessor(index, of: task, obstacle) {
            return "its volumes are on node \(node.hostname), which \(obstacle) until the task before it has ended"
        }
        guard tables.services[task.serviceID]?.spec.hasReplicaVolumes == true else { return nil }
        let isCovered = covered[task.serviceID] ?? isCovered(task.serviceID)
        covered[task.serviceID] = isCovered
        let wait = ReplicaWait(of: task, for: node, tables, now: now, steadySince: steadySince, isCovered: isCovered)
        if let end = wait?.end { wakeAt = min(end, wakeAt ?? end) }
        return wait?.text
    }

    /// Whether a replica is on a node in service, or returns to one. It need not serve yet: when the machines of a
    /// cluster start, the first one must not get all replicas.
    private func isCovered(_ service: ServiceID) -> Bool {
        tables.activeTasks(of: service).contains { task in
            let node =
                task.nodeID ?? data[task.id]?.preferredHome ?? tables.lastContainer(in: TaskSlot(of: task))?.nodeID
            return node.flatMap { tables.nodes[$0] }?.isInService == true
        }
    }

    /// The node of the services with which the task shares files. The first of them gets a node that suits them all.
    mutating func placeOfGroup(of task: ClusterTask) -> Int? {
        guard let service = tables.services[task.serviceID], SharedFiles(of: service.spec) != nil else { return nil }
        let sharing = sharing ?? SharingServices(tables)
        self.sharing = sharing
        let (others, constraints) = sharing.group(of: service)
        let version = ServiceVersion(of: task)
        for other in others {
            guard let index = loads.position(of: newPlaces[other] ?? tables.lastPlace(of: other)) else { continue }
            if isOpen(loads[index].id, to: task), candidate(version, index).handicap != .rejecting { return index }
        }
        if constraints.isSubset(of: task.spec.placement.constraints) { return nil }
        let fitting = loads.indices.filter { index in
            constraints.allSatisfy { $0.isSatisfied(by: loads[index].node) } && isOpen(loads[index].id, to: task)
        }
        return fitting.map { candidate(version, $0) }.min()?.index
    }

    /// Whether the node lacks only room or ports that the slot's previous task may still hold there.
    func isHeldByPredecessor(_ index: Int, of task: ClusterTask, _ obstacle: PlacementObstacle) -> Bool {
        guard [.resources, .hostPorts, .maxReplicas].contains(obstacle.filter) else { return false }
        return tables.tasks(in: TaskSlot(of: task)).contains {
            $0.id != task.id && $0.nodeID == loads[index].id && !$0.isActive && $0.takesResources
        }
    }

    /// - Parameters:
    ///   - limit: the maximum number of tasks to place.
    ///   - renumbers: whether the tasks take spare ports, because they found no node with their own.
    /// - Returns: the tasks left over at the limit.
    mutating func place(
        _ group: ArraySlice<ClusterTask>, _ version: ServiceVersion, atMost limit: Int, renumbers: Bool = false
    ) -> ArraySlice<ClusterTask> {
        guard let first = group.first else { return [] }
        func filtered(_ task: ClusterTask) -> ClusterTask { renumbers ? tables.withoutOpenPorts(task) : task }
        let demand = Demand(filtered(first))
        if group.count == 1, let index = loads.position(of: tables.placeOfComingVolumes(of: first, comingVolumes)) {
            if obstacle(to: demand, of: version.service, index) == nil {
                assign(first, to: index)
                return []
            }
            if let text = tables.reasonToWait(first, forComingVolumesOn: loads[index].node) {
                batch.explain(first, text, now: now)
                return []
            }
        }
        if group.count == 1, let index = placeOfGroup(of: first) {
            assign(first, to: index)
            return []
        }
        loads.rank()
        var search = Search(version: version, demand: demand)
        var explanation: String?
        let mayRenumber = !renumbers && sparePorts.mayRenumber(first)
        var unplaced: [ClusterTask] = []
        for (index, task) in zip(group.indices, group) {
            if batch.isFull { return [] }
            if explanation == nil, unplaced.isEmpty, index - group.startIndex == limit { return group[index...] }
            let own = candidateInPlace(of: filtered(task))
            extend(&search, toAll: own != nil)
            if let best = search.tree.take(or: own) {
                assign(task, to: best.index)
                if obstacle(to: demand, of: version.service, best.index) == nil {
                    search.tree.put(candidate(version, best.index))
                }
            } else if mayRenumber {
                unplaced.append(task)
            } else {
                let text = explanation ?? self.explanation(for: filtered(task))
                explanation = text
                batch.explain(task, text + noteOnPredecessor(of: task), now: now)
            }
        }
        return place(unplaced[...], version, atMost: limit, renumbers: true)
    }

    /// The nodes that one turn of a service has looked at.
    private struct Search {
        let version: ServiceVersion
        let demand: Demand
        var tree: SpreadTree
        /// The position in the ranking of the first node that is not in the tree.
        var next = 0
        /// The fewest tasks of the service on a node in the tree that has room, or may get some.
        var fewest = Int.max

        init(version: ServiceVersion, demand: Demand) {
            (self.version, self.demand, tree) = (version, demand, SpreadTree(preferences: demand.placement.spread))
        }
    }

    /// Adds nodes to the tree, emptiest first, until none of the others can be better than its best. So a placement
    /// looks at the nodes that have the service's tasks or refuse it, and not at all.
    private mutating func extend(_ search: inout Search, toAll: Bool) {
        let (version, service) = (search.version, search.version.service)
        let needsAll = toAll || !search.demand.placement.spread.isEmpty
        let floor = floors[version] ?? 0
        while search.next < loads.count {
            let rank = loads.ranking[search.next]
            let index = rank.index
            let bound = Candidate(
                isFailing: false, handicap: .healthy, serviceTasks: floor, suspicion: .clear, drawbacks: 0,
                occupancy: rank.occupancy, totalTasks: rank.totalTasks, node: loads[index].id, index: index)
            if !needsAll, let best = search.tree.best, best < bound {
                return invariant(isBest(best, search), "node \(best.node) is not the best for service \(service)")
            }
            let obstacle = obstacle(to: search.demand, of: service, index)
            let tasks = loads[index].tasks(of: service)
            if obstacle?.filter.concernsLoad ?? true { search.fewest = min(search.fewest, tasks) }
            search.tree.add(
                loads[index].node, index: index, serviceTasks: tasks,
                candidate: obstacle == nil ? candidate(version, index) : nil)
            search.next += 1
            if search.next == loads.count { floors[version] = search.fewest }
        }
    }

    private func isBest(_ best: Candidate, _ search: Search) -> Bool {
        !loads.indices.contains {
            obstacle(to: search.demand, of: search.version.service, $0) == nil && candidate(search.version, $0) < best
        }
    }

    func candidate(_ version: ServiceVersion, _ index: Int) -> Candidate {
        let (handicap, suspicion) = health.verdict(on: loads[index].id, for: version, now: now)
        return Candidate(
            isFailing: loads[index].failures(of: version, now: now) >= OrchestrationLimits.failuresPerNode,
            handicap: handicap, serviceTasks: loads[index].tasks(of: version.service), suspicion: suspicion,
            drawbacks: companies[version.service]?.drawbacks(on: loads[index]) ?? 0,
            occupancy: loads[index].occupancy,
            totalTasks: loads[index].taskCount, node: loads[index].id, index: index)
    }

    mutating func assign(_ task: ClusterTask, to index: Int) {
        let bindings = data[task.id]?.bindings ?? []
        if awaitsBackup(task, on: index, bindings: bindings) { return }
        var task = task
        let former = predecessors.of(task, on: loads[index].id)
        guard let ports = task.ports.isEmpty ? [] : sparePorts.ports(of: task, on: loads[index].without(former)) else {
            let range = OrchestrationLimits.dynamicPorts
            let text = "no port from \(range.lowerBound) to \(range.upperBound) is free on node "
            return batch.explain(task, text + loads[index].node.hostname, now: now)
        }
        let generic = task.spec.reservations.generic
        let resources = generic.isEmpty ? [] : loads[index].without(former).share(for: generic)
        let dataTime = data[task.id]?.dataTime
        task.change {
            $0.nodeID = loads[index].id
            $0.status.state = .assigned
            $0.status.timestamp = now
            $0.status.message = "scheduler assigned task to node"
            $0.status.error = ""
            $0.status.cause = nil
            $0.genericResources = resources
            $0.dataTime = dataTime
            $0.volumeBindings = bindings
            $0.ports = ports
            $0.ownerTask = joined?.id
        }
        loads.change(at: index, for: task.serviceID) { $0.add(task) }
        if !former.isEmpty { shareRoom(of: task) }
        for mount in task.spec.container.mounts {
            newPlaces[task.serviceID] = loads[index].id
            if let name = mount.folderName { comingVolumes[name] = loads[index].id }
        }
        let records = claimFolders(of: &task, on: loads[index].id)
        batch.add([.update(task)] + records)
    }
}

extension SchedulingRound {
    /// Each node's suitability for one more task like this one, ordered by node id.
    public func outlook(for task: ClusterTask) -> [SpreadBalance.Place] {
        loads.indices.map { outlook(for: task, at: $0) }
    }

    /// The nodes that fit one more task like this one, also those on which its version keeps failing.
    func fittingNodes(for task: ClusterTask) -> [Candidate] {
        loads.indices.filter { obstacle(to: Demand(task), of: task.serviceID, $0) == nil }
            .map { candidate(ServiceVersion(of: task), $0) }
    }

    public func outlook(for task: ClusterTask, at index: Int) -> SpreadBalance.Place {
        let candidate = candidate(ServiceVersion(of: task), index)
        let isOpen = obstacle(to: Demand(task), of: task.serviceID, index) == nil && !candidate.isFailing
        let isWrong = companies[task.serviceID]?.obstacle(on: loads[index]) != nil
        return SpreadBalance.Place(
            node: loads[index].node, spread: task.spec.placement.spread,
            tasks: loads[index].tasks(of: task.serviceID),
            candidate: isOpen ? candidate : nil, handicap: candidate.handicap, isWrong: isWrong)
    }

    /// Counts a task that is about to be assigned to a node.
    public mutating func expect(_ task: ClusterTask, on node: NodeID) {
        guard let index = loads.position(of: node) else { return }
        var task = task
        task.genericResources = loads[index].share(for: task.spec.reservations.generic)
        loads.change(at: index, for: task.serviceID) { $0.add(task) }
    }

    /// Stops counting a task that is about to stop towards its service. Its resources stay reserved.
    public mutating func release(_ task: ClusterTask) {
        guard let index = loads.position(of: task.nodeID), released.insert(task.id).inserted else { return }
        loads.change(at: index, for: task.serviceID) { $0.release(task) }
    }
}

extension ClusterTables {
    /// A message suffix that says until when the predecessor on a drained node keeps running.
    fileprivate func noteOnHandover(to task: ClusterTask, now: Timestamp) -> String? {
        guard tasks(in: TaskSlot(of: task)).contains(where: { $0.id != task.id && isDrained($0) }) else { return nil }
        let end = task.meta.createdAt + OrchestrationLimits.drainHandoverTimeout
        return "; the one before it, whose node is drained, runs on until \(end.clockTime(seenAt: now)) at the latest"
    }
}
