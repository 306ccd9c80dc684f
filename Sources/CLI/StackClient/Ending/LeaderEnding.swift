import ClusterModel
import SourceSchema
import SwarmClient

/// Follows the leader's ending of a deployment. A rollback that concerns data may outlast this command.
struct LeaderEnding {
    struct RecordRemoved: Error, CustomStringConvertible {
        var description: String { "its record was removed" }
    }

    /// Most endings take a few transactions, so the interval between polls begins small.
    private static let firstPollInterval: Duration = .milliseconds(20)
    /// The longest wait for services that are still starting.
    private static let startTimeout = Duration.seconds(30)

    let stack: String
    let policy: DeploymentPolicy
    let engine: EngineClient
    let recorder: DeploymentRecorder

    /// - Returns: the deployment once it has ended, or this command has waited long enough.
    func follow(_ first: DeploymentView) async throws -> DeploymentView {
        let start = ContinuousClock.now
        let timeLeft: Duration =
            first.ReturnTo == 0 ? .zero : policy.wait.limit.map { $0 - recorder.elapsed } ?? Self.startTimeout
        var printer = ProgressPrinter(isQuiet: policy.wait.quiet, to: engine.output)
        defer { printer.end() }
        while true {
            let pause: Duration = max(Self.firstPollInterval, .now - start)
            try await Task.sleep(for: min(pause, .milliseconds(CommandLimits.queuePollMilliseconds)))
            let view = try await DeploymentView.outlastingElection {
                guard let next = try await engine.deployments(ofStack: stack, id: first.ID).first else {
                    throw RecordRemoved()
                }
                return next
            }
            if view.isFinished { return view }
            let waited = ContinuousClock.now - start
            let (starting, watched) = (view.rollbacks(.pending), view.rollbacks(.running))
            if view.RolledBack, !starting.isEmpty, watched.isEmpty,
                waited >= Self.startTimeout || waited >= timeLeft && view.Restoring == nil
            {
                return view
            }
            if let limit = policy.rollbackWait.limit, waited >= max(limit, Self.startTimeout) { return view }
            let states =
                starting.map { "\($0): completing its start" } + watched.map { "\($0): monitoring for failures" }
            if !states.isEmpty { printer.show(states.joined(separator: ", "), problems: []) }
        }
    }
}
