import ClusterModel
import ClusterWire
import GRPCCore
import LocalContainers
import Primitives

/// Sends attachment requests to the managers in turn, starting with this node's own.
struct AttachmentCalls: AttachingManagers {
    let runtime: NodeRuntime

    /// Timeout for one request: the manager has to commit it, and the leader to allocate addresses.
    private static let answerTimeout = Duration.seconds(35)

    func network(_ text: String) async throws -> Network {
        try await ask { client, options in
            try await client.ask(NodeCalls.findNetwork, ValueMessage(text), options: options)
        }.value
    }

    func attach(_ wanted: [ContainerAttachment]) async throws -> [ContainerAttachment] {
        try await ask { client, options in
            try await client.ask(NodeCalls.attach, ListMessage(wanted), options: options)
        }.elements
    }

    private func ask<Answer: Sendable>(
        _ call: (NodeConnections.Client, CallOptions) async throws -> Answer
    ) async throws -> Answer {
        if await runtime.keeper.isFenced {
            throw Failure(.failedPrecondition, "this machine is a copy of node \(runtime.id), which has its networks")
        }
        return try await AnyManager(runtime: runtime, subject: "the cluster's networks", timeout: Self.answerTimeout)
            .ask(call)
    }
}
