import ClusterModel
import ClusterState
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

/// The client of one deployment. It takes the turn, submits its plan, watches the services and tells its verdict,
/// unless it vanishes before.
struct SimulatedDeployer {
    let wish: StackWish
    private var report: StoredDeployment
    private var plan: DeploymentPlan?
    /// How often it acts before the submission, and after it.
    private var stepsLeft: (before: Int, after: Int)
    private let detaches: Bool
    private var watch: UnattendedWatch?
    private var verdict: UnattendedWatch.Verdict = .waiting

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
            if let last = stored.events.last, last.kind == .hookFailed, let job = last.service,
                tables.services[job] != nil
            {
                return [.delete(.service(job), version: nil)]
            }
            (report.steps, report.renewals) = (stored.steps, report.renewals + 1)
            if verdict == .waiting { judge(stored, tables, now: now) }
            noteVerdict(on: stored, queue)
            return try queue.accept(report, seenEvents: stored.events.count, now: now)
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

    private mutating func judge(_ stored: StoredDeployment, _ tables: ClusterTables, now: Timestamp) {
        if let last = stored.events.last, let cause = last.failureCause {
            verdict = .failed(cause, last.detail)
            return
        }
        report.phase = .watching
        report.turn = .released
        watch = watch ?? UnattendedWatch(stored, in: tables, now: now, steadySince: now)
        verdict = watch?.verdict(on: stored, in: tables, now: now) ?? .waiting
    }

    /// Puts the verdict into the next report. The leader gets the deployment if there is something to prune or to undo.
    private mutating func noteVerdict(on stored: StoredDeployment, _ queue: DeploymentQueue) {
        switch verdict {
        case .waiting: break
        case .succeeded where wish.rollsBack:
            report.mark(.watch, "", .done, at: .zero)
            report.client = .detached
        case .succeeded: report.phase = .succeeded
        case .failed(let cause, let message):
            report.cause = Cause(cause)
            report.message = message
            let isClaimed: Bool = stored.phase == .rollingBack && stored.turn == .held
            let hasRival: Bool = !Set(stored.changes.map(\.name)).isDisjoint(with: queue.overtaken(stored))
            guard wish.rollsBack, cause != .superseded, !stored.changes.isEmpty, !(isClaimed && hasRival) else {
                report.phase = .failed
                return
            }
            report.phase = .rollingBack
            report.turn = .queued
            report.client = isClaimed ? .detached : .attached
        }
    }
}
