import Access
import ClusterModel
import ClusterState
import Deploying
import DockerSchema
import LoopCore
import Orchestration
import Placing
import Primitives
import Recovering
import SettingParsers
import Updating

extension ProblemSurvey {
    func ofServices() -> [Problem] {
        let statuses = ServiceStatuses(tables)
        var found: [Problem] = []
        var undone: [String: Timestamp] = [:]
        tables.services.forEachUnordered { service in
            if service.isCommand { return }
            // The problem of a commit is that of its source.
            if let update = service.update, update.cause == .deploymentUndone, let stack = service.spec.stack,
                service.author?.commit.isEmpty != false, now - update.startedAt < ProblemLimits.rollbackRetention
            {
                undone[stack] = max(undone[stack] ?? .zero, update.startedAt)
            }
            if !tables.isStopped(service) {
                found += service.spec.mode.isJob ? ofJob(service) : ofService(service, statuses)
            }
            if let loss = dataLoss(of: service) ?? killedSetUp(of: service) { found.append(loss) }
        }
        let explained = Set(found.filter { $0.id.kind == .updateFailed }.map(\.stack))
        found += ofRoutes(besides: found)
        found += undone.filter { !explained.contains($0.key) }.map { undoneDeployment(of: $0.key, since: $0.value) }
        // An update of images sends its own message.
        for (index, problem) in found.enumerated() where problem.id.kind == .updateFailed {
            guard problem.severity == .warning, let stack = problem.stack, let time = problem.since else { continue }
            found[index].isPlanned = tables.deployments(ofStack: stack).contains {
                $0.isOfImageUpdate && $0.meta.createdAt <= time && (!$0.isFinished || time <= $0.since)
            }
        }
        return found
    }

    /// A rollback for which no service is to blame, as after a failed hook.
    private func undoneDeployment(of stack: String, since: Timestamp) -> Problem {
        var problem = Problem(
            .updateFailed, .warning, of: .stack(stack), name: stack,
            "A deployment of stack \(stack) has failed, and was rolled back", since: since)
        (problem.stack, problem.remedies) = (stack, [Docker.Remedy("See why", .showStack, stack)])
        problem.details = causeOfRollback(in: stack, at: since)
        let undone = tables.services(ofStack: stack).filter { $0.update?.startedAt == since }
        let tasks = undone.flatMap { service in
            tables.tasks(of: service.id).filter { $0.spec.container.image != service.spec.task.container.image }
        }
        problem.task = tasks.filter { $0.status.state == .failed }.max { ($0.dueAt, $0.id) < ($1.dueAt, $1.id) }?.id
        return problem
    }

    /// The failure of the deployment that was rolling back at that time, and what it has left.
    private func causeOfRollback(in stack: String?, at time: Timestamp) -> [Problem.Detail] {
        let deployment = stack.map(tables.deployments(ofStack:))?.last {
            $0.isRolledBack && $0.meta.createdAt <= time && (!$0.isFinished || time <= $0.since)
        }
        guard let deployment, let line = deployment.message.split(separator: "\n").first else { return [] }
        let left = deployment.partialRollback(in: tables)?.split(separator: "\n").dropFirst() ?? []
        return [Problem.Detail(text: String(line), outline: "cause: \(deployment.cause?.name ?? "unknown")")]
            + left.map { Problem.Detail.open(String($0)) }
    }

    // MARK: Services

