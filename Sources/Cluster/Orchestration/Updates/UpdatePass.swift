import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// One step of one service's update.
struct UpdatePass {
    let service: Service
    let tables: ClusterTables
    var progress: UpdateProgress
    let now: Timestamp
    var batch: ChangeBatch
    /// Slots whose new task could start, but whose old task stays because too many other slots do not serve.
    private var heldBack = 0
    /// Whether an old task stays only for a round trip. The next slot waits too, because it may need that task's room.
    private var awaitsReach = false
    /// A new task that could start, but whose old one stays until other members of its ``MemberGroup`` are back.
    private var awaitingMembers: ClusterTask?
    /// Whether this pass stops such a member, which ends that wait.
    private var hasTakenTurn = false

    init(
        service: Service, tables: ClusterTables, progress: UpdateProgress, now: Timestamp, batch: consuming ChangeBatch
    ) {
        (self.service, self.tables, self.progress, self.now, self.batch) = (service, tables, progress, now, batch)
    }

    private var config: UpdateConfig { service.updateConfig }
    private var parallelism: Int { config.parallelism == 0 ? .max : Int(clamping: config.parallelism) }

    /// - Parameter trial: nil unless the service tests a canary.
    mutating func run(_ trial: inout CanaryTrial?, _ reach: inout ReachChecks, _ random: inout SeededRandom) {
        if recordPorts() || retireCanaries() { return }
        dropSuperseded()
        guard service.isRollingOut else {
            if undoLateCrashes() { return }
            if service.isUpdatePaused { keepFormerVersion(&random) } else { relievePredecessors() }
            finishTransitions(&reach, toleratingFailures: false)
            if progress.slots.contains(where: \.isUntouched), !service.isUpdatePaused {
                write(.updating, "update in progress", startedAt: now)
            }
            return
        }
        if let update = service.update, update.startedAt > now {
            // `startedAt` comes from a clock ahead of this one. Reset it, or no task and no failure would count as part
            // of this update.
            return write(update.state, update.message, startedAt: now, isCanary: update.isCanary)
        }
        if var current = trial {
            testCanary(&current, &random)
            trial = current
            return
        }
        if acceptMaintenance() || dropUndone(&random) { return }
        let failures = progress.failures
        // A rejection may be the node's fault, so another failure says more about the version.
        if let failed = failures.first(where: { !$0.isRejected }) ?? failures.first, isTooMuch(failures.count),
            !isPausePostponed, stop(because: failed)
        {
            return
        }
        if vacateHomes(&random) || fallBackToStopFirst(&random) { return }
        relievePredecessors()
        finishTransitions(&reach, toleratingFailures: true, keepingFailed: isTooMuch(failures.count))
        if let task = awaitingMembers { return awaitMembers(since: task.meta.createdAt) }
        if hasTakenTurn, !service.isRollingBack { return write(.updating, "update in progress") }
        if !awaitsReach { startBatch(&random) }
        completeIfDone()
    }

    /// Unlike a drain, an update can be given up, so it pauses at the end of its wait.
    private mutating func awaitMembers(since start: Timestamp) {
        let (kind, limit) = (service.isRollingBack ? "rollback" : "update", DrainDelay.startTimeout)
        let members = "the other members of \(service.spec.memberGroup ?? "")"
        guard start.past(at: now) + limit <= now else {
            return write(.updating, "\(kind) in progress: waiting for \(members), for up to \(limit.inWords)")
        }
        pause(
            because: "\(members) were not all ready within \(limit.inWords): bring them back and repeat it, or remove "
                + "x-quorum (the label \(MemberGroup.label))")
    }

    private mutating func pause(because reason: String) {
        write(
            service.isRollingBack ? .rollbackPaused : .paused,
            "\(service.isRollingBack ? "rollback" : "update") paused, because \(reason)",
            cause: Cause(UpdateCause.other, subject: ""))
    }

