import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// One reconciliation of one job.
struct JobPass {
    let service: Service
    let tables: ClusterTables
    let now: Timestamp
    let zones: TimeZones
    /// The versions of the runs in progress. Until `run(_:)` is called, those from the previous pass.
    private(set) var underWay: Set<UInt64>
    var batch: ChangeBatch
    private(set) var wakeAt: Timestamp?
    /// Active tasks of superseded runs, by slot.
    private var superseded: [SlotKey: [ClusterTask]] = [:]

    init(
        service: Service, tables: ClusterTables, now: Timestamp, zones: @escaping TimeZones, underWay: Set<UInt64>,
        batch: ChangeBatch
    ) {
        self.service = service
        self.tables = tables
        self.now = now
        self.zones = zones
        self.underWay = underWay
        self.batch = batch
    }

    mutating func run(_ random: inout SeededRandom) {
        let runs = JobRuns(service, tables, now: now, underWay: underWay)
        if noteResults(runs) || followSchedule(runs) { return }
        if tables.isStopped(service) {
            underWay = []
            if let time = tables.stopTasks(of: service, now: now, &batch) { wake(at: time) }
            return
        }
        underWay = Set([runs.newest?.version].compactMap { $0 })
        for run in runs.earlier {
            if mayGoOn(run) {
                underWay.insert(run.version)
                drive(run, &random)
            } else {
                for key in run.slots.keys { superseded[key, default: []] += run.slots[key].filter(\.isActive) }
            }
        }
        if let newest = runs.newest { drive(newest, &random) }
        for key in superseded.keys.sorted() where !batch.isFull {
            for task in superseded[key] ?? [] { batch.add(.update(task.desiring(.shutdown))) }
        }
    }

    private mutating func wake(at time: Timestamp) { wakeAt = min(time, wakeAt ?? time) }

    // MARK: Schedule

    /// Keeps the ``JobSetback`` current, and ends the newest run at its timeout or at the stop of its stack.
    ///
    /// - Returns: whether the service is updated.
    private mutating func noteResults(_ runs: JobRuns) -> Bool {
        guard service.spec.schedule != nil, let newest = runs.newest, var job = service.job else { return false }
        var updated = service
        for run in runs.earlier + [newest] {
            let isLate = isOverdue(run)
            if isLate || run.hasFailedTask {
                let former = job.setback ?? service.job?.setback
                job.setback = JobSetback(
                    since: former?.since ?? now, run: max(run.version, former?.run ?? 0),
                    hasTimedOut: isLate || former?.hasTimedOut == true)
            } else if let setback = job.setback, setback.run <= run.version, run.isOver(service, tables) {
                job.setback = nil
            }
            if !isLate, let deadline = run.deadline(service, tables) { wake(at: deadline) }
        }
        // Without a newest run, the next pass stops all tasks.
        let isCutShort = isOverdue(newest) || tables.isStopped(service) && !newest.isOver(service, tables)
        if isCutShort { (updated.taskVersion, job.startedAt) = (ServiceUpdates.nextTaskVersion(service), nil) }
        guard job != service.job else { return false }
        updated.job = job
        batch.add(.update(.service(updated), bySpec: false))
        return true
    }

    private func isOverdue(_ run: JobRun) -> Bool { run.deadline(service, tables).map { $0 <= now } ?? false }

    /// - Returns: whether the service is updated. The rest of the pass then waits until that is stored.
    private mutating func followSchedule(_ runs: JobRuns) -> Bool {
        guard let schedule = service.spec.schedule, let former = service.job else { return false }
        var updated = service
        var job = former
        if tables.cluster?.isDrill == true { return false }
        if let zone = zones(schedule.timeZone) {
            job.obstacle = ""
            if let due = schedule.times.next(after: job.startOfSchedule(at: now), in: zone) {
                if due <= now {
                    // Start at most one run, however many were missed.
                    job.decidedUntil = now
                    if mayStart(schedule, runs), !tables.isStopped(service) {
                        updated = ServiceUpdates.started(service, now: tables.startOfRun(of: service.spec, at: now))
                    }
                } else {
                    wake(at: due)
                }
            }
        } else {
            job.obstacle =
                "the manager that leads does not know the time zone \(schedule.timeZone): install tzdata on all managers"
        }
        job.startedAt = updated.job?.startedAt
        updated.job = job
        if updated == service { return false }
        batch.add(.update(.service(updated), bySpec: false))
        return true
    }

    private func mayStart(_ schedule: JobSchedule, _ runs: JobRuns) -> Bool {
        switch schedule.concurrency {
        case .replace: true
        case .forbid: runs.unfinished(service, tables) == 0
        case .allow: runs.unfinished(service, tables) < OrchestrationLimits.runsAtOnce
        }
    }

