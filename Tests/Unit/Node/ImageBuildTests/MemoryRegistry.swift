import ImageStore
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// An in-memory registry on loopback.
final class MemoryRegistry: Sendable {
    private struct Content {
        /// Uploads and blobs, by their paths.
        var blobs: [String: ByteBuffer] = [:]
        var manifests: [String: (type: String, bytes: ByteBuffer)] = [:]
    }

    private final class Store: Sendable {
        let content = Mutex(Content())
    }

    let host: String
    private let channel: any Channel
    private let store = Store()

    init() async throws {
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { [store] channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(Handler(store))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        host = "127.0.0.1:\(channel.localAddress?.port ?? 0)"
    }

    func stop() async throws { try await channel.close() }

    /// Paths of blobs, as `/v2/web/blobs/sha256:…`.
    var blobs: [String] { store.content.withLock { $0.blobs.keys.filter { !$0.contains("/uploads/") } } }

    /// Removes all blobs except JSON ones, which are the manifests' configurations.
    func forgetLayers() {
        store.content.withLock { content in
            content.blobs = content.blobs.filter { $0.value.getInteger(at: 0, as: UInt8.self) == UInt8(ascii: "{") }
        }
    }

    func put(_ text: String, _ type: String, manifest: String) {
        store.content.withLock { $0.manifests[manifest] = (type, ByteBuffer(string: text)) }
    }

    func put(_ text: String, blobOf repository: String) -> String {
        let digest = "\(ContentDigest(hashing: Array(text.utf8)))"
        store.content.withLock { $0.blobs["/v2/\(repository)/blobs/\(digest)"] = ByteBuffer(string: text) }
        return digest
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let store: Store
        private var head: HTTPRequestHead?
        private var body = ByteBuffer()

        init(_ store: Store) { self.store = store }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                self.head = head
                body = ByteBuffer()
            case .body(var piece): body.writeBuffer(&piece)
            case .end:
                guard let head else { return }
                let (status, headers, content) = store.content.withLock { Handler.answer(head, body, &$0) }
                var all = HTTPHeaders(headers)
                all.add(name: "content-length", value: "\(content.readableBytes)")
                context.write(
                    wrapOutboundOut(.head(HTTPResponseHead(version: .http1_1, status: status, headers: all))),
                    promise: nil)
                if head.method != .HEAD { context.write(wrapOutboundOut(.body(.byteBuffer(content))), promise: nil) }
                context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
            }
        }

        private static func answer(
            _ head: HTTPRequestHead, _ body: ByteBuffer, _ content: inout Content
        ) -> (HTTPResponseStatus, [(String, String)], ByteBuffer) {
            let parts = head.uri.split(separator: "?", maxSplits: 1).map(String.init)
            let path = parts[0]
            let nothing = ByteBuffer()
            if path == "/v2/" { return (.ok, [], nothing) }
            switch head.method {
            case .POST:
                let place = path + "\(content.blobs.count + 1)"
                content.blobs[place] = nothing
                return (.accepted, [("location", place)], nothing)
            case .PATCH:
                content.blobs[path]?.writeImmutableBuffer(body)
                return (.accepted, [("location", path)], nothing)
            case .PUT where path.contains("/uploads/"):
                let digest = (parts.last ?? "").replacing("digest=", with: "").replacing("%3A", with: ":")
                let repository = path.prefix(upTo: path.firstRange(of: "uploads/")?.lowerBound ?? path.endIndex)
                content.blobs[repository + digest] = content.blobs.removeValue(forKey: path)
                return (.created, [], nothing)
            case .PUT:
                content.manifests[path] = (head.headers.first(name: "content-type") ?? "", body)
                return (.created, [], nothing)
            default: break
            }
            if let blob = content.blobs[path] { return (.ok, [], blob) }
            guard let (type, bytes) = content.manifests[path] else { return (.notFound, [], nothing) }
            return (.ok, [("content-type", type)], bytes)
        }
    }
}
