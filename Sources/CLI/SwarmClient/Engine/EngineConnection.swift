import ClusterModel
import DockerSchema
import FoundationEssentials
import Glibc
package import NIOCore
import NIOPosix
import NIOSSL
import Primitives

/// A raw connection to the daemon, outside the HTTP client: a bidirectional byte stream with half-close.
package struct EngineConnection {
    private var received: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
    /// Bytes received together with the response head.
    private var rest: ByteBuffer?
    package let sender: Sender

    /// The sending half.
    package struct Sender: Sendable {
        fileprivate let writer: NIOAsyncChannelOutboundWriter<ByteBuffer>
        fileprivate let channel: any Channel

        /// Returns once there is room for more.
        package func send(_ bytes: ByteBuffer) async throws { try await writer.write(bytes) }
        /// Closes the sending half once all is written; receiving continues.
        package func finish() async throws {
            try await channel.awaitWrites()
            writer.finish()
        }
        /// Closes both directions, which also ends the reads.
        package func close() { channel.close(promise: nil) }
    }

    fileprivate init(
        _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>, _ outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>,
        _ channel: any Channel
    ) {
        received = inbound.makeAsyncIterator()
        sender = Sender(writer: outbound, channel: channel)
    }

    /// Returns the next bytes from the daemon; nil at EOF.
    package mutating func next() async throws -> ByteBuffer? {
        if let rest, rest.readableBytes > 0 {
            self.rest = nil
            return rest
        }
        return try await received.next(isolation: #isolation)
    }

    /// Sends a request that upgrades the connection to a raw stream, and reads the response head.
    ///
    /// - Throws: ``CommandFailure`` with the daemon's message if it rejects the request.
    fileprivate mutating func hijack(_ method: String, _ target: String, _ content: [UInt8]?) async throws {
        var request = "\(method) \(target) HTTP/1.1\r\nHost: daemon\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"
        if content != nil { request += "Content-Type: application/json\r\n" }
        request += "Content-Length: \(content?.count ?? 0)\r\n\r\n"
        try await sender.send(ByteBuffer(bytes: Array(request.utf8) + (content ?? [])))
        var answer: [UInt8] = []
        var head: AnswerHead?
        while head == nil {
            guard answer.count <= ClientLimits.answerHeadBytes, let piece = try await next() else {
                throw CommandFailure("the daemon closed the connection without an answer")
            }
            answer += piece.readableBytesView
            head = AnswerHead(answer)
        }
        guard let head else { return }
        var body = Array(answer[head.length...])
        guard head.status >= 400 else {
            rest = ByteBuffer(bytes: body)
            return
        }
        while body.count < min(head.bodyLength ?? .max, ClientLimits.answerBytes), let piece = try await next() {
            body += piece.readableBytesView
        }
        var failure = CommandFailure.refusal(head.status, body)
        failure.statedCause = head.cause
        throw failure
    }
}

extension Channel {
    /// Returns once the kernel has all earlier writes, which closing would discard. Cancellation closes the channel.
    package func awaitWrites() async throws {
        try await withTaskCancellationHandler {
            try await writeAndFlush(ByteBuffer()).get()
        } onCancel: {
            close(promise: nil)
        }
    }
}

/// The head of an HTTP response.
struct AnswerHead: Hashable {
    var status: Int
    /// nil if the body lasts until the connection closes.
    var bodyLength: Int?
    /// The length of the head in bytes.
    var length: Int
    var cause: Cause?

    /// Returns nil while the head is incomplete.
    init?(_ bytes: [UInt8]) {
        let end = Array("\r\n\r\n".utf8)
        guard let range = bytes.firstRange(of: end) else { return nil }
        length = range.upperBound
        let lines = String(decoding: bytes[..<range.lowerBound], as: UTF8.self).components(separatedBy: "\r\n")
        let words = lines[0].split(separator: " ")
        status = words.count > 1 ? Int(words[1]) ?? 500 : 500
        let fields = lines.dropFirst().map { $0.split(separator: ":", maxSplits: 1).map(String.init) }
        let value = { (name: String) -> String? in
            fields.first { $0.count == 2 && $0[0].lowercased() == name.lowercased() }.map { String($0[1].stripped) }
        }
        bodyLength = value("Content-Length").flatMap { Int($0) }
        cause = CauseFields.cause(in: value)
    }
}

extension EngineClient {
    /// Opens a program's streams, and closes them when `body` returns.
    package func hijack<Result>(
        _ method: String, _ path: [String], _ query: [(String, String)] = [], _ content: (any Encodable)? = nil,
        _ body: (inout EngineConnection) async throws -> Result
    ) async throws -> Result {
        let bytes = try content.map { try DockerJSON.encode($0) }
        return try await connect { connection in
            do {
                try await connection.hijack(method, EngineClient.target(path, query), bytes)
            } catch let refusal as CommandFailure {
                throw explained(refusal, of: method, path)
            }
            return try await body(&connection)
        }
    }

    /// Opens a raw connection to the daemon, without sending HTTP.
    package func connect<Result>(_ body: (inout EngineConnection) async throws -> Result) async throws -> Result {
        let channel: NIOAsyncChannel<ByteBuffer, ByteBuffer>
        do {
            channel = try await open()
        } catch let failure as CommandFailure where failure.status == .unreachable {
            throw failure
        } catch {
            throw unreachable(error)
        }
        return try await channel.executeThenClose { inbound, outbound in
            var connection = EngineConnection(inbound, outbound, channel.channel)
            return try await body(&connection)
        }
    }

    private func open() async throws -> NIOAsyncChannel<ByteBuffer, ByteBuffer> {
        let bootstrap = ClientBootstrap(group: NIOSingletons.posixEventLoopGroup)
            .connectTimeout(.seconds(ClientLimits.connectSeconds))
            .channelOption(.allowRemoteHalfClosure, value: true)
        let configuration = NIOAsyncChannel<ByteBuffer, ByteBuffer>.Configuration(
            isOutboundHalfClosureEnabled: true, inboundType: ByteBuffer.self, outboundType: ByteBuffer.self)
        let path: String
        switch endpoint {
        case .socket(let socket): path = socket
        case .ssh(let tunnel): path = try await tunnel.socket()
        case .host(let host, let port, let isSecure):
            let context = isSecure ? try NIOSSLContext(configuration: try tls()) : nil
            // Certificates list IP addresses in a different field than names. NIOSSL checks that field if no host name
            // is given.
            let name = AddressText.isValid(host) ? nil : host
            return try await bootstrap.connect(host: host, port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let context {
                        try channel.pipeline.syncOperations.addHandler(
                            NIOSSLClientHandler(context: context, serverHostname: name))
                    }
                    return try NIOAsyncChannel(wrappingChannelSynchronously: channel, configuration: configuration)
                }
            }
        }
        return try await bootstrap.connect(unixDomainSocketPath: path) { channel in
            channel.eventLoop.makeCompletedFuture {
                try NIOAsyncChannel(wrappingChannelSynchronously: channel, configuration: configuration)
            }
        }
    }
}
