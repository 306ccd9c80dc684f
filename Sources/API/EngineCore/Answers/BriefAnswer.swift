import ClusterModel
import DockerSchema
package import HTTPTypes
package import HummingbirdCore
package import NIOCore
package import Primitives

/// A response that is fully built before it is sent.
package struct BriefAnswer: Sendable {
    package var status = HTTPResponse.Status.ok
    package var fields: [(name: String, value: String)] = [("Content-Type", "application/json")]
    package var body: [UInt8]

    package init(
        status: HTTPResponse.Status = .ok,
        fields: [(name: String, value: String)] = [("Content-Type", "application/json")], body: [UInt8]
    ) {
        self.status = status
        self.fields = fields
        self.body = body
    }

}

extension BriefAnswer {
    /// Docker's response for a created object: `{"ID":"…"}`.
    ///
    /// - Parameter id: letters and digits, which JSON does not escape.
    package static func created(_ id: String) -> BriefAnswer {
        BriefAnswer(status: .created, body: Array("{\"ID\":\"\(id)\"}\n".utf8))
    }

    /// Docker's error response. If the body cannot be encoded it is left empty, since the status code says most.
    package init(failure error: any Error) {
        let failure = error as? Failure ?? Failure(.internal, "\(error)")
        self.init(
            status: HTTPResponse.Status(code: Reply.statusCode(of: failure.code)),
            body: (try? Reply.line(Docker.ErrorBody(message: failure.description))) ?? [])
        fields += CauseFields.fields(of: failure.refusalCause)
    }

    /// The same response for Hummingbird.
    package var response: Response {
        var response = Response(status: status, body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
        for (name, value) in fields { HTTPField.Name(name).map { response.headers[$0] = value } }
        return response
    }

    /// Serializes head and body as HTTP/1.1 (RFC 9112 §2.1) into one buffer, for one TLS record and one system call.
    ///
    /// - Parameter common: the header lines of every response.
    package func write(to buffer: inout ByteBuffer, common: String) {
        buffer.writeString("HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\nContent-Length: \(body.count)\r\n")
        for (name, value) in fields { buffer.writeString("\(name): \(value)\r\n") }
        buffer.writeString(common)
        buffer.writeString("\r\n")
        buffer.writeBytes(body)
    }

    /// The bytes of the response as the last one of its connection.
    package func closing(at now: Timestamp) -> ByteBuffer {
        var answer = self
        answer.fields.append(("Connection", "close"))
        var buffer = ByteBuffer()
        answer.write(to: &buffer, common: CommonFields.lines(at: now))
        return buffer
    }
}
