import ClusterModel
import Compose
import SwarmClient

/// Reports a deployment's progress: to the user, in its record, and for the message on interruption.
struct DeploymentReporter {
    let recorder: DeploymentRecorder
    let notes: DeploymentNotes
    private let output: CommandOutput
    private let isQuiet: Bool

    init(for plan: StackPlan, isQuiet: Bool, _ engine: EngineClient) {
        recorder = DeploymentRecorder.current ?? DeploymentRecorder(engine, stack: plan.name, rollsBack: plan.rollsBack)
        notes = DeploymentNotes(stack: plan.name, services: plan.services.map(\.spec.name))
        (output, self.isQuiet) = (engine.output, isQuiet)
    }

    func say(_ text: String) {
        recorder.log(text)
        if !isQuiet { output.line(text) }
    }

    /// - Parameter object: such as `network app_back`.
    func sayCreatedConcurrently(_ object: String, inStack stack: String) {
        notes.finish(object)
        say("Another deployment of stack \(stack) has created \(object)")
    }
}
