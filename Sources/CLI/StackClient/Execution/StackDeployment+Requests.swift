import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// The client's shell of the ``DeploymentMachine``, for managers that take no plan: one request for each effect.
extension StackDeployment {
    mutating func executeHere(_ run: inout Execution) async throws {
        var conflicts = 0
        while true {
            let known = self
            switch try await directive(&run, at: recorder.elapsed, standing: known.standing) {
            case .record(let event): try await take(event, &run)
            case .perform(let effect, let step, let event):
                run.printer.end()
                // The machine decides again if another deployment may have written.
                if try await retakeTurn() { continue }
                do {
                    try await take(try await perform(effect, step, event, &run), &run)
                    conflicts = 0
                } catch let failure as CommandFailure where failure.httpStatus != nil {
                    conflicts += 1
                    try await recover(from: failure, of: step, isLast: conflicts >= CommandLimits.writeAttempts, &run)
                }
            case .wait(let reason):
                try await show(reason, &run)
                if case .dependencies(_, releasesTurn: true) = reason { recorder.releaseTurn() }
                try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            case .over, .observeTasks, .observeWriters: return
            }
        }
    }

    private func standing(of step: PlannedService, isPlain: Bool) -> Observation.Standing {
        let due = Observation.Standing.due(isAsleep: existing(step.name)?.isAsleep == true)
        if step.action == .remove { return isOvertaken(step.name) ? .overtaken : due }
        guard existing(step.name) != nil else { return step.action == .create ? due : .removed }
        guard step.action.isChange || isOvertaken(step.name) else { return due }
        if case .keep? = try? decision(for: step, isPlain: isPlain) { return step.action.isChange ? .asPlanned : due }
        return isOvertaken(step.name) || step.action == .create ? .overtaken : due
    }

    /// The planner's decision on the service as it is now.
    private func decision(for step: PlannedService, isPlain: Bool) throws -> StackObjects.Step? {
        guard var service = servicePlan(step.name) else { return nil }
        for index in service.networks.indices where isPlain { service.networks[index].address = nil }
        let forced: UInt64 = existing(step.name)?.Spec.TaskTemplate?.ForceUpdate ?? 0
        let restarts = step.action == .restart || (step.spec?.task.forceUpdate ?? 0) > forced
        return try objects.step(for: service, resolution: resolution(for: service), restarts: restarts)
    }

    /// The planned givers that have not released their ports by an update of their own since.
    private func portGivers(of step: PlannedService) throws -> [Docker.Service] {
        guard let spec = step.spec, !step.portGivers.isEmpty else { return [] }
        return try planner().portGivers(for: spec).names.compactMap(existing)
    }

    private mutating func refresh(_ services: [Docker.Service]) async throws {
        for id in services.map(\.ID) {
            guard let index = objects.services.firstIndex(where: { $0.ID == id }) else { continue }
            let service = try await engine.get(["services", id], as: Docker.Service.self)
            objects.services[index] = service
            if requested[id] != nil { requested[id] = RequestedSpec(service) }
        }
    }

    /// Returns if the machine can go on: after a concurrent change, or without static addresses.
    private mutating func recover(
        from failure: CommandFailure, of step: PlannedService, isLast: Bool, _ run: inout Execution
    )
        async throws
    {
        if failure.isStale, !isLast, let index = objects.services.firstIndex(where: { $0.Spec.Name == step.name }) {
            objects.services[index] = try await engine.get(["services", objects.services[index].ID])
            return
        }
        if failure.httpStatus == 409, !isLast, try await awaitedOtherJob(of: step, run) { return }
        if let service = servicePlan(step.name), try await isServiceCreatedConcurrently(service, failure) {
            return try await take(DeploymentEvent(.kept, step.name, at: recorder.elapsed), &run)
        }
        let event = run.machine.event(refusing: step.name, because: failure.message, at: recorder.elapsed)
        if event.kind == .addressesRefused, [400, 409].contains(failure.httpStatus) { return note(event, &run) }
        var failure = failure
        if event.kind.isFailure { failure.message = event.detail }
        throw failure
    }

    // MARK: Effects