    /// Whether a member has to wait before it stops without a prepared successor, which would show its claim to the others.
    private mutating func awaitsTurnWithoutSuccessor() -> Bool {
        guard service.spec.memberGroup != nil, let budget = service.spec.disruptionBudget else { return false }
        if tables.absentReplicas(of: service, besides: nil).count >= budget {
            let steps = progress.slots.flatMap(\.current).map(\.meta.createdAt)
            awaitMembers(since: steps.reduce(service.update?.startedAt ?? now) { max($0, $1) })
        } else if batch.count == 0 {
            // Otherwise this run may have stopped another member, which the tables do not show yet.
            return false
        }
        progress.wake(at: now + OrchestrationLimits.drainBudgetInterval)
        return true
    }

    // MARK: Failure

    private func isTooMuch(_ failures: Int) -> Bool {
        config.failureAction != .continue
            && Double(failures) / Double(max(1, progress.wanted)) > config.maxFailureRatio
    }

    /// Performs the failure action. Returns false if the update continues.
    private mutating func stop(because slot: UpdateProgress.Slot) -> Bool {
        guard let failure = slot.failure else { return false }
        let reason =
            UpdatePass.reason(failure.task, failure.why)
            + (slot.isBeingPrepared && failure.task.status.state.isTerminal ? "; the old task runs on" : "")
        let cause = Cause(UpdateCause.taskFailed, subject: failure.task.id.description)
        if service.isRollingBack {
            write(.rollbackPaused, "rollback paused \(reason)", cause: cause)
            return true
        }
        switch response(toFailureOf: failure.task) {
        case .rollBack: rollBack(reason, failed: failure.task.id)
        case .pause: write(.paused, "update paused \(reason)", cause: cause)
        case .awaitOthers: break
        }
        return true
    }

    static func reason(_ task: ClusterTask, _ why: String) -> String {
        "due to failure or early termination of task \(task.id)" + (why.isEmpty ? "" : ": \(why)")
    }

    mutating func rollBack(_ reason: String, failed task: TaskID? = nil) {
        let subject = task?.description ?? ""
        do throws(Failure) {
            let event = service.isTestingCanary ? UpdatePass.takenBack : "update rolled back"
            var restored = try ServiceUpdates.rolledBack(service, in: tables, now: now, message: "\(event) \(reason)")
            let kind: UpdateCause = service.isTestingCanary ? .canaryTakenBack : .taskFailed
            restored.update?.statedCause = Cause(kind, subject: subject)
            let quoted = quotedBytes(of: restored.update?.message ?? "", failed: task)
            restored.update?.quotedBytes = quoted
            batch.add(.update(.service(restored), bySpec: true))
        } catch {
            let cause = Cause(task == nil ? UpdateCause.other : .taskFailed, subject: subject)
            write(.paused, "update paused \(reason); no rollback: \(error.message)", cause: cause)
            // Canaries would become ordinary tasks, and take their full share.
            for task in progress.slots.flatMap(\.current) where task.isCanary { batch.add(.update(task.dropped)) }
        }
    }

    // MARK: Replacing

    /// If a newer spec arrived while a start-first slot had two tasks, keeps only the better one. `NodesLoop` handles a
    /// task that is about to leave a drained node.
    private mutating func dropSuperseded() {
        for slot in progress.slots where slot.current.isEmpty && slot.outdated.count > 1 {
            let staying = slot.outdated.filter { !tables.isLeaving($0) }
            let kept = tables.serving(among: staying).first ?? staying.first
            for task in staying where task.id != kept?.id { batch.add(.update(task.dropped)) }
        }
    }

