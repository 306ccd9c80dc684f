import EnginePorts
package import Primitives
import Synchronization

/// The execs whose streams were cut while their client still waited.
///
/// A cut stream ends like a complete one. Clients then inspect the exec, and Docker's takes a missing exit code for 0,
/// so that request has to fail.
package final class ExecLosses: Sendable {
    package enum Cause: Hashable, Sendable {
        case nodeLost(String)
        case closedByDaemon
        /// The program has exited, and a background process holds its input without reading it.
        case inputNotRead
    }

    /// Oldest first.
    private let losses = Mutex<[(id: String, cause: Cause)]>([])

    package func note(_ cause: Cause, of id: String) {
        losses.withLock { losses in
            losses.append((id, cause))
            if losses.count > EngineLimits.execLosses { losses.removeFirst() }
        }
    }

    package func check(_ id: String) throws(Failure) {
        guard let cause = losses.withLock({ all in all.first { $0.id == id }?.cause }) else { return }
        let result =
            "during the command, so its input or output is incomplete. It may still run: check before you repeat it"
        switch cause {
        case .nodeLost(let node): throw Failure(.unavailable, "node \(node) went away \(result)")
        case .closedByDaemon: throw Failure(.unavailable, "the daemon closed the connection \(result)")
        case .inputNotRead:
            throw Failure(
                .dataLoss,
                "the command has exited, and its background process has not read all input: let the command wait for it"
            )
        }
    }
}
