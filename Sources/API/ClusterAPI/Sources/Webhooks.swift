import Crypto
import Following
import HTTPTypes
package import HummingbirdCore
import LinuxSystem
import NIOCore
import Primitives
import Synchronization

/// Answers the calls of webhooks.
package final class Webhooks: Sendable {
    private struct Hook: Hashable {
        var stack: String
        var deploys: Bool
    }

    private let api: ClusterAPI
    private let secret: @Sendable (String) -> String?
    /// The time of each hook's latest write, or of the next one if a call waits for its turn.
    private let turns = Mutex<[Hook: Instant]>([:])

    package init(api: ClusterAPI, secret: @escaping @Sendable (String) -> String?) {
        self.api = api
        self.secret = secret
    }

    package func respond(to request: Request) async -> Response {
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

extension Webhooks {
    static func path(stack: String, secret: String) -> String { "/hooks/\(stack)/\(secret)" }
}