    /// Stops the tasks of a rolled-back version that have not started yet, such as the restart of the one that crashed.
    ///
    /// - Returns: whether there are any.
    private mutating func dropUndone(_ random: inout SeededRandom) -> Bool {
        guard service.barsOutdatedTasks else { return false }
        let before: Int = batch.count
        let moving: Set<SlotKey> = tables.switchingSlots(of: service.id)
        let isTurn: Bool = tables.awaitedRollback(of: service, now: now) == nil
        for slot in progress.slots where !slot.outdated.isEmpty && !moving.contains(slot.key) && !batch.isFull {
            let unstarted: [ClusterTask] = slot.outdated.filter { $0.status.state < .starting }
            if !slot.current.isEmpty {
                for task in unstarted { batch.add(.update(task.dropped)) }
            } else if isTurn, unstarted.count == slot.outdated.count {
                stopAtOnce(slot, &random)
            }
        }
        return batch.count != before
    }

    /// While the update is paused, slots keep the working version, and revert to it where the new one failed. A new
    /// task whose predecessor was already stopped is still started.
    private mutating func keepFormerVersion(_ random: inout SeededRandom) {
        let isWanted = progress.slots.contains(where: \.isGivenBack)
        let former = isWanted ? FormerVersion(of: service, tables) : nil
        for slot in progress.slots where !slot.current.isEmpty && !batch.isFull {
            if slot.current.allSatisfy(\.awaitsPredecessor) {
                if slot.outdated.isEmpty, slot.current.contains(where: { $0.status.state == .ready }) { continue }
                for task in slot.current { batch.add(.update(task.dropped)) }
            } else if slot.isGivenBack, let former {
                giveBack(slot, to: former, &random)
            }
        }
    }

    private mutating func giveBack(
        _ slot: UpdateProgress.Slot, to former: FormerVersion, _ random: inout SeededRandom
    ) {
        // If the old task is still active, as with start-first, dropping the new one is enough.
        guard slot.outdated.isEmpty, let failed = slot.current.first else {
            for task in slot.current { batch.add(.update(task.dropped)) }
            return
        }
        let tasks = tables.tasks(in: TaskSlot(of: failed))
        guard let task = former.task(replacingFailed: slot.key, tasks, random: &random) else { return }
        replace(slot.current, with: TaskFactory.again(task, of: service, slot: slot.key, now: now, random: &random))
    }

    /// Stops old tasks whose successors are ready to start, as far as the parallelism allows.
    private mutating func relievePredecessors() {
        // A replica whose volumes are changing nodes is about to stop, whatever the update does.
        let moving = service.spec.disruptionBudget == nil ? [] : tables.switchingSlots(of: service.id)
        if !moving.isEmpty, progress.hasOutdated { progress.wake(at: now + OrchestrationLimits.drainBudgetInterval) }
        let up = progress.slots.count { $0.isServing && !moving.contains($0.key) || $0.isAtRest || $0.failure != nil }
        var spare = parallelism - max(0, progress.wanted - up)
        for slot in progress.slots where slot.isBeingPrepared {
            if slot.current.contains(where: tables.isStranded) { continue }
            let ready = slot.current.filter {
                tables.canTakeOver($0, from: slot.outdated, now: now) || isMutant("STOPPED_UNREADY")
            }
            guard let task = ready.first else {
                if slot.current.contains(where: { tables.awaitsAddress($0, of: slot.outdated) }) {
                    progress.wake(at: now + OrchestrationLimits.addressHandoverInterval)
                }
                continue
            }
            let earliest = task.earliestStart(at: now)
            if earliest > now {
                progress.wake(at: earliest)
                continue
            }
            if slot.isOutdatedServing {
                // The new task would wait for a task that is still stopping, as in an immediate rollback, and nothing
                // would serve in the meantime.
                if tables.tasks(in: TaskSlot(of: task)).contains(where: tables.isStopping) { continue }
                if spare <= 0 {
                    heldBack += 1
                    continue
                }
                if service.spec.memberGroup != nil, !tables.isWithinBudget(task, of: service),
                    !isMutant("QUORUM_UPDATED_AT_ONCE")
                {
                    awaitingMembers = task
                    progress.wake(at: now + OrchestrationLimits.drainBudgetInterval)
                    continue
                }
                spare -= 1
                hasTakenTurn = service.spec.memberGroup != nil
            }
            for task in slot.outdated { batch.add(.update(task.dropped)) }
        }
    }

