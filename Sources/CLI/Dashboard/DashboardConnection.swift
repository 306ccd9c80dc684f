import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import SwarmClient

struct DashboardRequest: Sendable {
    var head: HTTPRequestHead
    var body: [UInt8] = []
    /// The client's IP address.
    var address = ""
    /// Replaces the ``body`` of a `PUT`.
    var upload: DashboardUpload?
}

/// Serves one request, then closes the connection. A disconnect cancels the work for the request.
final class DashboardConnection: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPServerRequestPart

    private let answer: @Sendable (DashboardRequest) async -> DashboardAnswer
    private let bodyLimit: @Sendable (DashboardRequest) -> Int
    /// Set while its body is collected.
    private var request: DashboardRequest?
    private var upload: DashboardUpload?
    /// Whether the whole request has arrived.
    private var isComplete: Bool = false
    private var isAnswered: Bool = false
    private var work: Task<Void, Never>?

    /// - Parameter bodyLimit: the number of bytes beyond which a request is refused. Uploads have none.
    init(
        bodyLimit: @escaping @Sendable (DashboardRequest) -> Int,
        _ answer: @escaping @Sendable (DashboardRequest) async -> DashboardAnswer
    ) {
        self.bodyLimit = bodyLimit
        self.answer = answer
    }

    func channelActive(context: ChannelHandlerContext) {
        let here = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        context.eventLoop.scheduleTask(in: .seconds(DashboardLimits.requestSeconds)) {
            let (handler, context) = here.value
            if handler.work == nil { context.close(promise: nil) }
        }
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isComplete else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            var request = DashboardRequest(head: head, address: context.remoteAddress?.ipAddress ?? "")
            guard head.method == .PUT else {
                self.request = request
                return
            }
            let length: Int64? = head.headers.first(name: "content-length").flatMap { Int64($0) }
            upload = DashboardUpload(length: length, on: context.channel)
            request.upload = upload
            Self.closeWhenIdle(context.channel)
            respond(to: head, on: context.channel) { [answer, request] in await answer(request) }
        case .body(let bytes):
            upload?.add(bytes)
            request?.body += bytes.readableBytesView
            guard let request, case let limit = bodyLimit(request), request.body.count > limit else { return }
            self.request = nil
            let text = "this request is too large: the dashboard takes at most \(Humanize.size(Int64(limit)))"
            respond(to: request.head, on: context.channel) { .text(text, .payloadTooLarge) }
        case .end:
            isComplete = true
            upload?.finish()
            if isAnswered { return context.close(promise: nil) }
            guard let request else { return }
            respond(to: request.head, on: context.channel) { [answer] in await answer(request) }
        }
    }

    private func respond(
        to head: HTTPRequestHead, on channel: any Channel, _ answer: @escaping @Sendable () async -> DashboardAnswer
    ) {
        let here = NIOLoopBound(self, eventLoop: channel.eventLoop)
        work = Task {
            // Browsers may close a connection at any time.
            try? await DashboardConnection.send(await answer(), to: head, on: channel)
            channel.eventLoop.execute { here.value.close(channel) }
        }
    }

    /// Lets a browser that is still sending finish first, because a reset connection would hide the answer.
    private func close(_ channel: any Channel) {
        isAnswered = true
        upload?.discard()
        if isComplete { return channel.close(promise: nil) }
        channel.eventLoop.scheduleTask(in: .seconds(DashboardLimits.lingerSeconds)) { channel.close(promise: nil) }
    }

    private static func closeWhenIdle(_ channel: any Channel) {
        channel.eventLoop.execute {
            let watch = IdleStateHandler(allTimeout: .seconds(DashboardLimits.transferIdleSeconds))
            // It fails only for a closed channel.
            try? channel.pipeline.syncOperations.addHandler(watch, position: .first)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is IdleStateHandler.IdleStateEvent else { return context.fireUserInboundEventTriggered(event) }
        context.close(promise: nil)
    }

    /// Writes with backpressure.
    static func send(_ answer: DashboardAnswer, to head: HTTPRequestHead, on channel: any Channel) async throws {
        if case .socket(let serve) = answer.body {
            return try await DashboardSocket.upgrade(channel, for: head, goesOn: answer.goesOn, serve)
        }
        if case .download(let body, let length) = answer.body {
            return try await send(body, length: length, in: answer, to: head, on: channel)
        }
        try await channel.writeAndFlush(answer.head).get()
        guard head.method != .HEAD else { return }
        switch answer.body {
        case .socket, .download: break
        case .whole(let bytes): try await channel.writeAndFlush(ByteBuffer(bytes: bytes)).get()
        case .stream(let pieces):
            do {
                for try await piece in pieces {
                    guard answer.goesOn() else { return }
                    try await channel.writeAndFlush(ByteBuffer(bytes: piece)).get()
                }
            } catch {
                let line = try DashboardLine(problem: CommandFailure.pageText(of: error)).bytes
                try await channel.writeAndFlush(ByteBuffer(bytes: line)).get()
            }
        }
    }

    /// Sends a download. After an error, the connection closes short of the length, or without the last chunk.
    private static func send(
        _ body: HTTPClientResponse.Body, length: Int64?, in answer: DashboardAnswer, to head: HTTPRequestHead,
        on channel: any Channel
    ) async throws {
        var answer: DashboardAnswer = answer
        let isChunked: Bool = length == nil && head.version != .http1_0
        if let length { answer.fields.append(("Content-Length", "\(length)")) }
        if isChunked { answer.fields.append(("Transfer-Encoding", "chunked")) }
        closeWhenIdle(channel)
        try await channel.writeAndFlush(answer.head).get()
        for try await piece in body where piece.readableBytes > 0 {
            guard answer.goesOn() else { return }
            var framed: ByteBuffer = piece
            if isChunked {
                framed = ByteBuffer(string: String(piece.readableBytes, radix: 16) + "\r\n")
                framed.writeImmutableBuffer(piece)
                framed.writeString("\r\n")
            }
            try await channel.writeAndFlush(framed).get()
        }
        if isChunked { try await channel.writeAndFlush(ByteBuffer(string: "0\r\n\r\n")).get() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        upload?.discard()
        work?.cancel()
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}

/// Redirects plain HTTP to `https://`. Some browsers use HTTP if the user types only a host and port.
final class DashboardRedirect: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The first byte of a TLS handshake (RFC 8446 §5.1).
    private static let handshake: UInt8 = 22
    /// Nil until the first bytes arrive.
    private var isSecure: Bool?

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if let isSecure {
            // Discard the rest of a request that was already redirected.
            if isSecure { context.fireChannelRead(data) }
            return
        }
        let bytes = unwrapInboundIn(data)
        guard bytes.readableBytesView.first != DashboardRedirect.handshake else {
            isSecure = true
            return context.fireChannelRead(data)
        }
        isSecure = false
        let answer = ByteBuffer(string: DashboardRedirect.answer(to: String(buffer: bytes)))
        // Close from this handler: closing the channel would start the shutdown of TLS, which never began.
        let here = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(answer)).whenComplete { _ in here.value.close(promise: nil) }
    }

    /// - Parameter request: the first lines of the request, including the `Host` header.
    static func answer(to request: String) -> String {
        let line = request.split(whereSeparator: \.isNewline).first { $0.lowercased().hasPrefix("host:") }
        let host = (line?.dropFirst("host:".count) ?? "").trimmed
        let isName = DashboardGuard.name(in: host).map { DashboardGuard.isName($0) } ?? false
        return "HTTP/1.1 "
            + (isName ? "307 Temporary Redirect\r\nLocation: https://\(host)/\r\n" : "400 Bad Request\r\n")
            + "Content-Length: 0\r\nConnection: close\r\n\r\n"
    }
}
