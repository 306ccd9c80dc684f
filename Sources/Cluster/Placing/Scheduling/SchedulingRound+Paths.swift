import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Primitives

/// The part of a round's state that concerns binds and devices.
struct RoundFolders {
    /// The records of binds, including those of this round; nil until a task needs them.
    var records: [StoredVolume]?
    var plans: [TaskID: PathPlan] = [:]
    /// The plans that all replicas of a version share, and the versions that await answers for one.
    var shared: [ServiceVersion: PathPlan] = [:]
    var unanswered: Set<ServiceVersion> = []
    /// The only nodes that take the task which is being placed; nil for all.
    var allowed: Set<NodeID>?
    /// The best nodes by their paths for the tasks that share a network namespace.
    var suitable: [TaskID: Set<NodeID>] = [:]
}

/// Places tasks by the nodes' answers about their binds and devices.
extension SchedulingRound {
    /// Assigns the task or lets it wait. Returns false if its paths are the same everywhere.
    ///
    /// - Parameter chosen: the only node for a task without a home.
    mutating func placeByPaths(_ task: ClusterTask, on chosen: Int? = nil) -> Bool {
        guard paths.isEnabled, let service = tables.services[task.serviceID],
            !task.spec.container.mounts.isEmpty || !task.spec.container.host.devices.isEmpty
                || service.spec.labels[SharingGroup.label] != nil
        else { return false }
        let needs = PathNeed.all(of: task.spec.container, in: service.spec)
        let hints = pathsOfGroup(of: service)
        guard task.nodeID == nil ? !needs.isEmpty || !hints.isEmpty : needs.contains(where: { $0.creation == .once })
        else { return false }
        let version = ServiceVersion(of: task)
        if batch.isFull || folders.unanswered.contains(version) { return true }
        defer { folders.allowed = nil }
        let fixed = fixedPlace(of: task) ?? chosen
        let candidates = fixed.map { $0..<$0 + 1 } ?? loads.indices
        // No node is asked while the task waits for another reason.
        guard candidates.contains(where: { obstacle(to: task, boundTo: $0) == nil }) else {
            folders.allowed = []
            placeAlone(task) { _ in [] }
            return true
        }
        // The first of the replicas that share folders is placed like a single one, and the others join it.
        let isFirst = isFirstReplica(task)
        let isShared = fixed == nil && !isFirst && !needs.contains { $0.isOfSlot || $0.source.contains("{{") }
        var (plan, answers) = (isShared ? folders.shared[version] : nil, PathSurvey.Answers())
        if plan == nil { (plan, answers) = survey(needs, and: hints, of: task, service.spec, only: fixed) }
        guard let plan else {
            if isShared { folders.unanswered.insert(version) }
            return true
        }
        if isShared, !plan.creates { folders.shared[version] = plan }
        if let first = plan.waits.first, !plan.allowed.keys.contains(where: { tables.nodes[$0]?.isAvailable == true }) {
            explain(
                plan.waits.first(where: \.isTransient) ?? plan.waits.first { $0.reason != .elsewhere } ?? first,
                to: task, plan)
            return true
        }
        // A rebalance would replace the task on its present node again and again. It stops when this one finds none.
        if let target = task.preferredNode.flatMap({ tables.nodes[$0] }), fixed == nil, plan.allowed[target.id] == nil,
            tables.tasks(in: TaskSlot(of: task)).contains(where: {
                $0.awaitsSuccessor && $0.isActive && $0.status.isServing
            })
        {
            batch.explain(task, "node \(target.hostname) \(PlacementObstacle.lacksPath)", now: now)
            return true
        }
        folders.plans[task.id] = plan
        // The slot's last task must not draw this one back to a folder that it was released from.
        if service.spec.isSticky, let last = data[task.id]?.claims[.folder],
            plan.rules.contains(where: { $0.hasLeft(last) })
        {
            data[task.id]?.claims[.folder] = nil
        }
        let isRanked =
            service.spec.mode == .replicated(1) || isFirst || task.isOfJob || plan.creates
            || service.spec.isSticky && plan.rules.contains(where: \.isReleased)
        if !isRanked, plan.allowed.count == loads.count { return false }
        folders.allowed = Set(plan.allowed.keys)
        placeAlone(task) { node in
            let states: [PathState] = hints.compactMap { answers[node]?[$0] }
            let (filled, depth) = (states.count { $0.content == .filled }, states.reduce(0) { $0 + Int($1.depth) })
            return isRanked ? plan.merit(of: node) + [filled, depth] : []
        }
        return true
    }

