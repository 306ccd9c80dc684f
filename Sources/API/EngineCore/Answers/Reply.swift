package import DockerSchema
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
package import Primitives

/// Builds responses in Docker's formats.
package enum Reply {
    package static func json(_ value: some Encodable, status: HTTPResponse.Status = .ok) throws -> Response {
        json(ByteBuffer(bytes: try line(value)), status: status)
    }

    /// Adds the members of `defaults` that the value omits. Docker sends them even when they are empty, and clients
    /// read them without checking that they exist.
    package static func json(_ value: some Encodable, defaults: JSONValue) throws -> Response {
        try json(try JSONValue(encoding: value).completed(with: defaults))
    }

    /// A response with already encoded JSON.
    package static func json(text: [UInt8]) -> Response {
        json(ByteBuffer(bytes: text + [UInt8(ascii: "\n")]))
    }

    /// A JSON array of already encoded objects.
    package static func list(texts: [[UInt8]]) -> Response {
        var buffer = ByteBuffer()
        buffer.reserveCapacity(texts.reduce(3) { $0 + $1.count + 1 })
        buffer.writeInteger(UInt8(ascii: "["))
        for (position, text) in texts.enumerated() {
            if position > 0 { buffer.writeInteger(UInt8(ascii: ",")) }
            buffer.writeBytes(text)
        }
        buffer.writeString("]\n")
        return json(buffer)
    }

    private static func json(_ body: ByteBuffer, status: HTTPResponse.Status = .ok) -> Response {
        Response(
            status: status, headers: [.contentType: "application/json"], body: ResponseBody(byteBuffer: body))
    }

    package static func line(_ value: some Encodable) throws -> [UInt8] {
        try DockerJSON.encode(value) + [UInt8(ascii: "\n")]
    }

    package static func empty(_ status: HTTPResponse.Status = .ok) -> Response {
        Response(status: status)
    }

    /// Streams a tar archive. An error after the head was sent closes the connection, so that the client cannot mistake
    /// a partial archive for a complete one.
    package static func archive(_ archive: ArchiveBody, to exchange: Exchange, _ headers: HTTPFields = [:]) -> Response
    {
        var response = Response(
            status: .ok, headers: headers,
            body: .streamed { writer in
                var pace = TLSBackpressure(exchange.eventLoop)
                for try await piece in archive {
                    try await writer.write(piece)
                    try await pace.wait(after: piece)
                }
            })
        response.headers[.contentType] = "application/x-tar"
        return response
    }

    /// Docker's status for each kind of failure (moby's mapping of gRPC codes; a stale version is 409 here).
    package static func statusCode(of code: Failure.Code) -> Int {
        switch code {
        case .invalidArgument, .failedPrecondition: 400
        case .unauthenticated: 401
        case .permissionDenied: 403
        case .notFound: 404
        case .alreadyExists, .conflict: 409
        case .unimplemented: 501
        case .unavailable, .unknown: 503
        case .deadlineExceeded: 504
        default: 500
        }
    }
}
