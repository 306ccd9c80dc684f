import ClusterModel
import Deploying
package import DockerSchema
import SourceSchema
package import StackClient
package import SwarmClient

/// Replaces the tasks of services as an update does, and changes neither their images nor their settings.
package struct Restart: Sendable {
    /// Each service comes after those in its `depends_on`.
    package let rounds: [[Docker.Service]]
    /// A line for each service that is left as it is.
    package let skipped: [String]

    /// - Parameter tasks: those of the services' newest specs.
    /// - Throws: ``CommandFailure`` if a service is stopped, or a restart would spread an image that is on trial.
    init(of services: [Docker.Service], tasks: [Docker.Task]) throws {
        var chosen: [Docker.Service] = []
        var skipped: [String] = []
        for service in services.sorted(by: { $0.shownName < $1.shownName }) {
            if let obstacle = service.obstacleToRestart { throw CommandFailure("nothing was restarted: \(obstacle)") }
            if let reason = service.reasonToSkip(tasks.filter { $0.ServiceID == service.ID }) {
                skipped.append("\(service.shownName) \(reason)")
            } else {
                chosen.append(service)
            }
        }
        guard !chosen.isEmpty else {
            throw CommandFailure("nothing was restarted: " + skipped.joined(separator: "; "))
        }
        rounds = StackRemoval.rounds(of: chosen).reversed()
        self.skipped = skipped
    }

    package init(of services: [Docker.Service], _ engine: EngineClient) async throws {
        for stack in Set(services.compactMap { $0.Spec.Labels?[ClusterTask.stackLabel] }).sorted() {
            guard try await engine.deployments(ofStack: stack).allSatisfy(\.isFinished) else {
                throw CommandFailure(
                    "nothing was restarted: a deployment of \(stack) is under way. Wait for it with "
                        + "`swarmctl stack wait \(stack)`")
            }
        }
        var tasks: [Docker.Task] = []
        for service in services where service.isDoneOnce && service.JobStatus == nil {
            let filters = try EngineClient.filters([("service", service.ID), ("_up-to-date", "true")])
            tasks += try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        }
        try self.init(of: services, tasks: tasks)
    }

    package init(ofStack name: String, _ engine: EngineClient) async throws {
        let services: [Docker.Service] = try await engine.services(ofStack: name).filter { !$0.isPreDeploy }
        if services.isEmpty { throw await engine.failure(ofMissingStack: name) }
        try await self.init(of: services, engine)
    }

    /// Begins a round only when the one before runs.
    ///
    /// - Parameter wait: returns when the service has converged, and throws if it fails.
    package func run(_ engine: EngineClient, wait: (Docker.Service, RequestedSpec) async throws -> Void) async throws {
        for (index, round) in rounds.enumerated() {
            do {
                var requests: [RequestedSpec] = []
                for service in round { requests.append(try await engine.replaceTasks(of: service)) }
                for (service, requested) in zip(round, requests) { try await wait(service, requested) }
            } catch var failure as CommandFailure {
                let rest: [String] = rounds.dropFirst(index + 1).joined().map(\.shownName)
                if !rest.isEmpty { failure.message += "\nNot restarted: \(rest.joined(separator: ", "))" }
                throw failure
            }
        }
    }

    /// Waits without printing progress.
    package func run(_ engine: EngineClient) async throws {
        try await run(engine) { service, requested in try await engine.awaitRestart(of: service, as: requested) }
    }
}

extension Docker.Service {
    fileprivate var shownName: String { Spec.Name ?? ID }

    fileprivate var obstacleToRestart: String? {
        if let stopNote { return stopNote }
        if isTestingCanary {
            return "\(shownName) is testing a canary. Promote it, or run `swarmctl service rollback \(shownName)`"
        }
        let former: String? = PreviousSpec?.TaskTemplate?.ContainerSpec?.Image
        guard JobStatus == nil, UpdateStatus?.State == "paused", let former,
            former != Spec.TaskTemplate?.ContainerSpec?.Image
        else { return nil }
        return "the update of \(shownName) to a new image has failed. Run `swarmctl service rollback \(shownName)`, or "
            + "try that image again with `swarmctl service update --force \(shownName)`"
    }

    fileprivate func reasonToSkip(_ tasks: [Docker.Task]) -> String? {
        if JobStatus != nil || Spec.Mode?.ReplicatedJob != nil || Spec.Mode?.GlobalJob != nil { return "is a job" }
        if AsleepSince != nil { return "is asleep" }
        if Spec.Mode?.Replicated?.Replicas == 0 { return "has no replicas" }
        let hasCompleted: Bool = tasks.contains { $0.Status.State == "complete" } && tasks.allSatisfy(\.hasEnded)
        return isDoneOnce && hasCompleted ? "has completed" : nil
    }
}

extension EngineClient {
    fileprivate func replaceTasks(of service: Docker.Service) async throws -> RequestedSpec {
        // An earlier round may have taken minutes.
        try await changeService(try await get(["services", service.ID], as: Docker.Service.self)) { present in
            var spec: Docker.ServiceSpec = present.Spec
            spec.TaskTemplate?.ForceUpdate = (present.Spec.TaskTemplate?.ForceUpdate ?? 0) + 1
            let updated: Docker.Updated = try await updateService(present, to: spec)
            return RequestedSpec(spec, version: updated.Version, former: present.Spec)
        }
    }

    fileprivate func awaitRestart(of service: Docker.Service, as requested: RequestedSpec) async throws {
        let start: ContinuousClock.Instant = .now
        let own: [(String, String)] = [("service", service.ID)]
        while true {
            let present: Docker.Service = try await get(["services", service.ID])
            let tasks: [Docker.Task] = try await get(["tasks"], try EngineClient.filters(own))
            let current: Set<String> = try await upToDateTasks(own)
            var progress: ServiceProgress = ServiceProgress(
                present, tasks: tasks, current: current, isAsRequested: requested.standing(of: present) == .requested)
            progress.excuseWaitingReplicas(of: present, tasks: tasks, current: current)
            if progress.verdict == .converged { return }
            if case .failed(let reason) = progress.verdict {
                throw CommandFailure("\(service.shownName): \(reason)", status: .notReached)
            }
            guard .now - start < .seconds(CommandLimits.waitSeconds) else {
                throw CommandFailure(
                    "\(service.shownName) is still restarting: \(progress.summary)", status: .timedOut)
            }
            try await Task.sleep(for: CommandLimits.pollInterval(after: .now - start))
        }
    }
}
