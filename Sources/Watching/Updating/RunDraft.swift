import Access
import ClusterModel
import ClusterState
import Deploying
import Orchestration
import Primitives
import SettingParsers

/// Makes the transactions that begin, skip and settle the update of one image in a run.
struct RunDraft {
    var run: ImageUpdateRun
    var write: ImageUpdater.Write
    let tables: ClusterTables
    let now: Timestamp
    /// The run's place among those on probation; nil for one that is under way.
    var watchIndex: Int?
    private var subject: String { run.updating.joined(separator: ", ") }
    var success: String { "Updated \(subject) to \(run.image.withShortDigest)" }

    /// A node of the services that cannot run the image. Publishers add the platforms of an index one by one.
    func node(unfitFor platforms: [Platform], _ group: [WatchedImage]) -> Node? {
        let tasks = group.flatMap { tables.tasks(of: $0.service.id) }.filter { $0.desiredState <= .running }
        return Set(tasks.compactMap(\.nodeID)).sorted().compactMap { tables.nodes[$0] }.first { node in
            guard let description = node.description, !platforms.isEmpty else { return false }
            return !platforms.contains { $0.runs(on: description) }
        }
    }

    /// Stores a deployment without a client, which the leader executes, watches and undoes like any other.
    mutating func deploy(_ group: [WatchedImage], platforms: [Platform], log: [String], _ random: inout SeededRandom)
        -> ImageUpdater.Step
    {
        let (id, plan) = (DeploymentID(using: &random), self.plan(for: group, platforms: platforms))
        let revision = RevisionID(using: &random)
        var part = Revision(id: revision, subject: .deployment(id), number: 1, since: now, services: [])
        part.plan = plan
        guard plan.services.count <= DeploymentLimits.plannedServices,
            part.estimatedBytes <= StateLimits.estimatedTransactionBytes
        else { return skip(group, "the stack is too large for one update: deploy its files", &random) }
        (run.deployment, run.updating, run.image) = (id, group.map(\.name), group[0].target)
        run.probation = ImageProbation()
        // An earlier image of this run may have interrupted them since.
        run.probation?.steady = group.filter { tables.isSteady($0.service, at: run.since) }.map(\.name)
        var deployment = record(id)
        (deployment.rollsBack, deployment.timeout) = (true, timeout(for: plan.specs))
        (deployment.phase, deployment.hasPlan, deployment.isOfImageUpdate) = (.applying, true, true)
        (deployment.log, deployment.steps) = (log, plan.services.map { StoredDeployment.Step(.service, $0.name) })
        if run.isScheduled { deployment.isOfAdministrator = !needsPolicy(plan) }
        deployment.clip()
        write.changes = [.create(.deployment(deployment)), .create(.revision(part))]
        return stored()
    }

    /// At least as long as the stack's last deployment had, and as the rollouts take by their own settings.
    private func timeout(for specs: [ServiceSpec]) -> Duration {
        let last = tables.deployments(ofStack: run.stack).last { $0.phase == .succeeded }?.timeout ?? .zero
        return specs.reduce(max(last, ImageUpdateLimits.deploymentTimeout)) { longest, spec in
            let tasks = if case .replicated(let count) = spec.mode { Int(clamping: count) } else { tables.nodes.count }
            let start = max(spec.startTimeout, spec.task.container.healthcheck?.startPeriod ?? .zero)
            let rollout = start + (spec.update.delay + spec.update.monitor) * tasks
            return max(longest, min(rollout, DeploymentLimits.watchTimeout))
        }
    }

    func record(_ id: DeploymentID) -> StoredDeployment {
        var deployment = StoredDeployment(id: id, stack: run.stack, author: run.author)
        (deployment.user, deployment.isOfAdministrator) = (run.user, run.isOfAdministrator)
        (deployment.client, deployment.since, deployment.meta.createdAt) = (.detached, now, now)
        if run.probation != nil { deployment.image = run.image.withShortDigest }
        return deployment
    }

    /// Whether a schedule has only a deployer's rights, because a deployer may have chosen what it runs.
    private func needsPolicy(_ plan: DeploymentPlan) -> Bool {
        let hasDeployer = tables.users.sorted.contains { $0.rights != .administrator && $0.rights.mayDeploy(run.stack) }
        return tables.stack(named: run.stack)?.policy != nil || plan.specs.contains(where: \.task.isConfined)
            || hasDeployer && plan.specs.contains(where: \.isHook)
    }