    /// Whether an earlier run continues alongside the newest. Only an unfinished run of a scheduled job may.
    private func mayGoOn(_ run: JobRun) -> Bool {
        guard let schedule = service.spec.schedule, schedule.concurrency != .replace, service.job?.startedAt != nil
        else { return false }
        return !run.isOver(service, tables) && !isOverdue(run)
    }

    // MARK: Runs

    private mutating func drive(_ run: JobRun, _ random: inout SeededRandom) {
        var vacant: [SlotKey] = []
        var busy = 0
        let nodes = service.spec.mode.kind == .globalJob ? Set(run.nodesToDo(service, tables)) : []
        for key in run.slots.keys {
            switch run[key] {
            case .vacant: vacant.append(key)
            case .underWay(let tasks):
                busy += 1
                for task in tasks where task.desiredState == .ready { start(task) }
            case .retry(let task, let notBefore):
                busy += 1
                if case .node(let node) = key, !nodes.contains(node) { continue }
                if !batch.isFull { retry(task, notBefore: notBefore, &random) }
            case .complete: withdraw(run.slots[key])
            case .failed: break
            }
        }
        switch service.spec.mode {
        case .replicatedJob(let completions, let concurrent):
            let wanted = min(completions, OrchestrationLimits.replicasPerService)
            let room = Int(min(concurrent, wanted)) - busy
            addSlots(room, to: run, vacant: vacant, wanted: wanted, &random)
        case .globalJob:
            for node in nodes.sorted() where !batch.isFull {
                if case .vacant = run[.node(node)] { fill(.node(node), in: run.version, &random) }
            }
        case .replicated, .global: break
        }
    }

    /// Fills slots in ascending order, those that lost their task first. The Docker client relies on there being no
    /// gaps.
    private mutating func addSlots(
        _ room: Int, to run: JobRun, vacant: [SlotKey], wanted: UInt64, _ random: inout SeededRandom
    ) {
        var slots = vacant.filter { $0 <= .number(wanted) }
        var next: UInt64 = 1
        while slots.count < min(room, OrchestrationLimits.newTasksPerServiceAndRound), next <= wanted {
            if run.slots[.number(next)].isEmpty { slots.append(.number(next)) }
            next += 1
        }
        for slot in slots.prefix(max(0, room)) where !batch.isFull { fill(slot, in: run.version, &random) }
    }

    // MARK: Tasks

    /// Creates the slot's task, which waits if the previous one is still stopping.
    private mutating func fill(_ slot: SlotKey, in run: UInt64, _ random: inout SeededRandom) {
        var task = makeTask(in: slot, of: run, &random)
        let former = superseded.removeValue(forKey: slot) ?? []
        let isAlive = former.contains { !$0.isUnassigned && !$0.status.state.isTerminal }
        if isAlive || tables.hasPredecessor(in: tables.tasks(in: TaskSlot(of: task)), now: now) {
            task.desiredState = .ready
        }
        batch.add(former.map { .update($0.desiring(.shutdown)) } + [.create(.task(task))])
    }

    private mutating func retry(_ task: ClusterTask, notBefore: Timestamp?, _ random: inout SeededRandom) {
        var successor = makeTask(in: task.slotKey, of: task.serviceVersion, &random)
        successor.notBefore = notBefore
        if notBefore != nil || tables.hasPredecessor(in: tables.tasks(in: TaskSlot(of: task)), now: now) {
            successor.desiredState = .ready
        }
        batch.add(.update(task.desiring(.shutdown)), .create(.task(successor)))
    }

    private func makeTask(in slot: SlotKey, of run: UInt64, _ random: inout SeededRandom) -> ClusterTask {
        var task = TaskFactory.task(of: service, slot: slot, now: now, random: &random)
        if service.spec.awaitsPreparation(of: task) || tables.awaitsStart(of: service, now: now) {
            task.desiredState = .ready
        }
        guard run != service.taskVersion else { return task }
        task.serviceVersion = run
        // `AllocationLoop` assigns ports only to tasks of the newest run.
        task.ports = service.taskPorts
        return task
    }

    private mutating func start(_ task: ClusterTask) {
        if service.spec.awaitsPreparation(of: task) { return }
        if tables.awaitsStart(of: service, now: now) { return wake(at: now + OrchestrationLimits.dependencyInterval) }
        let slot = tables.tasks(in: TaskSlot(of: task))
        if tables.hasPredecessor(in: slot, of: task.id, now: now) {
            if let end = tables.endOfFencing(in: slot, of: task.id, now: now) { wake(at: end) }
            return
        }
        let earliest = task.earliestStart(at: now)
        if earliest > now { wake(at: earliest) } else { batch.add(.update(task.desiring(.running))) }
    }

    /// Stops tasks that have not started, because a task believed lost or told to stop has completed the slot's work
    /// after all.
    private mutating func withdraw(_ tasks: [ClusterTask]) {
        for task in tasks where task.isActive && task.status.state < .starting {
            batch.add(.update(task.desiring(.shutdown)))
        }
    }
}