    /// Stops outdated tasks whose successor has passed monitoring, or has failed if failures are tolerated. If other
    /// slots are waiting, the old task frees its resources as soon as the successor serves.
    ///
    /// - Parameter keepingFailed: leaves failed slots alone, because the update will pause for them.
    private mutating func finishTransitions(
        _ reach: inout ReachChecks, toleratingFailures: Bool, keepingFailed: Bool = false
    ) {
        let isRoomWanted = toleratingFailures && progress.slots.contains(where: \.isUntouched)
        for slot in progress.slots
        where !slot.outdated.isEmpty && !slot.current.isEmpty && !slot.isBeingPrepared && !slot.isGivenBack {
            if keepingFailed, slot.failure != nil { continue }
            if slot.current.contains(where: tables.isStranded) { continue }
            if awaitsReachableNode(slot) { continue }
            let isProven =
                toleratingFailures
                ? slot.settledAt != nil || (isRoomWanted && endOfTurn(slot).map { $0 <= now } ?? false)
                : slot.provenAt.map { $0 <= now } ?? false
            if !toleratingFailures, !isProven, let provenAt = slot.provenAt { progress.wake(at: provenAt) }
            if isProven, slot.current.contains(where: { reach.awaits($0, tables, now: now) }) {
                awaitsReach = true
                progress.wake(at: now)
                continue
            }
            for task in slot.outdated where isProven || task.status.state.isTerminal || task.awaitsPredecessor {
                batch.add(.update(task.dropped))
            }
        }
    }

    /// Whether the new task was not placed in time although a node has room: that node is cut off, or was until now.
    private func awaitsReachableNode(_ slot: UpdateProgress.Slot) -> Bool {
        guard let task = slot.failure?.task, tables.isUnplacedSuccessor(task) else { return false }
        return tables.hasRoom(for: task, now: now) { _ in true }
    }

    /// Starts updating as many slots as the parallelism allows.
    private mutating func startBatch(_ random: inout SeededRandom) {
        var todo = progress.slots.filter(\.isUntouched)
        // A move that is switching has given these slots their successors. They follow once it is decided.
        let moving = todo.isEmpty || isMutant("VOLUME_CREATED_IN_SWITCH") ? [] : tables.switchingSlots(of: service.id)
        if !moving.isEmpty {
            todo.removeAll { moving.contains($0.key) }
            progress.wake(at: now + OrchestrationLimits.drainBudgetInterval)
        }
        if todo.isEmpty { return }
        if let other = tables.awaitedRollback(of: service, now: now) {
            progress.wake(at: now + OrchestrationLimits.rollbackOrderInterval)
            return write(.updating, "rollback in progress: waiting for service \(other.spec.name)")
        }
        if let circle = PublishedPorts.circle(of: service, tables) {
            if let member = circle.first(where: { $0.spec.memberGroup != nil && $0.spec.disruptionBudget != nil }) {
                return pause(
                    because: "swapping ports would stop all tasks of \(member.spec.name), which has x-quorum: give one "
                        + "of the services a free port first")
            }
            for slot in todo where !batch.isFull { stopAtOnce(slot, &random) }
            return write(
                .updating,
                "update in progress: all tasks are stopped first, because services wait for each other's ports")
        }
        // Slots that do not serve come first, since replacing them costs no capacity.
        todo = puttingDiskUsersFirst(todo.filter { !$0.isOutdatedServing } + todo.filter(\.isOutdatedServing))
        var room = parallelism - busySlots()
        let serving = progress.slots.count { slot in
            slot.current.isEmpty
                ? slot.isOutdatedServing
                : slot.upSince != nil && (slot.isServing || slot.isAtRest || slot.failure != nil)
        }
        var spare = parallelism - max(0, progress.wanted - serving)
        let obstruction = startFirstObstruction()
        var note: String?
        if let first = todo.first, let sharing = slotsSharingRedefinedVolume(with: first, among: todo) {
            guard room > 0, spare > 0 || !sharing.contains(where: \.isOutdatedServing) else { return }
            if sharing.contains(where: \.isOutdatedServing), awaitsTurnWithoutSuccessor() { return }
            for slot in sharing { stopAtOnce(slot, &random) }
            return write(
                .updating, "update in progress: a node's tasks are stopped first, because a volume has new options")
        }
        for slot in todo where room > 0 && !batch.isFull {
            if slotsSharingRedefinedVolume(with: slot, among: todo) != nil { break }
            if config.order == .startFirst, obstruction[slot.key] == nil, isAlive(slot) {
                add(to: slot, desiring: .running, &random)
            } else {
                if slot.isOutdatedServing {
                    if spare <= 0 { continue }
                    spare -= 1
                }
                if config.order == .startFirst { note = obstruction[slot.key] ?? note }
                if isAlive(slot) {
                    add(to: slot, desiring: .preparing, &random)
                } else {
                    stopAtOnce(slot, &random)
                }
            }
            room -= 1
        }
        if let note { write(.updating, "update in progress: \(note)") }
    }