    /// The files of this plan are the live specs, with the hooks and conditions of the stack's last revision.
    private func plan(for group: [WatchedImage], platforms: [Platform]) -> DeploymentPlan {
        let services = tables.lastingServices(ofStack: run.stack).filter { !$0.isCommand }
            .sorted { $0.spec.name < $1.spec.name }
        let procedures = RevisionHistory(ofStack: run.stack, in: tables, now: now).entries.last?.procedures ?? []
        let wanted = services.map { service -> WantedService in
            var own = WantedService(service.spec)
            if let image = group.first(where: { $0.name == service.spec.name }) {
                own.spec = service.spec.running(PinnedImage(name: image.target, platforms: platforms))
            }
            own.procedure = procedures.first { $0.service == service.spec.name } ?? own.procedure
            (own.isImageLookedUp, own.hookTitle) = (true, "the command of the last deployment")
            for name in service.spec.dependencyNames where services.contains(where: { $0.spec.name == name }) {
                let stated = own.procedure.dependencies.first { "\(run.stack)_\($0.service)" == name }
                var dependency = PlannedService.Dependency(name, stated?.condition ?? .started)
                dependency.isOptional = stated?.isOptional == true
                own.dependencies.append(dependency)
                if stated?.restarts == true { own.restartsAfter.append(name) }
            }
            return own
        }
        var planner = StackPlanner(stack: run.stack, wanted: wanted, present: services.map { PresentService($0.spec) })
        (planner.rollsBack, planner.doorPorts) = (true, tables.doorPorts)
        planner.failing = Set(services.filter { tables.isFailing($0, at: now) }.map(\.spec.name))
        var plan = planner.plan()
        plan.origin = "leader"
        for (index, step) in plan.services.enumerated() {
            plan.services[index].former = .init(step.name, to: tables.service(named: step.name)?.spec)
            plan.services[index].keepsReplicas = true
        }
        return plan
    }

    /// Ends the update of an image that was not deployed. The detail goes into the history, and not to viewers.
    mutating func skip(_ group: [WatchedImage], _ reason: String, detail: String = "", _ random: inout SeededRandom)
        -> ImageUpdater.Step
    {
        (run.updating, run.image) = (group.map(\.name), group[0].target)
        let summary = "Skipped the update of \(subject) to \(run.image.withShortDigest): \(reason)"
        var refused = record(DeploymentID(using: &random))
        refused.finish(.refused, detail, now: now)
        var entry = HistoryEntry(refused)
        entry.summary = summary
        entry.clip()
        write.changes = [.create(.history(entry))]
        return conclude(.failed, summary, ["See more: \(Remedy.statusOfLastHour.line())"])
    }

    /// Nil until the deployment has ended, and the services of its rollback are back.
    mutating func settle(_ pulls: FailedPulls, _ random: inout SeededRandom) -> ImageUpdater.Step? {
        guard let id = run.deployment else { return nil }
        let (new, status) = (run.image.withShortDigest, Remedy.showDeployment.line(id, run.stack))
        guard let deployment = tables.deployments[id] else {
            return conclude(.failed, "The update of \(subject) to \(new) has ended, and its record is gone", [])
        }
        guard deployment.isFinished,
            DeploymentQueue(ofStack: run.stack, in: tables).restoring(after: deployment, now: now).isEmpty
        else { return nil }
        var group = run.updating.compactMap(tables.service(named:)).compactMap { WatchedImage($0, in: tables) }
        let digest = run.image.digestPart ?? ""
        let isUnpulled = deployment.events.contains {
            $0.kind == .hookFailed && $0.service.map(pulls.jobs.contains) == true
        }
        let verdict = isUnpulled ? .untried : verdict(after: deployment)
        for index in group.indices where group[index].record.image.digestPart != digest {
            group[index].record.digest = digest
            if verdict != .open { (group[index].record.judged, group[index].record.verdict) = (digest, verdict) }
        }
        write.cluster.imageUpdates.keep(group, in: tables)
        // A job that has run on the image is not taken back, because it would run again.
        if deployment.endsProbation {
            group.removeAll { image in !deployment.changes.contains { $0.name == image.name } }
        }
        let hasNewImage = group.contains { $0.record.image.digestPart == digest }
        var history = RevisionHistory(of: .stack(run.stack), in: tables)
        if deployment.endsProbation, tables.deployments(ofStack: run.stack).allSatisfy(\.isFinished) {
            // This marks the image's revision as failed, so that no later rollback returns to it.
            history = RevisionHistory(ofStack: run.stack, in: tables, now: now)
            write.changes += history.changes(in: tables) { RevisionID(using: &random) }
        }
        if hasNewImage || deployment.endsProbation { moveBaseline(after: deployment, in: history) }
        let restore = Remedy.restoreStackAt.line(run.stack, run.backup)
        var lines = run.backup.isEmpty ? [] : ["To give up all writes since the update, and get its backup: \(restore)"]
        guard let cause = deployment.cause else {
            return beginProbation(after: deployment) ?? conclude(.updated, success, [])
        }
        var summary = "The update of \(subject) to \(new) has failed (\(cause.name))"
        if cause.kind(DeploymentCause.self) == .superseded {
            (summary, lines) = (summary + ", because something else has changed the stack meanwhile", [])
        } else if hasNewImage {
            summary += ", and the new image stays"
            let back = group.filter { $0.service.imageUpdatedAt != nil && !lines.isEmpty }.map(\.name)
            lines += back.map { "Before that restore, return to the former image: \(Remedy.rollBack.line($0))" }
            let fates = deployment.partialRollback(in: tables)?.split(separator: "\n").dropFirst() ?? []
            lines = fates.map { String($0) } + lines
        } else if group.contains(where: { tables.isFailing($0.service, at: now) }) {
            summary += ", and the former image does not run either"
        } else {
            (summary, lines) = (summary + ", and the former image runs", [])
        }
        if verdict == .untried { lines.append("The image has not started, so the next update tries it again.") }
        let ran = newTasks.filter { $0.status.container != nil }
        let culprit = (ran.last { $0.status.state == .failed } ?? ran.last)
            .map { ["Read its last lines: \(Remedy.showLastLines.line($0.id))"] }
        return conclude(.failed, summary, ["See why: \(status)"] + (culprit ?? []) + lines)
    }

