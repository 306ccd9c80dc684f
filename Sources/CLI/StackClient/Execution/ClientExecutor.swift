import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// The client's shell of the ``DeploymentMachine``, for managers that take no plan: one request for each effect.
struct ClientExecutor: PlanExecutor {
    let deployment: PreparedDeployment
    let engine: EngineClient
    let reporter: DeploymentReporter
    /// The images that hooks ran with, by the names of their services.
    private(set) var images: [String: PinnedImage] = [:]

    private var plan: StackPlan { deployment.plan }
    private var policy: DeploymentPolicy { deployment.policy }
    private var recorder: DeploymentRecorder { reporter.recorder }

    mutating func run(_ run: inout Execution, _ monitor: inout ExecutionMonitor) async throws {
        let turn = StackTurn(plan: plan, wait: policy.wait, engine: engine, reporter: reporter)
        var conflicts = 0
        if !policy.keepsStopped, run.objects.services(of: plan.name).contains(where: \.isStopped) {
            try await engine.start(stack: plan.name)
            try await run.objects.look(engine)
        }
        run.isStopped = run.objects.services(of: plan.name).contains(where: \.isStopped)
        while true {
            let standing = { [self, known = run.objects] in self.standing(of: $0, isPlain: $1, known) }
            switch try await run.directive(at: recorder.elapsed, standing: standing) {
            case .record(let event): try await monitor.take(event, &run)
            case .perform(let effect, let step, let event):
                monitor.printer.end()
                // The machine decides again if another deployment may have written.
                if try await turn.retake(&run.objects, &run.journal) { continue }
                do {
                    try await monitor.take(try await perform(effect, step, event, &run), &run)
                    conflicts = 0
                } catch let failure as CommandFailure where failure.httpStatus != nil {
                    conflicts += 1
                    let isLast = conflicts >= CommandLimits.writeAttempts
                    try await recover(from: failure, of: step, isLast: isLast, &run, &monitor)
                }
            case .wait(let reason):
                try await monitor.show(reason, &run, isOfLeader: false)
                if case .dependencies(_, releasesTurn: true) = reason { recorder.releaseTurn() }
                try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            case .over, .observeTasks, .observeWriters: return
            }
        }
    }

    private func standing(of step: PlannedService, isPlain: Bool, _ objects: StackObjects) -> Observation.Standing {
        let (existing, isOvertaken) = (objects.service(named: step.name), recorder.isOvertaken(step.name))
        let due = Observation.Standing.due(isAsleep: existing?.isAsleep == true)
        if step.action == .remove { return isOvertaken ? .overtaken : due }
        guard existing != nil else { return step.action == .create ? due : .removed }
        guard step.action.isChange || isOvertaken else { return due }
        if case .keep? = try? decision(for: step, isPlain: isPlain, objects) {
            return step.action.isChange ? .asPlanned : due
        }
        return isOvertaken || step.action == .create ? .overtaken : due
    }

    /// The planner's decision on the service as it is now.
    private func decision(for step: PlannedService, isPlain: Bool, _ known: StackObjects) throws -> StackObjects.Step? {
        guard var service = plan.service(named: step.name) else { return nil }
        for index in service.networks.indices where isPlain { service.networks[index].address = nil }
        let forced: UInt64 = known.service(named: step.name)?.Spec.TaskTemplate?.ForceUpdate ?? 0
        let restarts = step.action == .restart || (step.spec?.task.forceUpdate ?? 0) > forced
        return try known.step(for: service, policy, restarts: restarts)
    }

    /// The planned givers that have not released their ports by an update of their own since.
    private func portGivers(of step: PlannedService, _ objects: StackObjects) throws -> [Docker.Service] {
        guard let spec = step.spec, !step.portGivers.isEmpty else { return [] }
        return try deployment.planner(objects).portGivers(for: spec).names.compactMap(objects.service(named:))
    }

    // MARK: Conflicts

