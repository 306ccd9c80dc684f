import ClusterModel
package import DockerSchema
package import EnginePorts
import HTTPTypes
package import HummingbirdCore
package import NIOCore
package import Primitives

/// A request with its decoded target.
package struct Exchange: Sendable {
    package var request: Request
    package var target: RequestTarget
    /// The request's connection.
    package var channel: any Channel

    package init(request: Request, target: RequestTarget, channel: any Channel) {
        self.request = request
        self.target = target
        self.channel = channel
    }

    package var eventLoop: any EventLoop { channel.eventLoop }
    package var query: Query { target.query }

    /// The whole JSON body.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the malformed field.
    package func body<Value: Codable & Sendable>(_ type: Value.Type) async throws -> DockerSchema.RequestBody<Value> {
        try DockerSchema.RequestBody(decoding: try await wholeBody().readableBytesView, as: type)
    }

    /// - Throws: ``Failure`` with code `invalidArgument` if the body exceeds the size limit for JSON.
    package func wholeBody(limit: Int = EngineLimits.jsonBodyBytes) async throws -> ByteBuffer {
        do {
            return try await request.body.collect(upTo: limit)
        } catch is NIOTooManyBytesError {
            throw Failure(.invalidArgument, "the request body is larger than \(limit) bytes")
        }
    }

    /// The credentials in `X-Registry-Auth`; nil if the header is missing or holds an empty object.
    package func sentCredentials() throws(Failure) -> APICredentials? {
        let credentials = try object(Docker.AuthConfig.self, inHeader: "X-Registry-Auth").map {
            APICredentials($0)
        }
        return credentials == APICredentials() ? nil : credentials
    }

    /// Decodes a header's base64-encoded JSON. Returns nil if the header is missing or holds `null`, which Go clients
    /// send for no value.
    package func object<Value: Decodable>(_ type: Value.Type, inHeader header: String) throws(Failure) -> Value? {
        guard let name = HTTPField.Name(header), let text = request.headers[name], !text.isEmpty else { return nil }
        guard let bytes = DockerJSON.bytes(base64: text) else {
            throw Failure(.invalidArgument, "\(header): not base64")
        }
        return try DockerJSON.decode(Value?.self, from: bytes)
    }
}

extension APICredentials {
    package init(_ account: Docker.AuthConfig) {
        self.init(
            username: account.username ?? "", password: account.password ?? "",
            serverAddress: account.serveraddress ?? "", identityToken: account.identitytoken ?? "",
            registryToken: account.registrytoken ?? "")
    }
}

extension Exchange {
    package var specClient: SpecClient { SpecClient(userAgent: request.headers[.userAgent], version: target.version) }

    package var isFromSwarmctl: Bool { specClient.isSwarmctl }
}
