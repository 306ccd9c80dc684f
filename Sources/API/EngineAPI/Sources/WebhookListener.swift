import Access
import ClusterModel
import Crypto
import Following
import HTTPTypes
import HummingbirdCore
import LinuxSystem
public import Logging
import NIOCore
public import Primitives
import Synchronization

/// Serves the webhooks of followed stacks, and nothing else. The secret is in the path, and the body is ignored, so any
/// forge or registry can call them.
public struct WebhookListener: Sendable {
    private let listener: PlainListener

    /// - Parameter address: `HOST:PORT`, with IPv6 addresses in brackets.
    public init(_ address: String) throws(Failure) {
        listener = try PlainListener(address, subject: "webhooks", path: "/hooks", option: "--webhook-address")
    }

    static func path(stack: String, secret: String) -> String { "/hooks/\(stack)/\(secret)" }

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
        let hooks = Webhooks(api: api.acting(as: caller), secret: secret)
        try await listener.run(api, logger, pause: EngineLimits.metricsRetryPause, owner: owner) {
            await hooks.respond(to: $0)
        }
    }
}

/// Answers the calls of webhooks.
final class Webhooks: Sendable {
    private struct Hook: Hashable {
        var stack: String
        var deploys: Bool
    }

    private let api: EngineAPI
    private let secret: @Sendable (String) -> String?
    /// The time of each hook's latest write, or of the next one if a call waits for its turn.
    private let turns = Mutex<[Hook: Instant]>([:])

    init(api: EngineAPI, secret: @escaping @Sendable (String) -> String?) {
        self.api = api
        self.secret = secret
    }

    func respond(to request: Request) async -> Response {
        let path = request.uri.path.split(separator: "/").map(String.init)
        let deploys = path.count == 4 && path[3] == "deploy"
        // Comparing digests takes a time that tells nothing about the secret.
        guard path.count == 3 || deploys, path[0] == "hooks", let known = secret(path[1]),
            SHA256.hash(data: Array(known.utf8)) == SHA256.hash(data: Array(path[2].utf8))
        else { return Webhooks.text(.notFound, "no such webhook on this node: \(Remedy.inspectSource) has its path") }
        guard request.method == .post else { return Response(status: .methodNotAllowed, headers: [.allow: "POST"]) }
        do {
            // After `Connection: close`, the server reads no further, and the sender of a large body would time out.
            for try await _ in request.body {}
            if let pause = turn(of: Hook(stack: path[1], deploys: deploys)) {
                try await Clock.sleep(for: pause)
                try await api.changeFollowed(path[1]) { $0.requestSync(deploys: deploys, now: $1) }
            }
            return Webhooks.text(.accepted, "the repository will be polled")
        } catch { return Webhooks.text(.serviceUnavailable, "the managers cannot take the call now: call again") }
    }

    /// - Returns: the pause before this call's write; nil if a waiting call's write serves this one, too.
    private func turn(of hook: Hook) -> Duration? {
        let now = Clock.now
        return turns.withLock { turns in
            turns = turns.filter { $0.value + FollowLimits.webhookGap > now }
            if let time = turns[hook], time > now { return nil }
            let time = turns[hook].map { $0 + FollowLimits.webhookGap } ?? now
            turns[hook] = time
            return time - now
        }
    }

    private static func text(_ status: HTTPResponse.Status, _ line: String) -> Response {
        Response(
            status: status, headers: [.contentType: "text/plain; charset=utf-8"],
            body: ResponseBody(byteBuffer: ByteBuffer(string: line + "\n")))
    }
}
