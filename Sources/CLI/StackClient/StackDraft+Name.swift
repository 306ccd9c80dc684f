import Compose
import DockerSchema
package import SwarmClient

extension StackDraft {
    /// The status by which the page knows that it can offer the editor of that stack.
    private static let nameInUseStatus = 409

    /// Refuses a draft for a new stack if a stack has its name. It would replace that stack's files, and get its data.
    package func checkName(_ engine: EngineClient) async throws {
        // The compose reader says what is wrong with the name.
        guard versions == nil, isRepeated != true, ComposeLoader.isStackName(name),
            try await !engine.services(ofStack: name).isEmpty
        else { return }
        var failure = CommandFailure("stack \(name) exists already: choose another name, or edit that stack")
        failure.httpStatus = Self.nameInUseStatus
        throw failure
    }
}
