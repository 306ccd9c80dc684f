import Access
import ClusterModel
import DockerSchema
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// Routes that are cheap enough for an event loop: they wait only for Raft and never scan the cluster state, which may
/// be large.
enum BriefRoute: Hashable, Sendable, CaseIterable {
    case ping
    case secretCreate, configCreate

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["_ping"]), (.head, ["_ping"]): self = .ping
        case (.post, ["secrets", "create"]): self = .secretCreate
        case (.post, ["configs", "create"]): self = .configCreate
        default: return nil
        }
    }

    var text: String {
        switch self {
        case .ping: "GET /_ping"
        case .secretCreate: "POST /secrets/create"
        case .configCreate: "POST /configs/create"
        }
    }
}

/// A response that is fully built before it is sent.
struct BriefAnswer: Sendable {
    var status = HTTPResponse.Status.ok
    var fields: [(name: String, value: String)] = [("Content-Type", "application/json")]
    var body: [UInt8]

}

extension BriefAnswer {
    /// Docker's response for a created object: `{"ID":"…"}`.
    ///
    /// - Parameter id: letters and digits, which JSON does not escape.
    static func created(_ id: String) -> BriefAnswer {
        BriefAnswer(status: .created, body: Array("{\"ID\":\"\(id)\"}\n".utf8))
    }

    /// Docker's error response. If the body cannot be encoded it is left empty, since the status code says most.
    init(failure error: any Error) {
        let failure = error as? Failure ?? Failure(.internal, "\(error)")
        self.init(
            status: HTTPResponse.Status(code: Reply.statusCode(of: failure.code)),
            body: (try? Reply.line(Docker.ErrorBody(message: failure.description))) ?? [])
        fields += CauseFields.fields(of: failure.refusalCause)
    }

    /// The same response for Hummingbird.
    var response: Response {
        var response = Response(status: status, body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
        for (name, value) in fields { HTTPField.Name(name).map { response.headers[$0] = value } }
        return response
    }

    /// Serializes head and body as HTTP/1.1 (RFC 9112 §2.1) into one buffer, for one TLS record and one system call.
    ///
    /// - Parameter common: the header lines of every response.
    func write(to buffer: inout ByteBuffer, common: String) {
        buffer.writeString("HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\nContent-Length: \(body.count)\r\n")
        for (name, value) in fields { buffer.writeString("\(name): \(value)\r\n") }
        buffer.writeString(common)
        buffer.writeString("\r\n")
        buffer.writeBytes(body)
    }

    /// The bytes of the response as the last one of its connection.
    func closing(at now: Timestamp) -> ByteBuffer {
        var answer = self
        answer.fields.append(("Connection", "close"))
        var buffer = ByteBuffer()
        answer.write(to: &buffer, common: CommonFields.lines(at: now))
        return buffer
    }
}

extension EngineAPI {
    func answer(_ route: BriefRoute, _ body: ByteBuffer) async throws -> BriefAnswer {
        if !caller.isAdministrator { _ = try await authorize(route.access, route.text) }
        return switch route {
        case .ping: await ping()
        case .secretCreate: try await Secret.create(body, by: self)
        case .configCreate: try await ClusterModel.Config.create(body, by: self)
        }
    }

    private func ping() async -> BriefAnswer {
        let membership = await cluster.membership()
        let swarm =
            membership.state == .active
            ? "active/" + (membership.isManager ? "manager" : "worker") : membership.state.rawValue
        return BriefAnswer(
            fields: [
                ("Content-Type", "text/plain; charset=utf-8"), ("Cache-Control", "no-cache, no-store"),
                ("Swarm", swarm),
            ], body: Array("OK".utf8))
    }
}