    /// The slots whose old tasks must stop together, because they keep the former options of a volume in force on this
    /// slot's node. Nil if no options change, or the new task can start first on a node without the service.
    private func slotsSharingRedefinedVolume(
        with slot: UpdateProgress.Slot, among slots: [UpdateProgress.Slot]
    ) -> [UpdateProgress.Slot]? {
        func node(of slot: UpdateProgress.Slot) -> NodeID? {
            slot.outdated.first { $0.isInPlace && service.spec.task.volume(redefinedSince: $0.spec) != nil }?.nodeID
        }
        guard let own = node(of: slot) else { return nil }
        if config.order == .startFirst, case .number = slot.key, !isTied {
            let used = Set(progress.slots.flatMap { $0.outdated + $0.current }.compactMap(\.nodeID))
            let free = tables.nodes.sorted.filter { $0.isAvailable && !used.contains($0.id) }
            // A node that another slot has just left is not free: that slot's new task is about to take it.
            let unplaced = progress.slots.flatMap(\.current).count(where: \.isUnassigned)
            if free.count(where: { $0.canStart(service.spec.task) }) > unplaced { return nil }
        }
        return slots.filter { node(of: $0) == own }
    }

    /// When the next slot may follow this one; nil while its new task does not serve. Monitoring continues in parallel.
    private func endOfTurn(_ slot: UpdateProgress.Slot) -> Timestamp? {
        slot.upSince.map { isOfThisUpdate(slot) ? $0 + config.delay : $0 }
    }

    /// The number of slots whose new task does not serve yet, or has served for less than the delay.
    private mutating func busySlots() -> Int {
        var count = -heldBack
        for slot in progress.slots where !slot.current.isEmpty && !slot.isVacant {
            let end = endOfTurn(slot)
            if let end, end <= now { continue }
            count += 1
            if let end { progress.wake(at: end) }
        }
        return count
    }

    /// Whether a slot's new task must run on the node of its old one, because of their named volumes.
    private var isTied: Bool { service.spec.volumeTie == .firm || tables.keepsTogether(service) }

    private func isAlive(_ slot: UpdateProgress.Slot) -> Bool {
        slot.outdated.contains(where: \.isInPlace)
    }

    /// Stops the old task immediately. The new one is prepared in the meantime and starts when the old one is gone.
    private mutating func stopAtOnce(_ slot: UpdateProgress.Slot, _ random: inout SeededRandom) {
        replace(slot.outdated, with: TaskFactory.task(of: service, slot: slot.key, now: now, random: &random))
    }