    private func ofService(_ service: Service, _ statuses: ServiceStatuses) -> [Problem] {
        let update = failedUpdate(of: service) ?? deafImage(of: service)
        let (tally, counts) = (tables.tally(of: service.id), statuses.status(of: service, expectsFinished: false))
        // The tally spares reading the tasks of healthy services.
        let isShort = Int(clamping: counts.RunningTasks) < tally.due - tally.dueComplete
        // A successor that found no node before its predecessor stopped does not count as due.
        guard isShort || tally[.pending] > 0 || tally[.failed] > 0 || tally[.complete] > tally.activeComplete else {
            return update.map { [$0] } ?? []
        }

        let replicas = ReplicaHistory.all(of: service, in: tables)
        var loops: [[ClusterTask]] = []
        var gaps: [ReplicaGap] = []
        for replica in replicas {
            let (gap, crashes) = (gap(in: replica, of: service), replica.crashLoop(at: now))
            if gap == nil, let first = crashes.last, hasPassedDeployment(replica.current, of: service, after: first) {
                continue
            }
            if !crashes.isEmpty, gap?.lostNode == nil { loops.append(crashes) } else if let gap { gaps.append(gap) }
        }
        var memory = memoryKills(of: service, replicas)
        var (loop, missing) = (crashLoop(of: service, loops), missingReplicas(of: service, gaps, counts))
        let paused = update?.severity == .failure ? update?.id : nil
        memory?.cause = paused
        func cause(of tasks: [ClusterTask]) -> Problem.Identity? {
            paused ?? (tasks.allSatisfy { $0.status.cause == .outOfMemory } ? memory?.id : nil)
        }
        loop?.cause = cause(of: loops.compactMap(\.first))
        missing?.cause = loss(explaining: gaps) ?? cause(of: gaps.map(\.task))
        return [update, memory, loop, missing].compactMap { $0 }
    }

    /// Whether a deployment has seen the crashes end, as when a program exits until its database is up.
    private func hasPassedDeployment(_ task: ClusterTask, of service: Service, after crash: ClusterTask) -> Bool {
        guard task.status.state == .running, let stack = service.spec.stack else { return false }
        return tables.deployments(ofStack: stack).contains { deployment in
            deployment.phase == .succeeded && deployment.meta.createdAt <= crash.meta.createdAt
                && task.dueAt <= deployment.since && deployment.changes.contains { $0.name == service.spec.name }
        }
    }

    private func loss(explaining gaps: [ReplicaGap]) -> Problem.Identity? {
        guard gaps.allSatisfy({ $0.lostNode != nil }), let node = gaps.first?.lostNode else { return nil }
        return .loss(of: node)
    }

    private func failedUpdate(of service: Service) -> Problem? {
        guard let update = service.update else { return nil }
        let name = service.spec.name
        var problem: Problem
        switch update.state {
        case .completed:
            // The update of a command completes before a slow program listens.
            guard let old = service.previousSpec?.task.container, case let new = service.spec.task.container,
                old.command != new.command || old.arguments != new.arguments,
                service.spec.labels[Readiness.Label.startPeriod.rawValue] == nil,
                tables.tasks(of: service.id).contains(where: { $0.status.statedCause?.listenerFault == .loopback })
            else { return nil }
            return stalledUpdate(of: service, since: update.startedAt)
        case .updating: return stalledUpdate(of: service, since: update.startedAt)
        case .paused, .rollbackPaused:
            let change = update.state == .paused ? "update" : "rollback"
            problem = Problem(
                .updateFailed, .failure, of: service, "The \(change) of \(name) has failed, and is paused",
                since: update.startedAt)
        case .rollbackStarted, .rollbackCompleted:
            // A rollback that a user asked for leaves a previous spec.
            guard service.previousSpec == nil, update.cause != .deploymentUndone,
                now - update.startedAt < ProblemLimits.rollbackRetention
            else {
                return nil
            }
            problem = Problem(
                .updateFailed, .warning, of: service, "The update of \(name) has failed, and was rolled back",
                since: update.startedAt)
        }
        problem.details = [
            .init(
                text: update.message,
                outline: service.decryptedSettings.outline(ofError: update.message, quotedBytes: update.quotedBytes))
        ]
        if let id = update.causeSubject.flatMap({ TaskID($0) }), let task = tables.tasks[id] {
            // After a rollback, only the task still lists the decrypted settings of its version.
            problem.details[0].outline = outline(of: update.message, quotedBytes: update.quotedBytes, about: task)
            if task.status.state == .failed { problem.task = id }
            addFindings(about: [task], to: &problem)
        }
        if service.previousSpec == nil {
            problem.details += causeOfRollback(in: service.spec.stack, at: update.startedAt)
        }
        problem.remedies = [problem.task == nil ? service.tasksRemedy : service.logRemedy]
        if update.state == .paused, service.previousSpec != nil {
            problem.remedies.append(service.rollbackRemedy)
        }
        return problem
    }

