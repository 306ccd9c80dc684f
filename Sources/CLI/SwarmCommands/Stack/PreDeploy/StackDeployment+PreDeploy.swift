import AsyncHTTPClient
import ClusterModel
import Compose
import DockerSchema
import NIOCore
import Primitives
import SwarmClient

/// Runs x-pre-deploy jobs to completion before a service is created or updated.
extension StackDeployment {
    /// An image pinned to the digest that a registry returned, or that a job ran with.
    struct PinnedImage {
        var name: String
        var platforms: [Platform]
    }

    /// Runs the service's x-pre-deploy before a step. Waits even with `--detach`, because the step depends on the job.
    ///
    /// - Returns: the step, pinned to the image that the job ran with.
    /// - Throws: ``CommandFailure`` if the job fails, which leaves the service unchanged; ``ConcurrentJobFinished`` after
    ///   waiting for another deployment's job.
    mutating func prepared(
        _ step: StackObjects.Step, of service: ServicePlan, asksRegistry: [(String, String)]
    ) async throws -> StackObjects.Step {
        guard let hook = service.preDeploy else { return step }
        switch step {
        case .create(let spec):
            return .create(try await run(hook, before: spec, hasTasks: false, asksRegistry))
        case .update(var existing, let spec):
            // The job of a sticky service runs on the node of its tasks, so it would wait for a sleeping one.
            if existing.isAsleep, spec.isSticky {
                say("Waking service \(spec.name) for its x-pre-deploy")
                let woken = try await engine.updateService(existing, to: existing.Spec)
                existing.Version = woken.Version ?? existing.Version
            }
            let changed = try await run(hook, before: spec, hasTasks: true, asksRegistry)
            return .update(existing, changed)
        case .keep: return step
        }
    }

    private mutating func run(
        _ hook: PreDeploy, before spec: ServiceSpec, hasTasks: Bool, _ asksRegistry: [(String, String)]
    ) async throws -> ServiceSpec {
        if let image = preparedImages[spec.name] { return spec.running(image) }
        // Do not run the job if the managers would then reject the service.
        if let refusal = await trial([spec] + portGivers(for: spec).specs, [])[spec.name]?.Refusal {
            var failure = CommandFailure(refusal)
            failure.httpStatus = 400
            throw failure
        }
        var job = hook.job(for: spec, hasTasks: hasTasks)
        if let image = hook.image.flatMap({ pinnedImages[$0] }) { job = job.running(image) }
        let created: Docker.Created
        do {
            created = try await engine.post(
                ["services", "create"], asksRegistry, Docker.ServiceSpec(job),
                headers: try registry.headers(for: job.task.container.image))
        } catch let failure as CommandFailure where failure.httpStatus == 409 {
            let services = try await engine.get(["services"], as: [Docker.Service].self)
            let other = services.first { $0.Spec.Name == job.name }
            // An unrelated service has the name, so waiting would not help.
            if let other, other.Spec.Labels?[StackLabels.namespace] != plan.name || !other.isPreDeploy { throw failure }
            try await awaitConcurrentJobs()
            throw ConcurrentJobFinished(failure: failure)
        }
        notes.run(job.name)
        defer { notes.run(nil) }
        recorder.mark(.hook, spec.name, .running)
        say("Running x-pre-deploy of service \(spec.name): \(hook.title)")
        do {
            var options = wait
            options.detach = false
            if let timeout = hook.timeout { options.timeout = "\(timeout.wholeMilliseconds)ms" }
            try await ServiceWait(engine: engine, options: options, expectsRun: true, showsLog: false).run(created.ID)
        } catch var failure as CommandFailure {
            failure.message =
                "x-pre-deploy failed, so service \(spec.name) was not changed: \(failure.message)"
            let lines = await lastLines(of: created.ID)
            if !lines.isEmpty { failure.message += "\nLast lines of its output:" + lines.map { "\n  " + $0 }.joined() }
            await removeJob(created.ID, job.name)
            throw failure
        }
        recorder.mark(.hook, spec.name, .done)
        let found = hook.image == nil ? await image(of: created.ID) : nil
        await removeJob(created.ID, job.name)
        let image = found ?? PinnedImage(name: spec.task.container.image, platforms: spec.task.placement.platforms)
        preparedImages[spec.name] = image
        return spec.running(image)
    }

    /// Returns the image as the managers pinned it for the job; its tag may move at any time.
    private func image(of service: String) async -> PinnedImage? {
        guard let ran = try? await engine.get(["services", service], as: Docker.Service.self),
            let name = ran.Spec.TaskTemplate?.ContainerSpec?.Image
        else { return nil }
        let platforms = ran.Spec.TaskTemplate?.Placement?.Platforms ?? []
        return PinnedImage(
            name: name, platforms: platforms.map { Platform(architecture: $0.Architecture ?? "", os: $0.OS ?? "") })
    }

    func removeJob(_ id: String, _ name: String) async {
        do {
            // Keep the stack's history, even if it has no other service yet.
            try await engine.send("DELETE", ["services", id], [("history", "keep")])
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // Already removed.
        } catch { Console.warning("the temporary service \(name) could not be removed: \(error)") }
    }

    private func lastLines(of service: String) async -> [String] {
        do { return try await engine.lastLines(["services", service], CommandLimits.hookLines) } catch {
            Console.warning("the log of x-pre-deploy cannot be read: \(error)")
            return []
        }
    }
}

extension ServiceSpec {
    func running(_ image: StackDeployment.PinnedImage) -> ServiceSpec {
        var spec = self
        spec.task.container.image = image.name
        spec.task.placement.platforms = image.platforms
        return spec
    }
}