    private mutating func replace(_ tasks: [ClusterTask], with successor: ClusterTask) {
        var successor = successor
        let others = tables.tasks(in: TaskSlot(of: successor))
        if tasks.contains(where: { !$0.isUnassigned && !$0.status.state.isTerminal })
            || tables.hasPredecessor(in: others, now: now)
        {
            successor.desiredState = .ready
        }
        batch.add(tasks.map { .update($0.desiring(.shutdown)) } + [.create(.task(successor))])
    }

    /// Adds a new task to the slot while the old one keeps running. The new one either starts immediately or waits for
    /// the old one.
    ///
    /// The old task is written unchanged so that its version is checked: if another loop had just replaced it, there
    /// would be one task too many. A slot has a second old task only if one is about to leave a drained node.
    mutating func add(
        to slot: UpdateProgress.Slot, desiring state: TaskState, _ random: inout SeededRandom
    ) {
        let task = TaskFactory.task(of: service, slot: slot.key, desired: state, now: now, random: &random)
        let serving = tables.serving(among: slot.outdated)
        let kept =
            serving.first { !tables.isLeaving($0) } ?? serving.first ?? slot.outdated.first(where: \.isInPlace)
            ?? slot.outdated.first
        batch.add(slot.outdated.map { .update($0.id == kept?.id ? $0 : $0.dropped) } + [.create(.task(task))])
    }

    /// Why each slot's new task must not or cannot start while its old one runs: inherited volumes, host ports or
    /// replica limits. These slots fall back to stop-first.
    private func startFirstObstruction() -> [SlotKey: String] {
        guard config.order == .startFirst else { return [:] }
        if tables.sharesNetwork(service) {
            let reason = "tasks are stopped first, because they share their network with another service"
            return Dictionary(uniqueKeysWithValues: progress.slots.map { ($0.key, reason) })
        }
        if service.spec.hasRoutes, service.previousSpec?.port(ofDoor: tables.doorPorts) != nil {
            let reason = "tasks are stopped first, because the reverse proxy needs their published port"
            return Dictionary(uniqueKeysWithValues: progress.slots.map { ($0.key, reason) })
        }
        // A new task started alongside the old one would get an empty volume.
        let isUnnamed = service.spec.localVolumeTie == .firm && service.spec.task.container.hasUnnamedDatabase
        if tables.handsOnVolumes(service) || service.spec.stopsDatabaseFirst || isUnnamed {
            let reason = "tasks are stopped first, because each hands its volume on to the next one"
            return Dictionary(uniqueKeysWithValues: progress.slots.map { ($0.key, reason) })
        }
        let ports = service.ports.isEmpty ? service.spec.taskPorts : service.taskPorts
        let demand = Demand(service.spec.task, ports: ports)
        let isTied = self.isTied
        guard !demand.hostPorts.isEmpty || demand.placement.maxReplicasPerNode > 0 || isTied else { return [:] }
        func node(of slot: UpdateProgress.Slot) -> NodeID? {
            if case .node(let id) = slot.key { id } else if isTied { slot.outdated.first?.nodeID } else { nil }
        }
        let probes = progress.slots.flatMap(\.outdated)
        var nodes = Set(progress.slots.compactMap(node))
        let isAnyFree = progress.slots.contains { node(of: $0) == nil }
        if isAnyFree { nodes.formUnion(tables.sampleOfNodes(for: demand)) }
        let round = SchedulingRound(tables, LoadTable(of: nodes, tables), for: probes, now: now)
        // The slots that may go anywhere share one answer.
        var anywhere: PlacementExplanation?
        if isAnyFree, round.explanation(of: demand, of: service.id) != nil {
            anywhere = SchedulingRound(tables, for: probes, now: now).explanation(of: demand, of: service.id)
        }
        let reachable = isAnyFree ? lackOfReachableNodes(for: demand, ports: ports, probes) : nil
        var result: [SlotKey: String] = [:]
        for slot in progress.slots {
            // Until the old task's volumes are reported, the new one may go to another node and create them again.
            if isTied, isAlive(slot),
                slot.outdated.allSatisfy({ $0.volumeBindings.isEmpty && $0.status.state < .running })
            {
                result[slot.key] = "a task is stopped first, because its volumes may not exist yet"
                continue
            }
            let own = node(of: slot)
            let free = reachable == nil || slot.outdated.contains(where: tables.isUnreached) ? anywhere : reachable
            guard let explanation = own == nil ? free : round.explanation(of: demand, of: service.id, on: own),
                isTied || explanation.counts.keys.contains(where: { $0 == .hostPorts || $0 == .maxReplicas })
            else { continue }
            result[slot.key] = "tasks are stopped first, because start-first finds \(explanation)"
        }
        return result
    }