    /// An update whose program listens at the wrong port or address, answers with errors, or is overdue.
    private func stalledUpdate(of service: Service, since: Timestamp) -> Problem? {
        let tasks = tables.tasks(of: service.id).filter { $0.desiredState == .running }
        let own = tasks.filter { $0.serviceVersion == service.taskVersion }
        let faulty = own.filter { $0.status.statedCause?.listenerFault != nil }
        let late = own.filter { $0.status.state == .running && $0.status.lacksPort && isOverdue($0, of: service) }
        let stalled = faulty.isEmpty ? late : faulty
        if stalled.isEmpty { return nil }
        var problem = Problem(
            .updateFailed, tasks.contains(where: \.status.isFullyServing) ? .warning : .failure, of: service,
            "The new version of \(service.spec.name) does not answer its clients", since: since)
        quote(stalled, in: &problem)
        // A task that is only late may be converting its data.
        problem.remedies = [service.logRemedy] + (faulty.isEmpty ? [] : [service.rollbackRemedy])
        return problem
    }

    /// An updated image that runs, but does not listen where its predecessor did. The service's next change accepts that.
    private func deafImage(of service: Service) -> Problem? {
        guard let since = service.imageUpdatedAt else { return nil }
        let (deaf, name) = (tables.deafTasks(of: service, now: now), service.spec.name)
        guard let first = deaf.first else { return nil }
        let isServed = tables.tasks(of: service.id, desiring: .running).contains { task in
            task.status.isFullyServing && !deaf.contains { $0.task.id == task.id }
        }
        var problem = Problem(
            .updateFailed, isServed ? .warning : .failure, of: service,
            "The new image of \(name) does not listen at port \(first.ports.map { String($0) }.joined(separator: ", ")), "
                + "where the former one did", since: since)
        (problem.task, problem.remedies) = (first.task.id, [service.logRemedy])
        if let open = first.task.measuredPorts, !open.isEmpty {
            problem.details.append(.open("it listens at port \(open.map { String($0) }.joined(separator: ", "))"))
        }
        problem.nameImageUpdate(of: service)
        if service.update?.state == .completed {
            let purpose = "If no client needs the former port, accept the change"
            problem.remedies.append(Docker.Remedy(purpose, .restartService, name))
        }
        return problem
    }

    private func memoryKills(of service: Service, _ replicas: [ReplicaHistory]) -> Problem? {
        let kills: [[ClusterTask]] = replicas.map { replica in
            replica.ended.filter {
                $0.status.cause == .outOfMemory && now - $0.status.timestamp < ProblemLimits.memoryKillRetention
            }
        }
        guard let since = kills.compactMap({ $0.last?.status.timestamp }).min() else { return nil }
        let name = service.spec.name
        var problem = Problem(
            .outOfMemory, .warning, of: service, "Tasks of \(name) were killed for lack of memory", since: since)
        quote(kills.compactMap(\.first), in: &problem)
        problem.remedies = [
            Docker.Remedy("See its usage", .showUsage, name),
            Docker.Remedy("If its limit is too low", .limitMemory, name),
        ]
        return problem
    }

