import ClusterModel
import Compose
import SourceSchema
package import SwarmClient

/// The stack's turn, taken before a command changes its variables and compares its kept files. Two such commands then
/// run one after the other, and neither sees the other's change as a pending one.
package struct EarlyTurn {
    /// How long it lets an earlier deployment watch its tasks. After that the new value may be the fix for them.
    private static let watchTimeout: Duration = .seconds(60)

    package let recorder: DeploymentRecorder
    private let engine: EngineClient

    /// Nil for a stack without kept files or services.
    package init?(ofStack name: String, _ engine: EngineClient) async throws {
        let stack = try await KeptStack(name, engine)
        guard stack.hasServices, stack.exportNotes == nil else { return nil }
        // Files with a fault fail when they are read for the deployment.
        let plan: StackPlan? = try? stack.project.load(stack: name, stored: stack.stored).plan
        self.engine = engine
        recorder = DeploymentRecorder(engine, stack: name, rollsBack: plan?.rollsBack == true)
    }

    /// Waits for the turn, and hands it to the deployment that `prepare` makes. Otherwise it ends the record.
    package func take(_ wait: Waiting, prepare: () async throws -> KeptDeployment?) async throws -> KeptDeployment? {
        do {
            try await awaitEarlierCommands(wait)
            try await recorder.takeTurn(wait)
            let deployment: KeptDeployment? = try await EngineClient.$record.withValue(recorder) { try await prepare() }
            if deployment == nil { await recorder.end(.succeeded) }
            return deployment
        } catch {
            await recorder.end(.failed(CommandFailure(ofDeployment: error)))
            throw error
        }
    }

    /// A deployment releases the turn while it watches its tasks, and would fail if this one replaced them.
    private func awaitEarlierCommands(_ wait: Waiting) async throws {
        let own: DeploymentView = try await recorder.report()
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        defer { printer.end() }
        var awaited: (id: String, since: ContinuousClock.Instant)?
        while true {
            let earlier = try await engine.deployments(ofStack: own.Stack).drop { $0.ID != own.ID }.dropFirst()
            guard let oldest = earlier.last(where: { !$0.isFinished && $0.client == .attached || $0.isEnding }) else {
                return
            }
            if awaited?.id != oldest.ID { awaited = (oldest.ID, .now) }
            if let awaited, .now - awaited.since >= min(Self.watchTimeout, wait.limit ?? Self.watchTimeout) { return }
            printer.show("Waiting for deployment \(oldest.ID) of stack \(own.Stack), by \(oldest.Author)", problems: [])
            try await Task.sleep(for: .milliseconds(CommandLimits.queuePollMilliseconds))
        }
    }
}
