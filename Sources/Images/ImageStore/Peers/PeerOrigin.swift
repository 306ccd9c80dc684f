import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import Primitives
import Synchronization

/// Stands in for a registry: answers this node's requests, by digest only, with data from other nodes. That data is
/// verified against the digests, like a registry's.
final class PeerOrigin: Hashable, Sendable {
    private let peers: any ImagePeers
    /// Local blobs, which may exist without belonging to an image.
    private let own: BlobStore
    /// The nodes to ask, in order. A node that has failed moves to the end.
    private let holders: Mutex<[ImageHolder]>

    init(_ peers: any ImagePeers, _ holders: [ImageHolder], own: BlobStore) {
        self.peers = peers
        self.own = own
        self.holders = Mutex(holders)
    }

    /// The node that is asked next.
    var currentHolder: ImageHolder? { holders.withLock { $0.first } }

    static func == (a: PeerOrigin, b: PeerOrigin) -> Bool { a === b }
    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }

    /// Serves a manifest or blob, from the start of the request's range.
    func answer(_ request: RegistryRequest) async throws -> HTTPClientResponse {
        let name = request.location.split(separator: "/").last.map(String.init) ?? ""
        guard request.method == .GET, let digest = ContentDigest(name) else {
            throw RegistryError(
                code: .unimplemented, description: "nodes give each other images by their digests alone",
                isTransient: false)
        }
        // `bytes=N-`
        let range = request.headers.first { $0.0 == "Range" }?.1
        let offset = range.flatMap { Int64($0.dropFirst("bytes=".count).dropLast()) } ?? 0
        // Read the first chunk now, so that an error precedes the response, as with a registry.
        let first = try await read(digest, at: offset)
        let headers: HTTPHeaders = offset > 0 ? ["Content-Range": "bytes \(offset)-"] : [:]
        return HTTPClientResponse(
            version: .http1_1, status: offset > 0 ? .partialContent : .ok, headers: headers,
            body: .stream(PeerBytes(origin: self, digest: digest, offset: offset, first: first)), history: [])
    }

    fileprivate func read(_ blob: ContentDigest, at offset: Int64) async throws -> ByteBuffer {
        if own.contains(blob) {
            let bytes = try await OpenBlob.open(own.path(blob), at: offset).next(ImageStoreLimits.peerReadBytes)
            return ByteBuffer(bytes: bytes)
        }
        var problems: [String] = []
        var isGone = true
        for holder in holders.withLock({ $0 }) {
            do {
                return try await peers.read(blob, at: offset, from: holder)
            } catch {
                try Task.checkCancellation()
                let failure = error as? Failure ?? Failure(.unavailable, "\(error)")
                if failure.code != .notFound { isGone = false }
                problems.append("\(holder.address): \(failure.message)")
                holders.withLock { holders in
                    guard let place = holders.firstIndex(of: holder) else { return }
                    holders.append(holders.remove(at: place))
                }
            }
        }
        throw RegistryError(
            code: isGone ? .notFound : .unavailable,
            description: problems.isEmpty ? "none of them has it" : problems.joined(separator: "; "),
            isTransient: !isGone)
    }
}

/// Streams a blob in chunks from an offset. If a node fails midway, the next one takes over.
private struct PeerBytes: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    let origin: PeerOrigin
    let digest: ContentDigest
    let offset: Int64
    let first: ByteBuffer

    struct AsyncIterator: AsyncIteratorProtocol {
        let source: PeerBytes
        var held: ByteBuffer?
        var offset: Int64
        var isAtEnd = false

        mutating func next() async throws -> ByteBuffer? {
            if isAtEnd { return nil }
            let part: ByteBuffer
            if let held {
                part = held
                self.held = nil
            } else {
                part = try await source.origin.read(source.digest, at: offset)
            }
            offset += Int64(part.readableBytes)
            isAtEnd = part.readableBytes < ImageStoreLimits.peerReadBytes
            return part.readableBytes == 0 ? nil : part
        }
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self, held: first, offset: offset) }
}