    /// Why no node that the overlay reaches has room for a new task; nil if one has, or no node is cut off.
    private func lackOfReachableNodes(
        for demand: Demand, ports: [PortConfig], _ probes: [ClusterTask]
    ) -> PlacementExplanation? {
        guard tables.usesOverlay(service.spec.task, ports: ports) else { return nil }
        var isAnyCutOff = false
        tables.nodes.forEachUnordered { if tables.isCutOff($0) { isAnyCutOff = true } }
        guard isAnyCutOff else { return nil }
        var round = SchedulingRound(tables, for: probes, now: now)
        round.needsReach = true
        return round.explanation(of: demand, of: service.id)
    }

    // MARK: Status

    private mutating func completeIfDone() {
        // If failures are tolerated, the old task keeps running next to a new one that cannot start.
        let isLeft = progress.slots.contains {
            !$0.outdated.isEmpty && !($0.isBeingPrepared && $0.failure != nil) && !awaitsReachableNode($0)
        }
        guard !isLeft, progress.slots.allSatisfy({ $0.settledAt != nil || $0.isVacant || !isOfThisUpdate($0) }) else {
            return
        }
        if service.isRollingBack {
            // A canary's rollback completes at once, and no task shows its reason.
            let reason = service.update.flatMap { $0.cause == .canaryTakenBack ? ": " + $0.message : nil }
            write(.rollbackCompleted, "rollback completed" + (reason ?? ""), completedAt: now)
        } else {
            write(.completed, "update completed", completedAt: now)
        }
    }

    /// False for slots that were not replaced because their older version has the current content.
    private func isOfThisUpdate(_ slot: UpdateProgress.Slot) -> Bool {
        slot.current.contains { $0.serviceVersion == service.taskVersion }
    }

    /// - Parameter cause: if nil, a rollback keeps the cause that it has.
    mutating func write(
        _ state: UpdateState, _ message: String, startedAt: Timestamp? = nil, completedAt: Timestamp? = nil,
        isCanary: Bool = false, cause: Cause? = nil
    ) {
        var status = UpdateStatus(
            state: state, startedAt: startedAt ?? service.update?.startedAt ?? now, completedAt: completedAt,
            message: message, isCanary: isCanary)
        status.statedCause = cause ?? (service.isRollingBack ? service.update?.knownCause : nil)
        status.quotedBytes = quotedBytes(of: message, failed: cause.flatMap { TaskID($0.subject) })
        var updated = service
        updated.update = status
        if completedAt != nil { updated.provenPorts = currentPorts }
        // The state distinguishes rollbacks from updates, so a new message must not change it.
        if service.isRollingBack, state == .updating { updated.update?.state = .rollbackStarted }
        if updated != service { batch.add(.update(.service(updated), bySpec: false)) }
    }

    /// The ``UpdateStatus/quotedBytes`` of a message that repeats a task's error, or ends with the present message.
    private func quotedBytes(of message: String, failed task: TaskID?) -> UInt16 {
        if let status = task.flatMap({ tables.tasks[$0]?.status }) { return status.quotedBytes(in: message) }
        guard let present = service.update, present.quotedBytes != 0, message.hasSuffix(present.message) else {
            return 0
        }
        return present.quotedBytes
    }
}
