import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Synchronization

/// An HTTP server on loopback with scripted responses, to simulate registry failures.
final class FakeRegistry: Sendable {
    struct Request: Sendable {
        var method: HTTPMethod
        var uri: String
        var headers: HTTPHeaders
        /// Empty for GET and HEAD.
        var body = ""
    }

    struct Answer: Sendable {
        var status = HTTPResponseStatus.ok
        var headers: [(String, String)] = []
        var body: [UInt8] = []
        /// Closes the connection after this many bytes of the body.
        var breaksAfter: Int?
    }

    let host: String
    private let channel: any Channel
    private let log: Log

    private final class Log: Sendable {
        let requests = Mutex<[Request]>([])
    }

    var requests: [Request] { log.requests.withLock { $0 } }

    /// Responses may block, so they do not run on the threads that the project's clients use.
    private static let group = MultiThreadedEventLoopGroup(numberOfThreads: 4)

    /// - Parameters:
    ///   - isSecure: accepts only TLS.
    ///   - asksClients: requires a client certificate.
    ///   - context: replaces the default self-signed certificate.
    init(
        isSecure: Bool = false, asksClients: Bool = false, context: NIOSSLContext? = nil,
        _ answer: @escaping @Sendable (Request) -> Answer
    )
        async throws
    {
        let log = Log()
        let tls = isSecure ? try context ?? LoopbackCertificate.context(asksClients: asksClients) : nil
        self.log = log
        channel = try await ServerBootstrap(group: Self.group)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls {
                        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
                    }
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(
                        Handler { request in
                            log.requests.withLock { $0.append(request) }
                            return answer(request)
                        })
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        host = "127.0.0.1:\(channel.localAddress?.port ?? 0)"
    }

    func stop() async throws { try await channel.close() }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let answer: (Request) -> Answer
        private var upload: Request?

        init(_ answer: @escaping (Request) -> Answer) {
            self.answer = answer
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                let request = Request(method: head.method, uri: head.uri, headers: head.headers)
                if [.GET, .HEAD].contains(head.method) { reply(to: request, context) } else { upload = request }
            case .body(let bytes): upload?.body += String(buffer: bytes)
            case .end:
                if let request = upload { reply(to: request, context) }
                upload = nil
            }
        }

        private func reply(to request: Request, _ context: ChannelHandlerContext) {
            let reply = answer(request)
            var headers = HTTPHeaders(reply.headers)
            headers.add(name: "content-length", value: "\(reply.body.count)")
            context.write(
                wrapOutboundOut(.head(HTTPResponseHead(version: .http1_1, status: reply.status, headers: headers))),
                promise: nil)
            let body = request.method == .HEAD ? [] : Array(reply.body.prefix(reply.breaksAfter ?? .max))
            context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: body)))), promise: nil)
            if reply.breaksAfter != nil { return context.close(promise: nil) }
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}
