import ClusterModel
import ClusterState
import Deploying
import Orchestration
import Primitives

/// What a user asks of a stack. Every spec that it writes carries its release, so checkers can tell whose it is.
struct StackWish {
    struct Part {
        var name: String
        var image: String
        var replicas: UInt64 = 1
        var isJob = false
        var dependencies: [PlannedService.Dependency] = []
        /// The image of its hook.
        var hook: String?
    }

    static let releaseLabel = "release"

    var stack: String
    var release: UInt64
    var parts: [Part]
    var removals: [String] = []
    /// Whether the removals are left to the ending.
    var prunesLast = false
    var rollsBack = false
    var isOfCommit = false
    var statesStartPeriod = true
    var timeout = Duration.seconds(120)

    var isBroken: Bool { parts.contains { $0.image == "missing" || $0.image == "bad" || $0.hook == "bad" } }

    func plan(in tables: ClusterTables) -> DeploymentPlan {
        let services = parts.sorted { $0.name < $1.name }.map { part in
            let present = tables.service(named: part.name)
            var step = PlannedService(part.name, present == nil ? .create : .update, spec: spec(of: part))
            step.former = present.map { StoredDeployment.ServiceChange(part.name, to: $0.spec) }
            (step.dependencies, step.isMonitored) = (part.dependencies, rollsBack && !part.isJob)
            step.hook = part.hook.map { image in
                var job = spec(of: Part(name: ServiceSpec.nameOfHook(for: part.name), image: image, isJob: true))
                job.labels[ServiceSpec.hookLabel] = part.name
                return PlannedService.Hook(job: job)
            }
            return step
        }
        return DeploymentPlan(services: (prunesLast ? [] : removals).map { PlannedService($0, .remove) } + services)
    }

    private func spec(of part: Part) -> ServiceSpec {
        var container = ContainerSpec(image: part.image)
        container.labels = [ClusterTask.stackLabel: stack, Self.releaseLabel: "\(release)"]
        var spec = ServiceSpec(
            name: part.name, labels: [ClusterTask.stackLabel: stack], task: TaskSpec(container: container),
            mode: part.isJob ? .replicatedJob(completions: 1, concurrent: 1) : .replicated(part.replicas),
            endpointMode: .dnsrr)
        if part.isJob {
            spec.task.restart = RestartPolicy(condition: .none)
            spec.adaptToJob()
        } else {
            spec.task.container.healthcheck = Healthcheck(test: ["CMD", "true"], interval: .seconds(1))
            spec.task.restart.delay = .milliseconds(500)
            spec.update = UpdateConfig(monitor: .seconds(1))
            spec.rollback = spec.update
        }
        if spec.task.storeRelease != nil { spec.becomeStore(statesStartPeriod: statesStartPeriod) }
        return spec
    }
}

extension TaskSpec {
    /// See ``StackWish``.
    var release: UInt64? { container.labels[StackWish.releaseLabel].flatMap { UInt64($0) } }
}

/// The client of one deployment. It takes the turn, submits its plan, watches the services and ends the deployment,
/// unless it vanishes before.
struct SimulatedDeployer {
    let wish: StackWish
    private var report: StoredDeployment
    private var plan: DeploymentPlan?
    /// How often it acts before the submission, and after it.
    private var stepsLeft: (before: Int, after: Int)
    private let detaches: Bool
    private var watch: UnattendedWatch?
    private var ending: DeploymentMachine.Ending?

    var id: DeploymentID { report.id }
    var isGone: Bool { stepsLeft.before == 0 || stepsLeft.after < 0 }

    init(_ wish: StackWish, id: DeploymentID, steps: (before: Int, after: Int), detaches: Bool) {
        (self.wish, stepsLeft, self.detaches) = (wish, steps, detaches)
        let author = Author(name: "ann", commit: wish.isOfCommit ? "commit-\(wish.release)" : "")
        report = StoredDeployment(id: id, stack: wish.stack, author: author)
        (report.isOfAdministrator, report.rollsBack, report.timeout) = (true, wish.rollsBack, wish.timeout)
        report.steps = wish.parts.map { .init(.service, $0.name) } + wish.removals.map { .init(.removal, $0) }
        report.turn = .queued
    }

    /// Becomes the client of `stack retry`, which detaches.
    mutating func retry(_ former: StoredDeployment, in tables: ClusterTables) throws(Failure) {
        let retry = try DeploymentQueue(ofStack: wish.stack, in: tables).retry(of: former, by: report)
        (report, plan) = (retry.report, retry.plan)
        report.turn = .released
    }

