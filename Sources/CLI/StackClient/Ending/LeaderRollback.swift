import ClusterModel
import SourceSchema
import SwarmClient

/// Follows a rollback that the leader has taken over, because it concerns data and may outlast this command.
struct LeaderRollback {
    /// The longest wait for services that are still starting.
    private static let startTimeout = Duration.seconds(30)

    let stack: String
    let policy: DeploymentPolicy
    let engine: EngineClient
    let recorder: DeploymentRecorder

    /// - Returns: the deployment once it has ended, or this command has waited long enough.
    func follow(_ first: DeploymentView) async throws -> DeploymentView {
        var view = first
        let start = ContinuousClock.now
        let timeLeft: Duration =
            view.ReturnTo == 0 ? .zero : policy.wait.limit.map { $0 - recorder.elapsed } ?? Self.startTimeout
        var printer = ProgressPrinter(isQuiet: policy.wait.quiet, to: engine.output)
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
            view = try await DeploymentView.outlastingElection {
                let found: [DeploymentView] = try await engine.get(
                    ["stacks", stack, "deployments"], [("id", first.ID)])
                guard let next = found.first else { throw CommandFailure("its record was removed") }
                return next
            }
        }
        return view
    }
}
