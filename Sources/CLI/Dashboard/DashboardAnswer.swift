import AsyncHTTPClient
import DockerSchema
import NIOCore
import NIOHTTP1
import SwarmClient

/// An HTTP response. The connection is closed after it.
struct DashboardAnswer: Sendable {
    enum Body: Sendable {
        case whole([UInt8])
        /// Streamed until the client disconnects.
        case stream(AsyncThrowingStream<[UInt8], any Error>)
        /// Framed, so that the browser notices if it is cut.
        case download(HTTPClientResponse.Body, length: Int64?)
        /// Served after an upgrade of the connection, whose handshake replaces ``head``.
        case socket(@Sendable (DashboardSocket) async -> Void)
    }

    var status = HTTPResponseStatus.ok
    var type = "application/json"
    var fields: [(String, String)] = []
    var body: Body
    /// Whether the stream may continue: the client may have logged out.
    var goesOn: @Sendable () -> Bool = { true }

    static func json(_ value: some Encodable, _ status: HTTPResponseStatus = .ok) throws -> DashboardAnswer {
        DashboardAnswer(status: status, body: .whole(try DockerJSON.encode(value)))
    }

    static func text(_ text: String, _ status: HTTPResponseStatus) -> DashboardAnswer {
        DashboardAnswer(status: status, type: "text/plain; charset=utf-8", body: .whole(Array((text + "\n").utf8)))
    }

    /// The response head in HTTP/1.1 (RFC 9112 §2.1).
    var head: ByteBuffer {
        var text = "HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\nContent-Type: \(type)\r\n"
        if case .whole(let bytes) = body { text += "Content-Length: \(bytes.count)\r\n" }
        for (name, value) in DashboardAnswer.common + fields { text += "\(name): \(value)\r\n" }
        return ByteBuffer(string: text + "\r\n")
    }

    /// Headers that allow only the page's own resources, and forbid framing and caching.
    private static let common = [
        ("Connection", "close"), ("Cache-Control", "no-store"), ("X-Content-Type-Options", "nosniff"),
        ("Referrer-Policy", "no-referrer"), ("Cross-Origin-Resource-Policy", "same-origin"),
        (
            "Content-Security-Policy",
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
                + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
        ),
    ]
}

extension CommandFailure {
    /// The message of an error, without the API's request in a refusal, which the page's user has never seen.
    static func pageText(of error: any Error) -> String {
        text(of: error).replacing(#/\b(?:GET|HEAD|POST|PUT|DELETE) /\S* is refused to /#, with: "This is refused to ")
    }
}