    /// The changes of its next request.
    mutating func step(_ tables: ClusterTables, now: Timestamp, random: inout SeededRandom) throws(Failure) -> [Change]
    {
        let (queue, stored) = (DeploymentQueue(ofStack: wish.stack, in: tables), tables.deployments[id])
        if stored?.isFinished == true || stored?.client == .detached { stepsLeft.after = -1 }
        if stored?.hasPlan == true { stepsLeft.after -= 1 } else { stepsLeft.before -= 1 }
        if isGone { return [] }
        if let stored, stored.hasPlan, !stored.isExecuting {
            if let changes = try end(stored, queue, tables, now: now, random: &random) { return changes }
            (report.steps, report.renewals) = (stored.steps, report.renewals + 1)
            return try queue.accept(report, seenEvents: stored.events.count, followsRollback: true, now: now)
        }
        guard let stored, !stored.hasPlan, stored.turn == .held || report.retries != nil else {
            report.renewals += 1
            return try queue.accept(report, now: now)
        }
        let plan = plan ?? wish.plan(in: tables)
        self.plan = plan
        return try queue.submission(of: plan, for: stored, now: now, id: { RevisionID(using: &random) }) { [detaches] in
            if detaches { $0.client = .detached }
        }
    }
}

/// A client's shell of the ending. A request may be lost, so a step is done only once the state shows that.
extension SimulatedDeployer {
    /// - Returns: nil if its next request is a report.
    private mutating func end(
        _ stored: StoredDeployment, _ queue: DeploymentQueue, _ tables: ClusterTables, now: Timestamp,
        random: inout SeededRandom
    ) throws(Failure) -> [Change]? {
        if let last = stored.events.last, last.kind == .hookFailed, let job = last.service, tables.services[job] != nil
        {
            return [.delete(.service(job), version: nil)]
        }
        if ending == nil { judge(stored, tables, now: now) }
        while let step = ending?.next {
            var changes: [Change] = []
            switch step {
            case .pruneServices:
                let names = wish.removals.filter { wish.prunesLast && !queue.overtaken(stored).contains($0) }
                changes = names.compactMap(tables.service(named:)).prefix(1).map {
                    .delete(.service($0.id), version: nil)
                }
                report.turn = changes.isEmpty ? .released : .queued
                if !changes.isEmpty, stored.turn != .held { return nil }
            case .storeRevision:
                let revisions = RevisionHistory(ofStack: wish.stack, in: tables, now: now).changes(in: tables) {
                    RevisionID(using: &random)
                }
                ending?.record()
                return revisions
            case .claimRollback:
                (report.phase, report.turn) = (.rollingBack, .queued)
                guard stored.phase == .rollingBack, stored.turn == .held else { return nil }
                let isAlone = Set(stored.changes.map(\.name)).isDisjoint(with: queue.overtaken(stored))
                ending?.record(isAlone ? nil : .rival)
                continue
            case .restoreServices:
                guard stored.turn == .held else { return nil }
                let undo = try DeploymentUndo.changes(undoing: stored, in: tables, now: now, random: &random)
                changes = undo.services + undo.history
                if changes.isEmpty { (report.isRolledBack, report.turn) = (true, .released) }
            case .awaitServices:
                if stored.changes.contains(where: { tables.service(named: $0.name)?.update?.state == .rollbackStarted })
                {
                    return nil
                }
            // These stacks rename no service, and have no networks, secrets or configs.
            case .stopWriters, .pruneObjects, .removeCreatedObjects: break
            }
            guard changes.isEmpty else { return changes + (try queue.fence(changes, of: stored, now: now)) }
            ending?.record()
        }
        if ending != nil { report.phase = report.cause == nil ? .succeeded : .failed }
        return nil
    }

    /// Begins the ending once there is a verdict.
    private mutating func judge(_ stored: StoredDeployment, _ tables: ClusterTables, now: Timestamp) {
        var verdict = stored.events.last?.failureCause.map {
            UnattendedWatch.Verdict.failed($0, stored.events.last?.detail ?? "")
        }
        if verdict == nil {
            (report.phase, report.turn) = (.watching, .released)
            watch = watch ?? UnattendedWatch(stored, in: tables, now: now, steadySince: now)
            verdict = watch?.verdict(on: stored, in: tables, now: now)
        }
        switch verdict {
        case nil, .waiting: break
        case .succeeded: ending = .init(.stands, rollsBack: wish.rollsBack)
        case .failed(let cause, let message):
            (report.cause, report.message) = (Cause(cause), message)
            ending = .init(.failed(cause, hasChanges: !stored.changes.isEmpty), rollsBack: wish.rollsBack)
        }
    }
}
