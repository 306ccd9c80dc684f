import ClusterMessages
import ClusterWire
import GRPCCore
import LinuxSystem
import Primitives

/// Asks the managers for a new certificate.
struct RenewalCall {
    let connections: NodeConnections
    /// `HOST:PORT` at which the managers should reach this node.
    let advertisedAddress: String
    /// The leader's address, if known.
    let leader: String?
    let managers: [String]
    /// The lineage of the state held by this node's own manager.
    let lineage: UInt64?

    /// Timeout for one request. The leader may have to wait for Raft.
    private static let answerTimeout = Duration.seconds(20)
    /// Timeout for a whole attempt, during which the node does nothing else.
    private static let attemptTimeout = Duration.seconds(40)
    /// Managers asked in one attempt, redirections included.
    private static let askedManagers = 8

    /// - Throws: ``Failure`` `unavailable` listing each manager's error, or a local error that prevents the request.
    func run() async throws -> Admission {
        var candidates = [leader].compactMap { $0 } + managers.shuffled()
        var problems: [String] = []
        let end = Clock.now + RenewalCall.attemptTimeout
        for _ in 0..<RenewalCall.askedManagers where !candidates.isEmpty && Clock.now < end {
            let address = candidates.removeFirst()
            do {
                switch try await answer(of: address, until: end) {
                case .admission(let admission): return admission
                case .notLeader(let leader):
                    problems.append("\(address) is not the leader")
                    if !leader.isEmpty { candidates.insert(leader, at: 0) }
                }
            } catch let error as RPCError {
                problems.append("\(address): \(connections.problem(at: address) ?? error.message)")
            } catch let failure as Failure {
                // The address is invalid. Try the other managers.
                problems.append(failure.message)
            }
        }
        throw Failure(.unavailable, "no manager gave one (\(problems.joined(separator: "; "))); it is tried again")
    }

    private func answer(of address: String, until end: Instant) async throws -> AdmissionAnswer {
        var options = CallOptions.defaults
        options.timeout = min(RenewalCall.answerTimeout, end - Clock.now)
        options.waitForReady = false
        let request = RenewalRequest(advertisedAddress: advertisedAddress, lineage: lineage)
        return try await connections.client(to: address).ask(NodeCalls.renew, request, options: options)
    }
}