    /// Returns if the machine can go on: after a concurrent change, or without static addresses.
    private func recover(
        from failure: CommandFailure, of step: PlannedService, isLast: Bool, _ run: inout Execution,
        _ monitor: inout ExecutionMonitor
    ) async throws {
        if failure.isStale, !isLast, let index = run.objects.services.firstIndex(where: { $0.Spec.Name == step.name }) {
            run.objects.services[index] = try await engine.get(["services", run.objects.services[index].ID])
            return
        }
        if failure.httpStatus == 409, !isLast, try await awaitedOtherJob(of: step, &run) { return }
        if let service = plan.service(named: step.name), try await isCreatedConcurrently(service, failure, &run) {
            return try await monitor.take(DeploymentEvent(.kept, step.name, at: recorder.elapsed), &run)
        }
        let event = run.machine.event(refusing: step.name, because: failure.message, at: recorder.elapsed)
        if event.kind == .addressesRefused, [400, 409].contains(failure.httpStatus) {
            return monitor.note(event, &run)
        }
        var failure = failure
        if event.kind.isFailure { failure.message = event.detail }
        throw failure
    }

    /// - Returns: false unless a conflict was with another deployment's job, which has now ended.
    private func awaitedOtherJob(of step: PlannedService, _ run: inout Execution) async throws -> Bool {
        guard let job = step.hook?.job,
            !run.machine.events.contains(where: { $0.kind == .hookStarted && $0.subject == step.name })
        else { return false }
        let other = try await engine.get(["services"], as: [Docker.Service].self).first { $0.Spec.Name == job.name }
        // An unrelated service has the name, so waiting would not help.
        if let other, other.Spec.Labels?[StackLabels.namespace] != plan.name || !other.isPreDeploy { return false }
        try await engine.awaitHookJobs(ofStack: plan.name, policy.wait)
        run.objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        return true
    }

    /// Whether another deployment created the service, which must then match our files.
    ///
    /// - Returns: false if the error has another cause.
    /// - Throws: ``CommandFailure`` if the service differs, because it is unknown which files are newer.
    private func isCreatedConcurrently(_ service: ServicePlan, _ failure: CommandFailure, _ run: inout Execution)
        async throws -> Bool
    {
        let name = service.spec.name
        guard failure.httpStatus == 409, run.objects.service(named: name) == nil else { return false }
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        guard let made = services.first(where: { $0.Spec.Name == name }) else { return false }
        run.objects.services.append(made)
        reporter.sayCreatedConcurrently("service \(name)", inStack: plan.name)
        switch try run.objects.step(for: service, policy) {
        case .keep, .create:
            run.journal.requested[made.ID] = RequestedSpec(made)
            return true
        case .update(_, let spec):
            let changes = SpecFields(made.Spec, network: run.objects.networkName).changes(
                to: SpecFields(Docker.ServiceSpec(spec), network: run.objects.networkName))
            var conflict = CommandFailure(
                "another deployment of stack \(plan.name) created service \(name) at \(made.CreatedAt), different from these files: "
                    + changes.map(\.text).joined(separator: ", ") + ". Deploy again to apply these files")
            conflict.isOvertaken = true
            throw conflict
        }
    }

    // MARK: Effects

    /// - Returns: the event, with what the effect has added.
    private mutating func perform(
        _ effect: DeploymentMachine.Effect, _ step: PlannedService, _ event: DeploymentEvent, _ run: inout Execution
    ) async throws -> DeploymentEvent {
        var event = event
        if effect != .remove {
            reporter.notes.begin("service \(step.name)")
            recorder.mark(.service, step.name, .running)
        }
        switch effect {
        case .remove:
            guard let service = run.objects.service(named: step.name) else { break }
            try await run.journal.saveReturnPoint(engine)
            try await engine.removeKeepingHistory(service: service.ID)
        case .wake:
            guard let index = run.objects.services.firstIndex(where: { $0.Spec.Name == step.name }) else { break }
            let woken = try await engine.updateService(
                run.objects.services[index], to: run.objects.services[index].Spec)
            run.objects.services[index].Version = woken.Version ?? run.objects.services[index].Version
        case .startHook: event.service = try await startHook(of: step, run.objects)
        case .removeHook:
            guard let id = event.service?.description, let job = step.hook?.job else { break }
            // The service gets the image that the job ran with, since its tag may move at any time.
            if plan.service(named: step.name)?.preDeploy?.image == nil {
                images[step.name] = run.look?.services.first { $0.ID == id }.flatMap(PinnedImage.init(of:))
            }
            if !policy.wait.quiet { await engine.showOutput(ofHook: event, inStack: plan.name, isRemoved: false) }
            await engine.removeHookJob(id, job.name)
        case .write: event.service = ServiceID(try await write(step, &run))
        }
        event.time = recorder.elapsed
        return event
    }

