import ClusterMessages
import ClusterModel
import ClusterWire
import EnginePorts
import GRPCCore
import NodeExchange
import Primitives

/// The API's calls about volumes to other nodes and to the managers.
struct ClusterVolumeAdapter: ClusterVolumePort {
    let daemon: Daemon

    func survey(_ node: Node, measures: Bool, timeout: Duration) async throws -> [VolumeReading] {
        try await ask(NodeCalls.surveyVolumes, ValueMessage(measures), of: node, timeout: timeout).elements
    }

    func states(of paths: [String], on node: Node, timeout: Duration) async throws -> [PathState] {
        try await ask(NodeCalls.surveyPaths, PathInquiry(paths: paths), of: node, timeout: timeout).states
    }

    func estimates(of names: [String], on node: Node, timeout: Duration) async throws -> [BackupEstimate] {
        let asked = ListMessage(names.map { BackupEstimate(name: $0) })
        return try await ask(NodeCalls.estimateBackups, asked, of: node, timeout: timeout).elements
    }

    private func ask<Request, Answer>(
        _ call: NodeCall<Request, Answer>, _ request: Request, of node: Node, timeout: Duration
    ) async throws -> Answer {
        guard let runtime = daemon.runtime else { throw Failure(.unavailable, "this node is no longer a manager") }
        guard let contact = node.contact else { throw Failure(.unavailable, "its address is unknown") }
        var options = CallOptions.defaults
        options.timeout = timeout
        options.waitForReady = false
        do {
            let client = try runtime.connections.client(to: contact)
            return try await client.ask(call, request, options: options)
        } catch let error as RPCError {
            throw error.failure
        }
    }

    func namedVolumes() async -> NamedVolumes {
        switch daemon.state {
        case .outside: return .named([])
        case .locked: return .unknown(reason: "this manager is locked")
        case .member(let runtime, _, _):
            do {
                return .named(Set(try await runtime.namedVolumes()))
            } catch {
                return .unknown(reason: (error as? Failure)?.message ?? "\(error)")
            }
        }
    }

    func stoppedUsers(ofVolume name: String) async throws -> [String] {
        switch daemon.state {
        case .outside: return []
        case .locked: throw Failure(.unavailable, "this manager is locked")
        case .member(let runtime, _, _):
            return try await runtime.askManagers(NodeCalls.stoppedUsers, ValueMessage(name))
        }
    }
}

extension NodeRuntime {
    /// Timeout for one manager to tell which volumes the services name.
    private static let namedVolumesTimeout = Duration.seconds(10)

    /// The node's volumes that services name or wait for.
    func namedVolumes() async throws -> [String] { try await askManagers(NodeCalls.namedVolumes, EmptyMessage()) }

    fileprivate func askManagers<Request>(_ call: NodeCall<Request, ListMessage<String>>, _ request: Request)
        async throws -> [String]
    {
        let managers = AnyManager(runtime: self, subject: "the volumes of services", timeout: Self.namedVolumesTimeout)
        do {
            return try await managers.ask { client, options in
                try await client.ask(call, request, options: options)
            }.elements
        } catch let failure as Failure where failure.code == .unimplemented {
            // For 0.9.0: its managers do not know `stoppedUsers`.
            return []
        }
    }
}
