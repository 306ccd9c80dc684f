import AccessSchema
import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
package import SwarmClient

/// Submits the plan, and follows its execution by the leader.
extension StackDeployment {
    /// - Returns: false if the cluster takes no plan.
    mutating func followLeader(_ run: inout Execution) async throws -> Bool {
        guard let id = recorder.view?.ID, let request = try planRequest() else { return false }
        let (stack, path) = (plan.name, ["stacks", plan.name, "deployments", id])
        let answer: PlanAnswer
        var isLeft = false
        notes.setSubmitted(true)
        defer { if !isLeft { notes.setSubmitted(false) } }
        func leave(after failure: CommandFailure) -> CommandFailure {
            isLeft = true
            return failure.leftToLeader(of: stack)
        }
        do {
            answer = try await engine.post(path + ["plan"], [], request)
        } catch let failure as CommandFailure {
            if failure.isUnknownRoute || failure.isBlockedByProxy || [405, 413].contains(failure.httpStatus) {
                engine.output.warning(Self.withoutLeader("the managers do not get its plan: \(failure.message)"))
                return false
            }
            throw failure.isOutage && failure.disconnection != .beforeRequest ? leave(after: failure) : failure
        }
        attempted.formUnion(execution.services.filter { $0.action != .keep }.map(\.name))
        (run.warnings, run.isOfLeader) = (answer.Services.mapValues(\.warnings), true)
        do {
            try await follow(answer.Deployment, path + ["events"], &run)
        } catch let failure as CommandFailure where failure.isLeftToLeader {
            isLeft = true
            throw failure
        } catch let failure as CommandFailure where run.machine.events.last?.kind.isLast != true {
            if failure.isOutage { throw leave(after: failure) }
            // The leader may have gone further meanwhile, which a rollback and the message have to know.
            do { try await recorder.stop(after: failure) } catch let lost as CommandFailure {
                throw leave(after: lost)
            }
            for event in news(in: recorder.view, run) { note(event, &run) }
            adoptReturnPoint()
            throw failure
        }
        return true
    }

    private static func withoutLeader(_ reason: String) -> String {
        "this command executes the deployment itself, so it must not be interrupted, because \(reason)"
    }

    /// Nil if the plan is too large.
    private func planRequest() throws -> PlanRequest? {
        var request = PlanRequest(execution)
        var accounts: [String: [(String, String)]] = [:]
        func complete(_ write: inout PlanRequest.Write?, resolves: Bool) throws {
            guard let image = write?.Spec.TaskTemplate?.ContainerSpec?.Image else { return }
            // A credential helper is asked once for each image.
            let headers = try accounts[image] ?? policy.registry.headers(for: image)
            accounts[image] = headers
            write?.RegistryAuth = headers.first?.1
            write?.ResolveImage = resolves
        }
        for (index, step) in execution.services.enumerated() {
            guard let spec = step.spec else { continue }
            var (write, job) = (request.Services[index].Service, request.Services[index].PreDeploy?.Job)
            let (resolves, former) = (leavesImageToManagers(step.name), existing(step.name)?.Spec)
            try complete(
                &write, resolves: resolves && spec.task.container.image != former?.TaskTemplate?.ContainerSpec?.Image)
            try complete(&job, resolves: resolves)
            if let former { write?.Spec = Docker.ServiceSpec(spec).clearingOmissions(of: former) }
            if step.action == .create { write?.FormerVolumes = predecessorVolumes(of: step.name) }
            request.Services[index].Service = write
            if let job { request.Services[index].PreDeploy?.Job = job }
            request.Services[index].PreDeploy?.SharesImage = servicePlan(step.name)?.preDeploy?.image == nil
        }
        request.Report = recorder.draftReport
        guard execution.services.count <= DeploymentLimits.plannedServices,
            execution.surplusObjects.count + execution.createdObjects.count <= DeploymentLimits.plannedObjects,
            try DockerJSON.encode(request).count <= DeploymentLimits.planRequestBytes
        else {
            let limits =
                "\(DeploymentLimits.plannedServices) services, \(DeploymentLimits.plannedObjects) other objects or "
                + "\(DeploymentLimits.planRequestBytes >> 20) MiB"
            engine.output.warning(Self.withoutLeader("its plan has more than \(limits)"))
            return nil
        }
        return request
    }

    private mutating func follow(_ first: DeploymentView, _ path: [String], _ run: inout Execution) async throws {
        var view = first
        var queuedSince: ContinuousClock.Instant?
        while true {
            recorder.note(view)
            adoptReturnPoint()
            let events = news(in: view, run)
            for event in events {
                run.printer.end()
                if !wait.quiet { await engine.showOutput(ofHook: event, inStack: plan.name) }
                try await take(event, &run)
            }
            if run.machine.events.last?.kind.isLast == true { return }
            queuedSince = view.Ahead == nil ? nil : queuedSince ?? .now
            if let ahead = view.Ahead, let queuedSince {
                run.printer.show(ahead.progress(ofStack: plan.name), problems: [])
                if let limit = wait.limit, .now - queuedSince >= max(limit, DeploymentLimits.turnTimeout * 2) {
                    throw ahead.failure(ofStack: plan.name, after: limit)
                }
            } else if events.last?.kind.beginsWait ?? true {
                try await showWait(&run)
            }
            let query = [("after", String(run.machine.events.count))]
            view = try await outlastingElection { [engine] in try await engine.get(path, query) }
        }
    }

    /// Only the leader's clock ends a wait, so the machine is asked at the time of the last event.
    private mutating func showWait(_ run: inout Execution) async throws {
        defer { run.forget() }
        do {
            guard case .wait(let reason) = try await directive(&run, at: run.machine.events.last?.time ?? .zero) else {
                return
            }
            try await show(reason, &run)
        } catch let failure as CommandFailure where failure.isOutage && failure.disconnection == nil {
            // The request for the next events finds out whether the managers stay away.
        }
    }

    func outlastingElection(_ request: () async throws -> DeploymentView) async throws -> DeploymentView {
        let deadline = ContinuousClock.now + DeploymentLimits.clientTimeout
        while true {
            do { return try await request() } catch let failure as CommandFailure {
                guard failure.isOutage, failure.disconnection == nil, .now < deadline else { throw failure }
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    private func news(in view: DeploymentView?, _ run: Execution) -> [DeploymentEvent] {
        (view?.Events ?? []).filter { $0.Number > run.machine.events.count }.map(\.event)
    }

    /// The leader has stored the stack's revision before its first change.
    private mutating func adoptReturnPoint() {
        guard let number = recorder.view?.ReturnTo, !isContinuation, memory != .revision(number) else { return }
        memory = .revision(number)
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
