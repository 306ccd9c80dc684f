import ClusterModel
import DockerSchema
import EngineCore
import EnginePorts
import NIOCore
import NIOHTTP1
import Primitives

/// Refuses the writes of a `swarmctl` before the last release, which would drop the settings that it does not know.
///
/// It is the first handler of a client's connection, so it also sees the requests that are forwarded or take the fast
/// path. A node does not judge a forwarded request again, because the manager has rewritten its request line.
final class OutdatedClients: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart

    private static let refusal: Failure = Failure(
        .failedPrecondition,
        "this swarmctl is older than \(EngineVersion.lastRelease), and may only read: install swarmctl "
            + "\(EngineVersion.current), or run the command on a node")

    private let api: EngineAPI
    /// Writes raw bytes, bypassing the HTTP encoder. Set while this handler is in the pipeline.
    private var socket: ChannelHandlerContext?
    private var isRefusing: Bool = false

    private init(_ api: EngineAPI, _ socket: ChannelHandlerContext) {
        self.api = api
        self.socket = socket
    }

    static func add(to pipeline: ChannelPipeline.SynchronousOperations, _ api: EngineAPI) throws {
        try pipeline.addRequestHandler { OutdatedClients(api, $0) }
    }

    func handlerRemoved(context: ChannelHandlerContext) { socket = nil }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        if case .head(let head) = part, head.isOutdatedWrite { isRefusing = true }
        guard isRefusing else { return context.fireChannelRead(data) }
        // A client that is still uploading would report a broken connection instead of the answer.
        guard case .end = part else { return }
        let answer = BriefAnswer(failure: Self.refusal).closing(at: api.cluster.now())
        let channel = context.channel
        socket?.writeAndFlush(NIOAny(answer)).whenComplete { _ in channel.close(promise: nil) }
    }
}

extension HTTPRequestHead {
    var isOutdatedWrite: Bool {
        guard method != .GET, method != .HEAD, isFromOutdatedSwarmctl, let target = try? RequestTarget(uri) else {
            return false
        }
        return !(target.isDryRun || method == .POST && target.isPostForAnyClient)
    }

    private var isFromOutdatedSwarmctl: Bool {
        guard let agent = headers.first(name: "User-Agent") else {
            // Versions before 0.3.0 send neither header. Docker's daemon refuses HTTP/1.1 without `Host`, so none of its
            // clients does that.
            return version == .http1_1 && !headers.contains(name: "Host") && uri.hasPrefix("/v1.47/")
        }
        // Version 0.3.0 sends no number.
        if agent == "swarmctl" { return true }
        guard case .swarmctl(let release) = SpecClient(userAgent: agent, version: nil) else { return false }
        return release < .lastRelease
    }
}

extension RequestTarget {
    fileprivate var isDryRun: Bool { query.flag("dry-run") || query.flag("dryrun") }

    /// Whether a POST only reads, or is needed to start and stop a machine.
    fileprivate var isPostForAnyClient: Bool {
        switch (path.first, Array(path.dropFirst()), Array(path.dropFirst(2))) {
        case ("swarm", ["unlock"], _), ("system", ["stop"], _): true
        case ("swarm", ["backup"], _), ("swarm", ["outdated"], _), ("swarm", ["coverage", "check"], _): true
        case ("swarm", ["repositories", "check"], _), ("swarm", ["repositories", "password"], _): true
        case ("services", ["placement"], _), ("containers", _, ["wait"]): true
        case ("stacks", _, ["admission"]), ("stacks", _, ["key", "unwrap"]), ("stacks", _, ["variables", "values"]):
            true
        default: false
        }
    }
}
