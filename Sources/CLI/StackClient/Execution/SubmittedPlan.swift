import AccessSchema
import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
package import SwarmClient

/// Submits a plan, and follows its execution by the leader.
struct SubmittedPlan {
    private let stack: String
    /// The path of the deployment's record.
    private let path: [String]
    private let answer: PlanAnswer
    private let wait: Waiting
    private let engine: EngineClient
    private let reporter: DeploymentReporter

    private var recorder: DeploymentRecorder { reporter.recorder }

    static func submit(
        _ steps: DeploymentPlan, of deployment: PreparedDeployment, _ objects: StackObjects, _ engine: EngineClient,
        _ reporter: DeploymentReporter
    ) async throws -> SubmittedPlan {
        var request = try PlanRequest(steps, of: deployment, objects)
        request.Report = reporter.recorder.draftReport
        request.Files = try deployment.plan.writtenFiles().map(KeptFiles.init)
        if request.Files != nil, try DockerJSON.encode(request).count > DeploymentLimits.planRequestBytes {
            request.Files = nil
        }
        // Without them, the managers could not tell that a deployer has written the services.
        if request.Files == nil, deployment.plan.isFromKeptFiles, deployment.plan.kept?.isUntrusted == true {
            throw CommandFailure(
                "no service was changed, because the files have become too large to be kept: shorten them, or deploy "
                    + "from the stack's folder")
        }
        try PlanSize(
            services: steps.services.count, objects: steps.surplusObjects.count + steps.createdObjects.count,
            bytes: try DockerJSON.encode(request).count
        ).check()
        let stack = deployment.plan.name
        let path = ["stacks", stack, "deployments", reporter.recorder.id]
        var mayRun = true
        reporter.notes.setSubmitted(true)
        defer { if !mayRun { reporter.notes.setSubmitted(false) } }
        do {
            let query = deployment.policy.keepsStopped ? [("keep-stopped", "1")] : []
            let answer: PlanAnswer = try await engine.post(path + ["plan"], query, request)
            if let reason = answer.ProcedureRefusal {
                engine.output.warning(
                    "the history and `stack export` lack x-pre-deploy and depends_on of these files: \(reason)")
            }
            return SubmittedPlan(
                stack: stack, path: path, answer: answer, wait: deployment.policy.wait, engine: engine,
                reporter: reporter)
        } catch {
            mayRun = false
            guard let failure = error as? CommandFailure else { throw error }
            mayRun = failure.isOutage && failure.disconnection != .beforeRequest
            throw mayRun ? failure.leftToLeader(of: stack) : failure
        }
    }

    /// Returns after the plan's last event.
    func run(_ run: inout Execution, _ monitor: inout ExecutionMonitor) async throws {
        var isLeft = false
        defer { if !isLeft { reporter.notes.setSubmitted(false) } }
        func leave(after failure: CommandFailure) -> CommandFailure {
            isLeft = true
            return failure.leftToLeader(of: stack)
        }
        run.journal.attempted.formUnion(run.machine.plan.services.filter { $0.action != .keep }.map(\.name))
        run.warnings = answer.Services.mapValues(\.warnings)
        do {
            try await follow(&run, &monitor)
        } catch let failure as CommandFailure where failure.isLeftToLeader {
            isLeft = true
            throw failure
        } catch let failure as CommandFailure where !run.isOver {
            if failure.isOutage { throw leave(after: failure) }
            // The leader may have gone further meanwhile, which a rollback and the message have to know.
            do { try await recorder.stop(after: failure) } catch let lost as CommandFailure {
                throw leave(after: lost)
            }
            for event in news(in: recorder.view, run) { monitor.note(event, &run) }
            run.journal.adoptReturnPoint(of: recorder.view)
            throw failure
        }
    }