    private func verdict(after end: StoredDeployment) -> TrackedImage.Verdict {
        let cause = end.cause?.kind(DeploymentCause.self)
        guard cause == .tasksFailed || cause == .timedOut else { return cause == .cancelled ? .failed : .open }
        if end.changes.isEmpty, !end.events.contains(where: { $0.kind == .hookStarted }) { return .untried }
        let hasStarted = newTasks.contains { $0.status.container != nil || $0.status.state == .failed }
        return newTasks.isEmpty || hasStarted ? .failed : .untried
    }

    /// The tasks of the run's present image, oldest first.
    private var newTasks: [ClusterTask] {
        run.updating.compactMap(tables.service(named:)).flatMap { tables.tasks(of: $0.id) }
            .filter { $0.spec.container.image.digestPart == run.image.digestPart }
            .sorted { ($0.dueAt, $0.id) < ($1.dueAt, $1.id) }
    }

    /// A stack that was as its commit left it still counts so.
    private mutating func moveBaseline(after deployment: StoredDeployment, in history: RevisionHistory) {
        guard var stack = tables.stack(named: run.stack), let former = deployment.returnTo,
            stack.source?.history.first?.revision == former,
            let next = history.entries.first(where: { $0.number > former })
        else { return }
        stack.source?.history[0].revision = next.number
        write.changes.append(.update(.stack(stack), bySpec: false))
    }

    mutating func conclude(_ kind: ImageNotice.Kind, _ text: String, _ lines: [String]) -> ImageUpdater.Step {
        let tag = String(run.image.prefix { $0 != "@" })
        let all = lines + split(hasFailed: kind == .failed)
        write.notices = [ImageNotice(kind: kind, stack: run.stack, image: tag, summary: text, lines: all)]
        return goOn()
    }

    /// Each image has its own verdict, so a failure may leave the stack with images of two releases.
    private func split(hasFailed: Bool) -> [String] {
        let all = WatchedImage.all(in: tables) { $0.stack == run.stack }
        let (own, others) = (
            all.filter { run.updating.contains($0.name) }, all.filter { !run.updating.contains($0.name) }
        )
        guard hasFailed else {
            let failed = others.filter { image in
                image.digestHold == .failed
                    && tables.deployments(ofStack: run.stack).contains { deployment in
                        deployment.cause != nil && deployment.meta.createdAt >= run.since
                            && deployment.changes.contains { $0.name == image.name }
                    }
            }
            let lines = failed.map { "The update of \($0.name) has failed, so that has its former image." }
            return failed.isEmpty ? [] : lines + own.map(\.service).compactMap(tables.wayBack)
        }
        let rest = write.cluster.imageUpdates.runs.first { $0.number == run.number }?.services ?? []
        return others.compactMap { image in
            if image.service.imageUpdatedAt ?? .zero >= run.since { return tables.wayBack(of: image.service) }
            guard rest.contains(image.name), image.newerDigest != nil, !run.isScheduled || image.hold == nil else {
                return nil
            }
            return "\(image.name) gets its new image next. To go back then: \(Remedy.rollBack.line(image.name))"
        }
    }

    /// Leaves the present image.
    mutating func goOn() -> ImageUpdater.Step {
        run.services = run.services.filter { !run.updating.contains($0) }
        (run.deployment, run.updating, run.image, run.backup, run.probation) = (nil, [], "", "", nil)
        return stored()
    }

    /// A run without services has finished.
    mutating func stored() -> ImageUpdater.Step {
        var updates = write.cluster.imageUpdates
        if let watchIndex {
            updates.watched[watchIndex] = run
        } else {
            updates.runs = updates.runs.map { $0.number == run.number ? run : $0 }
        }
        updates.runs.removeAll { $0.services.isEmpty }
        updates.watched.removeAll { $0.services.isEmpty }
        write.cluster.imageUpdates = updates
        return .store(write)
    }
}
