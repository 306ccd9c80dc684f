import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives
import Synchronization
import Testing

@testable import ImageBuild

/// Answers every request with a file, if it has the right headers.
private final class FileServer: Sendable {
    let host: String
    private let channel: any Channel

    /// - Parameter authorization: nil for none.
    init(authorization: String?) async throws {
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(Handler(authorization))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        host = "127.0.0.1:\(channel.localAddress?.port ?? 0)"
    }

    func stop() async throws { try await channel.close() }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let authorization: String?

        init(_ authorization: String?) { self.authorization = authorization }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard case .head(let head) = unwrapInboundIn(data) else { return }
            let status: HTTPResponseStatus =
                // Like GitHub's API, require a User-Agent.
                if head.headers["User-Agent"].isEmpty {
                    .forbidden
                } else if head.headers["Authorization"].first
                    != authorization
                { .unauthorized } else { .ok }
            let answer = HTTPResponseHead(version: .http1_1, status: status, headers: ["Content-Length": "4"])
            context.write(wrapOutboundOut(.head(answer)), promise: nil)
            context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: "text")))), promise: nil)
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}

@Suite struct RemoteFilesTests {
    private func credentials(_ secrets: [String: String]) -> GivenCredentials {
        var credentials = GivenCredentials()
        credentials.secrets = secrets.mapValues { Array($0.utf8) }
        return credentials
    }

    @Test(
        .enabled(if: isRoot, "layers have owners: needs root"),
        arguments: [
            ([:], nil), (["HTTP_AUTH_TOKEN_127.0.0.1": "abc\n"], "Bearer abc"),
            (["HTTP_AUTH_HEADER_127.0.0.1": "Basic YTpi", "HTTP_AUTH_TOKEN_127.0.0.1": "abc"], "Basic YTpi"),
            (["HTTP_AUTH_TOKEN_example.com": "abc"], nil),
        ] as [([String: String], String?)])
    func downloadsUseTheAuthSecretOfTheirHost(secrets: [String: String], authorization: String?) async throws {
        let server = try await FileServer(authorization: authorization)
        try await TestBuilder.with { test in
            let image = try await test.build("FROM scratch\nADD http://\(server.host)/file /file") { request in
                request.credentials = credentials(secrets)
            }
            #expect(try await test.content(of: image) == ["/file": "text"])
        }
        try await server.stop()
    }

    @Test(.enabled(if: isRoot, "layers have owners: needs root"))
    func aMissingSecretIsNamed() async throws {
        let server = try await FileServer(authorization: "Bearer abc")
        try await TestBuilder.with { test in
            let failure = await #expect(throws: (any Error).self) {
                try await test.build("FROM scratch\nADD http://\(server.host)/file /file")
            }
            #expect("\(failure, default: "")".contains("HTTP_AUTH_TOKEN_127.0.0.1"))
        }
        try await server.stop()
    }

    @Test(
        arguments: [
            (["GIT_AUTH_TOKEN": "abc"], "https://git.example.com/a.git", "Basic eC1hY2Nlc3MtdG9rZW46YWJj"),
            (["GIT_AUTH_TOKEN": "abc"], "http://git.example.com/a.git", nil),
            (["GIT_AUTH_TOKEN": "abc", "GIT_AUTH_HEADER": "bearer"], "https://git.example.com/a.git", "Bearer abc"),
            (["GIT_AUTH_TOKEN": "a:b", "GIT_AUTH_HEADER": "basic"], "https://git.example.com/a.git", "Basic YTpi"),
            (["GIT_AUTH_HEADER": "Basic YTpi"], "https://me@git.example.com/a.git", "Basic YTpi"),
            (
                [
                    "GIT_AUTH_TOKEN": "abc", "GIT_AUTH_TOKEN.git.example.com": "a",
                    "GIT_AUTH_HEADER.git.example.com": "bearer",
                ],
                "https://git.example.com:8443/a.git", "Bearer a"
            ),
            (["GIT_AUTH_HEADER.git.example.com:8443": "Bearer x"], "http://git.example.com:8443/a.git", "Bearer x"),
            (["GIT_AUTH_TOKEN.other.example.com": "abc"], "https://git.example.com/a.git", nil),
        ] as [([String: String], String, String?)])
    func gitUsesTheMatchingAuthSecret(secrets: [String: String], address: String, header: String?) async throws {
        #expect(try await credentials(secrets).authorization(forRepository: address) == header)
    }
}