    private func follow(_ run: inout Execution, _ monitor: inout ExecutionMonitor) async throws {
        var view = answer.Deployment
        var queuedSince: ContinuousClock.Instant?
        while true {
            recorder.note(view)
            run.journal.adoptReturnPoint(of: recorder.view)
            let events = news(in: view, run)
            for event in events {
                monitor.printer.end()
                if !wait.quiet { await engine.showOutput(ofHook: event, inStack: stack) }
                try await monitor.take(event, &run)
            }
            if run.isOver { return }
            queuedSince = view.Ahead == nil ? nil : queuedSince ?? .now
            if let ahead = view.Ahead, let queuedSince {
                monitor.printer.show(ahead.progress(ofStack: stack), problems: [])
                if let limit = wait.limit, .now - queuedSince >= max(limit, DeploymentLimits.turnTimeout * 2) {
                    throw ahead.failure(ofStack: stack, after: limit)
                }
            } else if events.last?.kind.beginsWait ?? true {
                try await showWait(&run, &monitor)
            }
            let query = [("after", String(run.machine.events.count))]
            view = try await DeploymentView.outlastingElection { try await engine.get(path + ["events"], query) }
        }
    }

    /// Only the leader's clock ends a wait, so the machine is asked at the time of the last event.
    private func showWait(_ run: inout Execution, _ monitor: inout ExecutionMonitor) async throws {
        defer { run.discardPolls() }
        do {
            guard case .wait(let reason) = try await run.directive(at: run.machine.events.last?.time ?? .zero) else {
                return
            }
            try await monitor.show(reason, &run)
        } catch let failure as CommandFailure where failure.isOutage && failure.disconnection == nil {
            // The request for the next events finds out whether the managers stay away.
        }
    }

    private func news(in view: DeploymentView?, _ run: Execution) -> [DeploymentEvent] {
        (view?.Events ?? []).filter { $0.Number > run.machine.events.count }.map(\.event)
    }
}

extension PlanRequest {
    fileprivate init(_ steps: DeploymentPlan, of deployment: PreparedDeployment, _ objects: StackObjects) throws {
        self.init(steps)
        let policy = deployment.policy
        var accounts: [String: [(String, String)]] = [:]
        func complete(_ write: inout PlanRequest.Write?, resolves: Bool) throws {
            guard let image = write?.Spec.TaskTemplate?.ContainerSpec?.Image else { return }
            // A credential helper is asked once for each image.
            let headers = try accounts[image] ?? policy.registry.headers(for: image)
            accounts[image] = headers
            write?.RegistryAuth = headers.first?.1
            write?.ResolveImage = resolves
        }
        for (index, step) in steps.services.enumerated() {
            guard let spec = step.spec else { continue }
            var (write, job) = (Services[index].Service, Services[index].PreDeploy?.Job)
            let (service, former) = (deployment.plan.service(named: step.name), objects.service(named: step.name)?.Spec)
            let resolves = policy.leavesImageToManagers(service)
            let isNewImage = spec.task.container.image != former?.TaskTemplate?.ContainerSpec?.Image
            try complete(&write, resolves: resolves && isNewImage)
            // The service takes the image of its hook, and `changed` leaves an unchanged one alone.
            let keepsImage = !isNewImage && service?.preDeploy?.image == nil && policy.resolution == .changed
            try complete(&job, resolves: resolves && !keepsImage)
            if step.action == .create { write?.FormerVolumes = deployment.review.predecessorVolumes(of: step.name) }
            Services[index].Service = write
            if let job { Services[index].PreDeploy?.Job = job }
            Services[index].PreDeploy?.SharesImage = service?.preDeploy?.image == nil
        }
    }
}

extension DeploymentView {
    static func outlastingElection(_ request: () async throws -> DeploymentView) async throws -> DeploymentView {
        let deadline = ContinuousClock.now + DeploymentLimits.clientTimeout
        while true {
            do { return try await request() } catch let failure as CommandFailure {
                guard failure.isOutage, failure.disconnection == nil, .now < deadline else { throw failure }
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}

extension CommandFailure {
    /// Whether the daemon or the managers failed, and not the request.
    package var isOutage: Bool {
        disconnection != nil || status == .unreachable || [500, 503, 504].contains(httpStatus)
    }

    fileprivate func leftToLeader(of stack: String) -> CommandFailure {
        var failure = self
        failure.isLeftToLeader = true
        failure.message +=
            "\nThe managers go on with the plan if they have it: `swarmctl stack wait \(stack)` tells its outcome"
        return failure
    }
}
