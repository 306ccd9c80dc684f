import Compose
package import SwarmClient

/// The stack's turn, taken before a command changes its variables and compares its kept files. Two such commands then
/// run one after the other, and neither sees the other's change as a pending one.
package struct EarlyTurn {
    package let recorder: DeploymentRecorder

    /// Nil for a stack without kept files or services.
    package init?(ofStack name: String, _ engine: EngineClient) async throws {
        let stack = try await KeptStack(name, engine)
        guard stack.hasServices, stack.exportNotes == nil else { return nil }
        // Files with a fault fail when they are read for the deployment.
        let plan: StackPlan? = try? stack.project.load(stack: name, stored: stack.stored).plan
        recorder = DeploymentRecorder(engine, stack: name, rollsBack: plan?.rollsBack == true)
    }

    /// Waits for the turn, and hands it to the deployment that `prepare` makes. Otherwise it ends the record.
    package func take(_ wait: Waiting, prepare: () async throws -> KeptDeployment?) async throws -> KeptDeployment? {
        do {
            try await recorder.takeTurn(wait)
            let deployment: KeptDeployment? = try await EngineClient.$record.withValue(recorder) { try await prepare() }
            if deployment == nil { await recorder.end(.succeeded) }
            return deployment
        } catch {
            await recorder.end(.failed(CommandFailure(ofDeployment: error)))
            throw error
        }
    }
}