    /// Fills in ``RoundFolders/suitable`` for tasks without a node. Returns false while answers are outstanding.
    mutating func surveyPaths(of tasks: [ClusterTask]) -> Bool {
        var isComplete = true
        for task in tasks where paths.isEnabled && folders.suitable[task.id] == nil {
            guard let service = tables.services[task.serviceID] else { continue }
            let (needs, hints) = (PathNeed.all(of: task.spec.container, in: service.spec), pathsOfGroup(of: service))
            if needs.isEmpty, hints.isEmpty { continue }
            guard let plan = survey(needs, and: hints, of: task, service.spec, only: fixedPlace(of: task)).0 else {
                isComplete = false
                continue
            }
            let open = plan.allowed.keys.filter { tables.nodes[$0]?.isAvailable == true }
            let filled = open.map { node in plan.rules.count { $0.state(on: node).content == .filled } }
            let least = service.spec.mode == .replicated(1) ? filled.max() ?? 0 : 0
            folders.suitable[task.id] = Set(zip(open, filled).filter { $0.1 >= least }.map(\.0))
        }
        return isComplete
    }

    func obstacleOfPaths(_ index: Int) -> PlacementObstacle? {
        folders.allowed?.contains(loads[index].id) == false ? .lacksPath : nil
    }

    /// The node of a global task, or the one that has or gets the task's volumes.
    private func fixedPlace(of task: ClusterTask) -> Int? {
        if let index = loads.position(of: task.nodeID ?? data[task.id]?.home) { return index }
        guard tables.services[task.serviceID]?.spec.mode == .replicated(1), data[task.id]?.preferredHome == nil,
            let index = loads.position(of: tables.placeOfComingVolumes(of: task, comingVolumes))
        else { return nil }
        return obstacle(to: task, boundTo: index) == nil ? index : nil
    }

    /// The files that other services need, which must follow this one to its node.
    private func pathsOfGroup(of service: Service) -> [String] {
        // A deployer must not learn from the placement which files a node has.
        service.spec.task.isConfined ? [] : SharingGroup(labels: service.spec.labels)?.paths ?? []
    }

    /// - Returns: no plan while answers are outstanding.
    private mutating func survey(
        _ needs: [PathNeed], and hints: [String], of task: ClusterTask, _ spec: ServiceSpec, only fixed: Int?
    ) -> (PathPlan?, PathSurvey.Answers) {
        let (tables, demand) = (tables, Demand(task))
        let records = folders.records ?? tables.storedVolumes { $0.folder != nil }
        folders.records = records
        let fitting =
            task.nodeID.map { [$0] }
            ?? loads.filter { $0.node.status.wasSeen && demand.mismatch(with: $0.node) == nil }.map(\.id)
        let place = findCommonPlace(of: task.serviceID)
        let replicasNode = place.isOfFolders && fixed == nil ? nodeOfReplicas(beside: task) : nil
        var rules = needs.map {
            FolderRule(
                $0, of: task, spec, fitting: fitting, records: records, place: place, replicasNode: replicasNode,
                tables, now: now)
        }
        var questions: [NodeID: Set<String>] = [:]
        for node in fitting { questions[node] = Set(hints) }
        for (node, path) in rules.flatMap(\.questions) { questions[node, default: []].insert(path) }
        questions = questions.filter { tables.nodes[$0.key]?.status.state == .ready }
        let (answers, isFinal) = paths.answers(about: questions, for: task.id, now: now)
        for index in rules.indices { rules[index].take(answers) }
        let only = fixed.map { loads[$0].id }
        let candidates = only.map { [$0] } ?? fitting
        // Neither a silent node nor a copy delays a task that returns to its files.
        if spec.mode == .replicated(1) || isFirstReplica(task),
            let home = only ?? task.preferredNode ?? data[task.id]?.preferredHome,
            isOpen(home, to: task), rules.allSatisfy({ $0.state(on: home).content == .filled }),
            case let plan = PathPlan(rules, among: [home]), plan.waits.isEmpty
        {
            return (isFinal ? PathPlan(rules, among: candidates) : plan, answers)
        }
        guard isFinal else { return (nil, answers) }
        questions = [:]
        for (node, path) in rules.flatMap({ $0.comparisons(among: candidates) }) {
            questions[node, default: []].insert(path)
        }
        if !questions.isEmpty {
            let inventories = paths.answers(about: questions, for: task.id, isOfInventories: true, now: now)
            guard inventories.isFinal else { return (nil, answers) }
            for index in rules.indices { rules[index].inventories = inventories.answers }
        }
        return (PathPlan(rules, among: candidates), answers)
    }