    private func startHook(of step: PlannedService, _ objects: StackObjects) async throws -> ServiceID? {
        guard let spec = step.spec, let job = step.hook?.job else { return nil }
        let givers = try portGivers(of: step, objects).compactMap { plan.service(named: $0.Spec.Name ?? "")?.spec }
        // Do not run the job if the managers would then reject the service.
        if let refusal = await engine.placementTrial(of: [spec] + givers)[spec.name]?.Refusal {
            var failure = CommandFailure(refusal)
            failure.httpStatus = 400
            throw failure
        }
        let resolves = policy.leavesImageToManagers(plan.service(named: step.name))
        let created: Docker.Created = try await engine.post(
            ["services", "create"], resolves ? [("resolveImage", "true")] : [],
            Docker.ServiceSpec(job), headers: try policy.registry.headers(for: job.task.container.image))
        return ServiceID(created.ID)
    }

    /// - Returns: the service's ID.
    private func write(_ step: PlannedService, _ run: inout Execution) async throws -> String {
        let (name, former) = (step.name, run.objects.service(named: step.name))
        if step.action == .revive, let former {
            let updated = try await engine.updateService(former, to: former.Spec, printsWarnings: false)
            run.journal.requested[former.ID] = RequestedSpec(former.Spec, version: updated.Version)
            return former.ID
        }
        guard var spec = try decision(for: step, isPlain: run.machine.isPlain(name), run.objects)?.spec else {
            throw CommandFailure("service \(name) is not in the files")
        }
        let headers = try policy.registry.headers(for: spec.task.container.image)
        if let image = images[name] { spec = spec.running(image) }
        try await run.journal.saveReturnPoint(engine)
        run.journal.attempted.insert(name)
        let givers = try portGivers(of: step, run.objects)
        var query = givers.map { ("portsFrom", $0.ID) } + step.volumeGivers.map { ("volumesFrom", $0) }
        if !spec.task.writtenStores.isEmpty { query.append(("writersReviewed", "true")) }
        let isNewImage = spec.task.container.image != former?.Spec.TaskTemplate?.ContainerSpec?.Image
        if isNewImage, policy.leavesImageToManagers(plan.service(named: name)) {
            query.append(("resolveImage", "true"))
        }
        let (id, version): (String, Docker.ObjectVersion?)
        if let former {
            let updated = try await engine.updateService(
                former, to: Docker.ServiceSpec(spec), query: query, headers: headers, printsWarnings: false)
            (id, version, run.warnings[name]) = (former.ID, updated.Version, updated.warnings)
        } else {
            if let volumes = deployment.review.predecessorVolumes(of: name) {
                query.append(("former-volumes", volumes.joined(separator: ",")))
            }
            let created: Docker.Created = try await engine.post(
                ["services", "create"], query, Docker.ServiceSpec(spec), headers: headers)
            (id, version, run.warnings[name]) = (created.ID, created.Version, created.warnings)
        }
        // Older daemons do not return the version, so the stored spec is read at once.
        var own = RequestedSpec(Docker.ServiceSpec(spec), version: version)
        if version == nil { own.note(try await engine.get(["services", id])) }
        run.journal.requested[id] = own
        try await refresh(givers, &run)
        return id
    }

    private func refresh(_ services: [Docker.Service], _ run: inout Execution) async throws {
        for id in services.map(\.ID) {
            guard let index = run.objects.services.firstIndex(where: { $0.ID == id }) else { continue }
            let service = try await engine.get(["services", id], as: Docker.Service.self)
            run.objects.services[index] = service
            if run.journal.requested[id] != nil { run.journal.requested[id] = RequestedSpec(service) }
        }
    }
}

extension PinnedImage {
    fileprivate init?(of service: Docker.Service) {
        guard let name = service.Spec.TaskTemplate?.ContainerSpec?.Image else { return nil }
        let platforms = service.Spec.TaskTemplate?.Placement?.Platforms ?? []
        self.init(
            name: name, platforms: platforms.map { Platform(architecture: $0.Architecture ?? "", os: $0.OS ?? "") })
    }
}