    /// - Returns: the event, with what the effect has added.
    private mutating func perform(
        _ effect: DeploymentMachine.Effect, _ step: PlannedService, _ event: DeploymentEvent, _ run: inout Execution
    ) async throws -> DeploymentEvent {
        var event = event
        if effect != .remove {
            notes.begin("service \(step.name)")
            recorder.mark(.service, step.name, .running)
        }
        switch effect {
        case .remove: if let service = existing(step.name) { try await remove(service) }
        case .wake:
            guard let index = objects.services.firstIndex(where: { $0.Spec.Name == step.name }) else { break }
            let woken = try await engine.updateService(objects.services[index], to: objects.services[index].Spec)
            objects.services[index].Version = woken.Version ?? objects.services[index].Version
        case .startHook: event.service = try await startHook(of: step)
        case .removeHook:
            guard let id = event.service?.description, let job = step.hook?.job else { break }
            // The service gets the image that the job ran with, since its tag may move at any time.
            if servicePlan(step.name)?.preDeploy?.image == nil {
                run.images[step.name] = run.look?.services.first { $0.ID == id }.flatMap(PinnedImage.init(of:))
            }
            if !wait.quiet { await engine.showOutput(ofHook: event, inStack: plan.name, isRemoved: false) }
            await removeJob(id, job.name)
        case .write: event.service = ServiceID(try await write(step, &run))
        }
        event.time = recorder.elapsed
        return event
    }

    mutating func remove(_ service: Docker.Service) async throws {
        try await remember()
        // Keep the stack's history, even if this was its last service.
        try await engine.send("DELETE", ["services", service.ID], [("history", "keep")])
    }

    private func startHook(of step: PlannedService) async throws -> ServiceID? {
        guard let spec = step.spec, let job = step.hook?.job else { return nil }
        let givers = try portGivers(of: step).compactMap { servicePlan($0.Spec.Name ?? "")?.spec }
        // Do not run the job if the managers would then reject the service.
        if let refusal = await trial([spec] + givers, [])[spec.name]?.Refusal {
            var failure = CommandFailure(refusal)
            failure.httpStatus = 400
            throw failure
        }
        let created: Docker.Created = try await engine.post(
            ["services", "create"], leavesImageToManagers(step.name) ? [("resolveImage", "true")] : [],
            Docker.ServiceSpec(job), headers: try policy.registry.headers(for: job.task.container.image))
        return ServiceID(created.ID)
    }

    /// - Returns: false unless a conflict was with another deployment's job, which has now ended.
    private mutating func awaitedOtherJob(of step: PlannedService, _ run: Execution) async throws -> Bool {
        guard let job = step.hook?.job,
            !run.machine.events.contains(where: { $0.kind == .hookStarted && $0.subject == step.name })
        else { return false }
        let other = try await engine.get(["services"], as: [Docker.Service].self).first { $0.Spec.Name == job.name }
        // An unrelated service has the name, so waiting would not help.
        if let other, other.Spec.Labels?[StackLabels.namespace] != plan.name || !other.isPreDeploy { return false }
        try await awaitConcurrentJobs()
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        return true
    }

    /// - Returns: the service's ID.
    private mutating func write(_ step: PlannedService, _ run: inout Execution) async throws -> String {
        let (name, former) = (step.name, existing(step.name))
        if step.action == .revive, let former {
            let updated = try await engine.updateService(former, to: former.Spec, printsWarnings: false)
            requested[former.ID] = RequestedSpec(former.Spec, version: updated.Version)
            return former.ID
        }
        guard var spec = try decision(for: step, isPlain: run.machine.isPlain(name))?.spec else {
            throw CommandFailure("service \(name) is not in the files")
        }
        let headers = try policy.registry.headers(for: spec.task.container.image)
        if let image = run.images[name] { spec = spec.running(image) }
        try await remember()
        attempted.insert(name)
        let givers = try portGivers(of: step)
        var query = givers.map { ("portsFrom", $0.ID) } + step.volumeGivers.map { ("volumesFrom", $0) }
        if !spec.task.writtenStores.isEmpty { query.append(("writersReviewed", "true")) }
        if leavesImageToManagers(name), spec.task.container.image != former?.Spec.TaskTemplate?.ContainerSpec?.Image {
            query.append(("resolveImage", "true"))
        }
        let (id, version): (String, Docker.ObjectVersion?)
        if let former {
            let updated = try await engine.updateService(
                former, to: Docker.ServiceSpec(spec), query: query, headers: headers, printsWarnings: false)
            (id, version, run.warnings[name]) = (former.ID, updated.Version, updated.warnings)
        } else {
            if let volumes = predecessorVolumes(of: name) {
                query.append(("former-volumes", volumes.joined(separator: ",")))
            }
            let created: Docker.Created = try await engine.post(
                ["services", "create"], query, Docker.ServiceSpec(spec), headers: headers)
            (id, version, run.warnings[name]) = (created.ID, created.Version, created.warnings)
        }
        // Older daemons do not return the version, so the stored spec is read at once.
        var own = RequestedSpec(Docker.ServiceSpec(spec), version: version)
        if version == nil { own.note(try await engine.get(["services", id])) }
        requested[id] = own
        try await refresh(givers)
        return id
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