    private func crashLoop(of service: Service, _ loops: [[ClusterTask]]) -> Problem? {
        guard let since = loops.compactMap({ $0.last?.status.timestamp }).min() else { return nil }
        var problem = Problem(
            .crashLoop, .failure, of: service, "Tasks of \(service.spec.name) keep ending soon after they start",
            since: since)
        quote(loops.compactMap(\.first), in: &problem)
        problem.remedies = [service.checkRemedy(for: loops.compactMap(\.first)) ?? service.logRemedy]
        problem.nameImageUpdate(of: service)
        return problem
    }

    private func missingReplicas(of service: Service, _ gaps: [ReplicaGap], _ counts: Docker.ServiceStatus) -> Problem?
    {
        guard let since = gaps.map(\.since).min() else { return nil }
        var problem = Problem(
            .replicasMissing, .failure, of: service,
            "Service \(service.spec.name) has \(counts.RunningTasks) of \(counts.DesiredTasks) replicas", since: since)
        quote(gaps.map(\.task), in: &problem)
        problem.remedies = [problem.task == nil ? service.tasksRemedy : service.logRemedy]
        if let remedy = service.checkRemedy(for: gaps.map(\.task)) { problem.remedies = [remedy] }
        if gaps.contains(where: {
            [.volumeMissing, .volumeRenamed, .volumeNodeUnavailable].contains($0.task.status.cause)
        }) {
            problem.remedies.append(
                Docker.Remedy("See the data that it can continue with", .useVolume, service.spec.name))
        }
        if let waiting = gaps.first(where: { $0.task.status.cause == .folderUnavailable })?.task {
            for node in nodes where node.hostname == waiting.status.causeSubject && node.spec.availability != .active {
                problem.remedies.append(
                    Docker.Remedy("Let it return to its folder", .makeNodeAvailable, argument(for: node)))
            }
            problem.remedies.append(
                Docker.Remedy(
                    "Start it without its data", .releaseFolder, service.spec.name, waiting.status.causeSubject ?? ""))
        }
        if gaps.contains(where: { $0.task.desiredState <= .running && $0.task.status.state.isTerminal }) {
            problem.remedies.append(
                Docker.Remedy("Start it again", .restartService, service.spec.name))
        }
        if gaps.contains(where: { $0.task.status.state == .failed }) { problem.nameImageUpdate(of: service) }
        return problem
    }

    // MARK: Jobs

    private func ofJob(_ job: Service) -> [Problem] {
        let (name, tally, obstacle) = (job.spec.name, tables.tally(of: job.id), job.job?.obstacle ?? "")
        let hasFailures = tally[.failed] + tally[.rejected] > 0
        let setback = job.job?.setback
        guard hasFailures || setback != nil || tally.due > tally.dueComplete || !obstacle.isEmpty else { return [] }
        let replicas = ReplicaHistory.all(of: job, in: tables)
        var found: [Problem] = []
        let failed = hasFailures ? failures(ofJob: job, replicas) : []
        if let first = failed.map({ beginning(ofFailure: $0, job) }).min() {
            let since = setback?.since ?? first
            var problem = Problem(.jobFailed, .failure, of: job, "Job \(name) has failed", since: since)
            quote(failed, in: &problem)
            problem.remedies = [job.logRemedy]
            if job.spec.schedule == nil || JobProgress(job, in: tables).areAllOver {
                problem.remedies.append(Docker.Remedy("Run it again", .runJob, name))
            } else if job.spec.task.restart.maxAttempts == 0, job.spec.task.restart.condition != .none {
                problem.remedies.append(
                    Docker.Remedy(
                        "To limit its retries", .limitRestarts, name))
            }
            found.append(problem)
        } else if let setback, setback.hasTimedOut {
            found.append(timeout(of: job, setback))
        }
        let gaps = replicas.compactMap { gap(in: $0, of: job) }.filter { !$0.task.status.state.isTerminal }
        if !gaps.isEmpty || !obstacle.isEmpty {
            var problem = Problem(
                .jobWaiting, .failure, of: job, "Job \(name) cannot run", since: gaps.map(\.since).min())
            quote(gaps.map(\.task), in: &problem)
            if !obstacle.isEmpty { problem.details.append(.open(obstacle)) }
            (problem.remedies, problem.cause) = ([job.tasksRemedy], loss(explaining: gaps))
            found.append(problem)
        }
        return found
    }

