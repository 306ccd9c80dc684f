import ClusterWire
import GRPCCore
import ManagerNode
import Primitives
import WorkerNode

/// Sends a request to the managers in turn until one answers, starting with this node's own.
struct AnyManager {
    let runtime: NodeRuntime
    /// The topic of the request, for errors.
    let subject: String
    /// Timeout for each manager.
    let timeout: Duration

    /// - Throws: ``Failure``: `unimplemented` for a manager that does not know the call, `unavailable` if none answers.
    func ask<Answer: Sendable>(
        _ call: (NodeConnections.Client, CallOptions) async throws -> Answer
    ) async throws -> Answer {
        var options = CallOptions.defaults
        options.timeout = timeout
        options.waitForReady = false
        let own = runtime.manager == nil ? [] : [runtime.membership.advertiseAddress]
        var problems: [String] = []
        for address in own + (await runtime.worker.managers).filter({ !own.contains($0) }) {
            do {
                return try await call(try runtime.connections.client(to: address), options)
            } catch let error as RPCError {
                switch error.code {
                case .unavailable, .deadlineExceeded, .cancelled: problems.append("\(address): \(error.message)")
                default: throw error.failure
                }
            }
        }
        let reasons = problems.isEmpty ? "none is known" : problems.joined(separator: "; ")
        throw Failure(.unavailable, "no manager has answered for \(subject) (\(reasons))")
    }
}
