import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives
import Synchronization
import Testing

@testable import ImageStore

@Suite struct ProxyTests {
    private func settings(_ environment: [String: String]) throws -> ProxySettings {
        try ProxySettings { environment[$0] }
    }

    @Test(
        arguments: [
            ("https://docker.io/v2/", "s"), ("http://docker.io/v2/", "p"), ("https://localhost:5000/", nil),
            ("http://127.3.0.1:5000/", nil), ("http://[::1]:5000/", nil), ("https://corp.example/", nil),
            ("https://hub.corp.example:444/v2/", nil), ("https://notcorp.example/", "s"),
            ("https://below.example/", "s"), ("https://a.below.example/", nil), ("https://10.1.2.3/", nil),
            ("https://10.2.2.3/", "s"), ("https://192.0.2.1/", nil), ("https://port.example:5000/", nil),
            ("https://port.example/", "s"), ("https://[2001:db8::1]:5000/", nil),
            ("https://[fd00:1::7]:5000/", nil), ("https://[fc00::7]/", "s"),
        ] as [(String, String?)])
    func theProxyIsChosenFromTheEnvironment(url: String, host: String?) throws {
        let proxies = try settings([
            "HTTP_PROXY": "http://p:3128/", "https_proxy": "s:8080",
            "NO_PROXY": "corp.example, .below.example,10.1.0.0/16,192.0.2.1,port.example:5000,[2001:db8::1],fd00::/8",
        ])
        #expect(proxies.proxy(for: url)?.host == host)
    }

    @Test func aNoProxyWildcardBypassesTheProxy() throws {
        let proxies = try settings(["HTTPS_PROXY": "http://p:1", "no_proxy": "*"])
        #expect(proxies.proxy(for: "https://docker.io/") == nil)
        #expect(try settings([:]).isEmpty)
    }

    @Test func credentialsAreParsedFromTheProxyURL() throws {
        let proxies = try settings(["HTTPS_PROXY": "http://me%40corp:a%3Ab:c@[2001:db8::5]:3128"])
        let proxy = try #require(proxies.proxy(for: "https://docker.io/"))
        #expect(proxy.host == "2001:db8::5" && proxy.port == 3128)
        #expect(proxy.credentials == RegistryCredentials(username: "me@corp", password: "a:b:c"))
    }

    @Test(arguments: ["socks5://p:1080", "https://p:443", "p", "http://", "http://user:secret@:3128", "http://p:0"])
    func anInvalidProxyIsReportedWithoutItsPassword(text: String) {
        let error = #expect(throws: Failure.self) { try settings(["HTTPS_PROXY": text]) }
        #expect(error?.message.contains("HTTPS_PROXY") == true && error?.message.contains("secret") == false)
    }

    /// A registry behind the proxy redirects to a host that is reached directly.
    @Test func theProxyIsChosenAgainAfterARedirect() async throws {
        let inner = try await FakeRegistry { _ in .init(body: Array("blob".utf8)) }
        let proxy = try await FakeProxy(redirect: "http://\(inner.host)/blob")
        let transport = RegistryTransport(
            insecure: try InsecureRegistries(), proxies: try settings(["HTTP_PROXY": "http://me:pw@\(proxy.host)"]),
            pool: .singleton)
        var request = HTTPClientRequest(url: "http://hub.example/v2/blob")
        request.headers.add(name: "Authorization", value: "Bearer token")
        let response = try await transport.execute(request, timeout: .seconds(60))
        #expect(String(buffer: try await response.body.collect(upTo: 100)) == "blob")
        #expect(proxy.lines.prefix(1) == ["CONNECT hub.example:80 HTTP/1.1"])
        #expect(proxy.lines.contains("GET /v2/blob HTTP/1.1"))
        #expect(proxy.lines.contains { $0.lowercased() == "proxy-authorization: basic bwu6chc=" })
        #expect(inner.requests.map(\.uri) == ["/blob"])
        #expect(inner.requests.first?.headers.contains(name: "Authorization") == false)
        try await transport.shutdown()
        try await proxy.stop()
        try await inner.stop()
    }
}

/// A proxy on loopback that also plays the server behind it, and answers every request with a redirect.
private final class FakeProxy: Sendable {
    let host: String
    private let channel: any Channel
    private let log: Log

    private final class Log: Sendable {
        let lines = Mutex<[String]>([])
    }

    var lines: [String] { log.lines.withLock { $0 } }

    init(redirect: String) async throws {
        let log = Log()
        self.log = log
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Handler(redirect, log))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        host = "127.0.0.1:\(channel.localAddress?.port ?? 0)"
    }

    func stop() async throws { try await channel.close() }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        private let redirect: String
        private let log: Log
        private var head = ""

        init(_ redirect: String, _ log: Log) {
            self.redirect = redirect
            self.log = log
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            head += String(buffer: unwrapInboundIn(data))
            guard head.hasSuffix("\r\n\r\n") else { return }
            let lines = head.components(separatedBy: "\r\n")
            head = ""
            log.lines.withLock { $0 += lines }
            let answer =
                lines[0].hasPrefix("CONNECT")
                ? "HTTP/1.1 200 OK\r\n\r\n"
                : "HTTP/1.1 307 Elsewhere\r\nLocation: \(redirect)\r\nContent-Length: 0\r\n\r\n"
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: answer)), promise: nil)
        }
    }
}