    /// The start of the run if the task is a retry, because its first attempts may have been deleted.
    private func beginning(ofFailure task: ClusterTask, _ job: Service) -> Timestamp {
        let isRetry = task.notBefore != nil && task.serviceVersion == job.taskVersion
        return (isRetry ? job.job?.startedAt : nil) ?? task.status.timestamp
    }

    private func timeout(of job: Service, _ setback: JobSetback) -> Problem {
        let name = job.spec.name
        var problem = Problem(
            .jobFailed, .failure, of: job, "A run of job \(name) was stopped at its timeout", since: setback.since)
        let tasks = tables.tasks(of: job.id).filter { $0.serviceVersion == setback.run && $0.status.state >= .running }
            .sorted { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
        quote(Array(tasks.filter(\.isFailedOrRejected).suffix(1)), in: &problem)
        problem.task = problem.task ?? tasks.last?.id
        problem.remedies = [
            job.logRemedy, job.timeoutRemedy("If it needs more time"),
            Docker.Remedy("Run it again", .runJob, name),
        ]
        return problem
    }

    /// The tasks that failed for good or repeatedly. The failure of a run lasts until a later run is over.
    private func failures(ofJob job: Service, _ replicas: [ReplicaHistory]) -> [ClusterTask] {
        let progress = JobProgress(job, in: tables)
        if let failure = progress.failure { return [failure] }
        if progress.isOver { return [] }
        let repeated = replicas.compactMap { replica -> ClusterTask? in
            let failures = replica.ended.prefix { $0.isFailedOrRejected }
            return failures.count >= CrashRule.repeatedCrashes ? failures.first : nil
        }
        if !repeated.isEmpty { return repeated }
        let earlier = tables.tasks(of: job.id).filter {
            $0.serviceVersion != job.taskVersion && $0.status.state.isTerminal
        }
        let version = earlier.map(\.serviceVersion).max()
        let run = earlier.filter { $0.serviceVersion == version }
        let complete = Set(run.filter { $0.status.state == .complete }.map { TaskSlot(of: $0) })
        let failed = run.filter { $0.isFailedOrRejected && !complete.contains(TaskSlot(of: $0)) }
        return failed.max { ($0.status.timestamp, $0.id) < ($1.status.timestamp, $1.id) }.map { [$0] } ?? []
    }

    // MARK: Texts

    /// Adds one line for the tasks with the same status: `web.1, web.2, web.3 and 7 more: no such image`.
    func quote(_ tasks: [ClusterTask], in problem: inout Problem) {
        problem.task =
            tasks.first {
                [.failed, .complete].contains($0.status.state) || $0.status.statedCause?.listenerFault != nil
            }?.id
        var rest = tasks.map { (task: $0, text: statusText(of: $0)) }
        while let first = rest.first, problem.details.count < ProblemLimits.quotedErrors {
            let same = rest.filter { $0.text == first.text }
            rest.removeAll { $0.text == first.text }
            var places = same.prefix(ProblemLimits.namedReplicas).map { place(of: $0.task) }.joined(separator: ", ")
            if same.count > ProblemLimits.namedReplicas {
                places += " and \(same.count - ProblemLimits.namedReplicas) more"
            }
            let outline = outline(of: first.text, quotedBytes: first.task.status.quotedBytes, about: first.task)
            problem.details.append(.init(text: "\(places): \(first.text)", outline: "\(places): \(outline)"))
        }
        if !rest.isEmpty { problem.details.append(.open("\(rest.count) more with other errors")) }
        addFindings(about: tasks, to: &problem)
    }

    /// Adds the causes that the nodes have measured, and that the tasks' errors do not name.
    private func addFindings(about tasks: [ClusterTask], to problem: inout Problem) {
        if tasks.contains(where: { $0.status.statedCause == .missingCheck }) {
            problem.details.append(
                .open("the image cannot run the program of its health check: add it, or correct the check"))
        } else if let late = tasks.first(where: {
            $0.status.findings.contains(.lateStart) && $0.status.state == .starting
        }) {
            problem.details += late.texts(of: .lateStart).map { .open($0) }
        } else if tasks.contains(where: { $0.status.cause == .unhealthy }) {
            problem.details.append(
                .open("correct the check; if it only needs longer to start, raise start_period in its healthcheck"))
        }
        let limited = tasks.first { $0.status.cause != .outOfMemory && !$0.status.findings.isDisjoint(with: .limits) }
        for text in limited?.texts(of: .limits) ?? [] { problem.details.append(.open(text)) }
    }

    /// The error for viewers and receivers. Hiding a program's name hides the reason after it too, so the cause is added.
    private func outline(of error: String, quotedBytes: UInt16, about task: ClusterTask) -> String {
        let text = task.decryptedSettings(in: tables).outline(ofError: error, quotedBytes: quotedBytes)
        guard task.status.cause == .cannotExecute, task.status.quotedBytes > 0 else { return text }
        return text + ": its program is missing or not executable; check its command and entrypoint"
    }

    private func place(of task: ClusterTask) -> String {
        guard task.slot == 0, let node = task.nodeID else { return "\(task.serviceName).\(task.shownSlot)" }
        return "\(task.serviceName) on \(tables.shownName(of: node))"
    }

    private func statusText(of task: ClusterTask) -> String {
        if !task.status.error.isEmpty { return tables.advisedError(of: task) }
        if task.status.state == .complete { return "its program exited with 0" }
        if let node = downNode(task.nodeID) {
            let text = "it is on \(tables.shownName(of: node.id)), and may still run there"
            return tables.sticksOnlyToFolders(task, on: node) ? "\(text); \(tables.wayOn(for: task, from: node))" : text
        }
        return "its state is \(task.status.state.name)"
    }
}

extension Problem {
    init(_ kind: Kind, _ severity: Severity, of service: Service, _ summary: String, since: Timestamp?) {
        self.init(kind, severity, of: Subject.service(service.id), name: service.spec.name, summary, since: since)
        (stack, services) = (service.spec.stack, [service.spec.name])
    }

