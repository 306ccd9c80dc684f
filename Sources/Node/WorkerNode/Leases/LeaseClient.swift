import AgentCore
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import Primitives
import Synchronization

/// The calls that renew a node's leases, in swarmd and in the fence process.
final class LeaseClient: Sendable {
    /// Its deadlines are on ``LeaseClock``.
    let holder = Mutex(LeaseHolder())
    let managers = Mutex<[String]>([])
    /// `HOST:PORT` of this node's listener; empty until it is known.
    let listener = Mutex("")
    private let leader = Mutex<String?>(nil)

    private static var options: CallOptions {
        var options = CallOptions.defaults
        options.waitForReady = false
        options.timeout = LeaseLimits.requestTimeout
        return options
    }

    /// Runs `body` at the renewal interval until the task is cancelled.
    static func repeating(_ body: @Sendable () async -> Void) async {
        repeat { await body() } while (try? await PollTimer.wait(LeaseLimits.renewalInterval)) != nil
    }

    enum Answer: Sendable {
        case orders([LeaseOrder], from: String)
        /// The managers have removed this node.
        case refused
        /// The called node does not let this one ask, or is no manager.
        case unsupported
        case unanswered
    }

    /// Asks the manager that answered last. After a failure, asks all at once, so that lost ones cost no time.
    func askLeader(_ request: LeaseRequest, _ connections: NodeConnections) async -> Answer {
        let addresses = leader.withLock { $0.take() }.map { [$0] } ?? managers.withLock { $0 }
        return await withTaskGroup(of: Answer.self) { group in
            for address in Set(addresses) { group.addTask { await Self.ask(address, request, connections) } }
            defer { group.cancelAll() }
            var result = Answer.unanswered
            for await answer in group {
                switch answer {
                case .orders(_, let address):
                    leader.withLock { $0 = address }
                    return answer
                case .refused, .unsupported: result = answer
                case .unanswered: break
                }
            }
            return result
        }
    }

    private static func ask(_ address: String, _ request: LeaseRequest, _ connections: NodeConnections) async -> Answer
    {
        do {
            let answer = try await connections.client(to: address).ask(NodeCalls.leases, request, options: options)
            return .orders(answer.elements, from: address)
        } catch {
            let code = (error as? RPCError)?.code
            if code == .unauthenticated { return .refused }
            return code == .unimplemented || code == .permissionDenied ? .unsupported : .unanswered
        }
    }

    func renewAtGrantors(_ connections: NodeConnections) async {
        let grantors = Set(holder.withLock { $0.orders }.compactMap(\.grantor))
        let listener = listener.withLock { $0 }
        await withDiscardingTaskGroup { group in
            for grantor in grantors {
                group.addTask { await self.renew(at: grantor.node) { try connections.client(to: grantor) } }
                // Both ways are always in use, because it takes most of a lease to notice that a manager is lost.
                guard grantor.isBehindNAT, !listener.isEmpty else { continue }
                group.addTask {
                    await self.renew(at: grantor.node) { try connections.client(to: grantor, attending: listener) }
                }
            }
        }
    }

    private func renew(at grantor: NodeID, _ connect: () throws -> NodeConnections.Client) async {
        let sentAt = LeaseClock.now
        guard let client = try? connect(),
            let answer = try? await client.ask(NodeCalls.renewLeases, EmptyMessage(), options: Self.options)
        else { return }
        holder.withLock { $0.onRenewal(of: answer.elements, by: grantor, sentAt: sentAt) }
    }
}
