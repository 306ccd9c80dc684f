import Access
import ClusterAPI
import ClusterModel
import EngineCore
import EnginePorts
public import Logging
public import Primitives

/// Serves the webhooks of followed stacks, and nothing else. The secret is in the path, and the body is ignored, so any
/// forge or registry can call them.
public struct WebhookListener: Sendable {
    private let listener: PlainListener

    /// - Parameter address: `HOST:PORT`, with IPv6 addresses in brackets.
    public init(_ address: String) throws(Failure) {
        listener = try PlainListener(address, subject: "webhooks", path: "/hooks", option: "--webhook-address")
    }

    /// Runs until the task is cancelled.
    ///
    /// - Parameters:
    ///   - secret: a stack's secret, from this node's own state, so that a wrong call costs the leader nothing.
    ///   - owner: returns the name of the process that uses a port on an address, if known.
    public func run(
        _ api: EngineAPI, _ logger: Logger, secret: @escaping @Sendable (_ stack: String) -> String?,
        owner: @Sendable (_ host: String, _ port: UInt16) -> String?
    ) async throws {
        let caller = Caller(author: Author(name: "webhook"), rights: .administrator, origin: "webhook")
        let hooks = Webhooks(api: api.acting(as: caller).clusterAPI, secret: secret)
        try await listener.run(api, logger, pause: EngineLimits.metricsRetryPause, owner: owner) {
            await hooks.respond(to: $0)
        }
    }
}
