import ClusterMessages
import ClusterWire
import GRPCCore
import LinuxSystem
import Primitives

/// Sends a leave request to the managers in turn, until the leader has accepted it.
struct LeaveCall {
    let connections: NodeConnections
    let request: LeaveRequest
    /// The address to try first.
    var leader: String?
    /// Overall timeout.
    let patience: Duration
    let managers: () async -> [String]

    enum Outcome {
        /// - Parameter isTakenBack: the node was also removed from the managers' node list.
        case gone(isTakenBack: Bool)
        /// Another machine with this node's identity is alive, and stays.
        case copy
        case unknown(problem: String)
    }

    /// Timeout for one manager's response.
    private static let answerTimeout = Duration.seconds(5)
    /// Delay between requests.
    private static let pause = Duration.milliseconds(100)

    /// - Throws: ``Failure`` `failedPrecondition` if the cluster cannot do without this manager.
    func run() async throws -> Outcome {
        var problem = "no manager is known"
        var hint = leader
        var turn = 0
        let clock = ContinuousClock()
        let deadline = clock.now + patience
        while clock.now < deadline {
            let known = await managers()
            guard let address = hint ?? (known.isEmpty ? nil : known[turn % known.count]) else { break }
            hint = nil
            turn += 1
            do {
                let answer = try await ask(address)
                if answer.isGone { return .gone(isTakenBack: answer.isTakenBack) }
                if answer.isCopy { return .copy }
                if let leader = answer.leader {
                    problem = "\(address) is not the leader"
                    hint = leader.isEmpty ? nil : leader
                } else {
                    problem = "\(address) has not finished processing this node's request to leave"
                    hint = address
                }
            } catch let error as RPCError {
                if error.code == .failedPrecondition { throw error.failure }
                // The node was already removed.
                if error.code == .unauthenticated { return .gone(isTakenBack: true) }
                problem = "\(address): \(error.message)"
            }
            try await Clock.sleep(for: LeaveCall.pause)
        }
        return .unknown(problem: problem)
    }

    private func ask(_ address: String) async throws -> LeaveAnswer {
        var options = CallOptions.defaults
        options.timeout = LeaveCall.answerTimeout
        options.waitForReady = false
        return try await connections.client(to: address).ask(NodeCalls.leave, request, options: options)
    }
}