    /// - Parameter merit: ranks the nodes for a task that neither volumes nor other services draw to one.
    private mutating func placeAlone(_ task: ClusterTask, merit: (NodeID) -> [Int]) {
        if task.nodeID != nil { return placeFixed(task) }
        if placeAtHome(task) || placePreferred(task) || placeWithSidecars(task) { return }
        let open = (folders.allowed ?? []).filter { isOpen($0, to: task) }
        let companion = placeOfGroup(of: task).map { loads[$0].id }
        if let best = open.map(merit).max(by: { $0.lexicographicallyPrecedes($1) }), companion == nil {
            folders.allowed = open.filter { merit($0) == best }
        }
        _ = place([task], ServiceVersion(of: task), atMost: 1)
    }

    private mutating func explain(_ wait: FolderWait, to task: ClusterTask, _ plan: PathPlan) {
        var text = "was removed"
        if let index = loads.position(of: wait.node) {
            let isSilent = plan.rules.contains { $0.state(on: wait.node).content == .unknown }
            text =
                obstacle(to: task, boundTo: index)?.description
                ?? (isSilent ? "has not answered" : "lacks its other folders or volumes")
        }
        let rules = plan.rules.filter { $0.path(on: wait.node) == wait.path }
        text = wait.text(
            for: task.serviceName, obstacle: text, creates: rules.contains { $0.need.creation != .never },
            isFile: rules.contains { $0.need.expectsFile || $0.state(on: wait.node).isFile })
        text += noteOnOtherPaths(than: wait, of: task, plan)
        if let folder = tables.awaitedFolder(around: wait.path) {
            let node = wait.reason == .onlyInBackup ? wait.hostname + "/" : ""
            text += "; \(Remedy.restoreVolume(node + folder)) brings its backup back"
        }
        // The cause would cancel a move of the task's volumes.
        if wait.isTransient, task.status.cause != .folderUnavailable { return batch.explain(task, text, now: now) }
        batch.explain(task, text, wait.cause, now: now)
    }

    /// A message suffix about what else the task needs to leave the node of the folder.
    private func noteOnOtherPaths(than wait: FolderWait, of task: ClusterTask, _ plan: PathPlan) -> String {
        let open = loads.map(\.id).filter { $0 != wait.node && isOpen($0, to: task) }
        if let node = open.first(where: { !plan.barred.contains($0) && !plan.missingPaths(on: [$0]).isEmpty }) {
            return "; node \(tables.nodes[node]?.hostname ?? "") lacks only \(plan.missingPaths(on: [node]).pathList)"
        }
        let alike = plan.waits.filter { $0.reason == wait.reason && $0.node == wait.node && $0.path != wait.path }
        let note = alike.isEmpty ? "" : "; the same goes for \(alike.map(\.path).pathList)"
        return note + plan.noteOnMissingPaths(on: open)
    }

    /// A message suffix for a task that no node takes.
    func noteOnPaths(of task: ClusterTask) -> String {
        let available = loads.filter(\.node.isAvailable).map(\.id)
        guard let paths = folders.plans[task.id]?.missingPaths(on: available), !paths.isEmpty else { return "" }
        return "; its node must have \(paths.pathList)"
    }

    /// Gives an assigned task its order to create folders, and returns the changes of their records.
    mutating func claimFolders(of task: inout ClusterTask, on node: NodeID) -> [Change] {
        guard let plan = folders.plans[task.id] else { return [] }
        let known = folders.records ?? []
        let (created, all) = plan.assignment(of: task, to: node, among: known, now: now)
        task.change { $0.createdFolders = created }
        // A round writes each record once.
        let records = all.filter { new in known.first { $0.id == new.id } == tables.volumes[new.id] }
        folders.records = known.filter { old in !records.contains { $0.id == old.id } } + records
        return records.map(tables.storing)
    }
}
