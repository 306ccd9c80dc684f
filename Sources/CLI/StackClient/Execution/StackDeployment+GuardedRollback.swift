import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Follows a rollback that the leader has taken over, because it concerns data and may outlast this command.
extension StackDeployment {
    /// The longest wait for services that are still starting.
    private static let startTimeout = Duration.seconds(30)

    /// - Returns: the deployment once it has ended, or this command has waited long enough.
    func awaitLeadersRollback(_ first: DeploymentView) async throws -> DeploymentView {
        var view = first
        let start = ContinuousClock.now
        let timeLeft: Duration =
            view.ReturnTo == 0 ? .zero : wait.limit.map { $0 - recorder.elapsed } ?? Self.startTimeout
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        while !view.isFinished {
            let waited = ContinuousClock.now - start
            let (starting, watched) = (view.rollbacks(.pending), view.rollbacks(.running))
            if view.RolledBack, !starting.isEmpty, watched.isEmpty,
                waited >= Self.startTimeout || waited >= timeLeft && view.Restoring == nil
            {
                break
            }
            if let limit = policy.rollbackWait.limit, waited >= max(limit, Self.startTimeout) { break }
            let states = starting.map { "\($0): completing its start" } + watched.map { "\($0): watched for failures" }
            if !states.isEmpty { printer.show(states.joined(separator: ", "), problems: []) }
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
            view = try await outlastingElection {
                let found: [DeploymentView] = try await engine.get(
                    ["stacks", plan.name, "deployments"], [("id", first.ID)])
                guard let next = found.first else { throw CommandFailure("its record was removed") }
                return next
            }
        }
        return view
    }

    /// Removes the services that a failed deployment has left, if the files give their ports or hosts to others, or
    /// have renamed them.
    func removeWithdrawnRivals() async throws {
        let withdrawn = recorder.view?.Withdrawn ?? []
        for name in withdrawn where servicePlan(name) == nil {
            let old: Docker.Service = try await engine.get(["services", name])
            let ports: [UInt16] = (old.Spec.EndpointSpec?.Ports ?? []).compactMap(\.PublishedPort).filter { $0 != 0 }
            let hosts = Set(((try? HTTPRoute.all(in: old.Spec.Labels ?? [:])) ?? []).flatMap(\.hosts))
            let volumes: Set<String> = old.Spec.TaskTemplate?.writableVolumes ?? []
            let isReplaced = plan.services.map(\.spec).contains { spec in
                if spec.ports.contains(where: { ports.contains($0.publishedPort) }) { return true }
                let routes: [HTTPRoute] = (try? HTTPRoute.all(in: spec.labels)) ?? []
                if !hosts.isDisjoint(with: routes.flatMap(\.hosts)) { return true }
                return !withdrawn.contains(spec.name)
                    && !volumes.isDisjoint(with: spec.task.writtenStores.map(\.source))
            }
            guard isReplaced else { continue }
            // This deployment's own rollback must not bring it back.
            _ = try await EngineClient.$record.withValue(nil) {
                try await engine.send("DELETE", ["services", old.ID], [("history", "keep")])
            }
            say("Removing service \(name), which a failed deployment has left")
        }
    }
}