    /// Names the service's last change if that was an update of its image, and the command that undoes it.
    mutating func nameImageUpdate(of service: Service) {
        guard let text = service.lastImageUpdate else { return }
        details.append(.open(text))
        remedies.append(service.rollbackRemedy)
    }
}

extension Service {
    func timeoutRemedy(_ purpose: String) -> Docker.Remedy {
        Docker.Remedy(
            purpose, .labelJob,
            "\(JobSchedule.Label.timeout.rawValue)=TIME", spec.name)
    }
    fileprivate func checkRemedy(for tasks: [ClusterTask]) -> Docker.Remedy? {
        guard tasks.contains(where: { $0.status.statedCause == .missingCheck }) else { return nil }
        return Docker.Remedy("Run it without the check", .removeHealthCheck, spec.name)
    }
    var tasksRemedy: Docker.Remedy {
        Docker.Remedy("See its tasks", .listWholeTasks, spec.name)
    }
    fileprivate var rollbackRemedy: Docker.Remedy {
        let former = (previousSpec ?? spec).task
        let sharesData = spec.task.container.hasUnnamedDatabase || !former.stores(sharedWith: spec.task).isEmpty
        let purpose =
            sharesData && former.container.image != spec.task.container.image
            ? "Its new image may convert its data, which a rollback could damage. If it has not, go back"
            : "Return to the former version"
        return Docker.Remedy(purpose, .rollBack, spec.name)
    }
    var logRemedy: Docker.Remedy {
        Docker.Remedy("Read its log", .showLastLines, spec.name)
    }
}
