package import SwarmClient

/// How a deployment has ended for its client. A failure's message says what has become of the stack.
package enum DeploymentOutcome {
    case succeeded
    /// Nothing is left to do: the stack is rolled back, or stays as it is.
    case failed(CommandFailure)
    /// The leader has not confirmed the rollback, and begins it once it misses the client.
    case rollbackDue(CommandFailure)

    package var failure: CommandFailure? {
        switch self {
        case .succeeded: nil
        case .failed(let failure), .rollbackDue(let failure): failure
        }
    }
}
