import EnginePorts
import GRPCCore
import NIOCore
import Primitives
import SwiftProtobuf

/// A client's directory as tar entries, converted as it arrives, with backpressure.
struct SentFolder: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    let packets: RPCAsyncSequence<BuildKitPacket, any Error>
    let requests: AsyncStream<[BuildKitPacket]>.Continuation
    let reception: FileReception
    /// Called with the result of each received packet.
    let report: @Sendable (FileReception.Answer) -> Void

    func makeAsyncIterator() -> Iterator {
        Iterator(packets: packets.makeAsyncIterator(), requests: requests, reception: reception, report: report)
    }

    struct Iterator: AsyncIteratorProtocol {
        var packets: RPCAsyncSequence<BuildKitPacket, any Error>.AsyncIterator
        let requests: AsyncStream<[BuildKitPacket]>.Continuation
        var reception: FileReception
        let report: @Sendable (FileReception.Answer) -> Void
        private var isComplete = false

        init(
            packets: RPCAsyncSequence<BuildKitPacket, any Error>.AsyncIterator,
            requests: AsyncStream<[BuildKitPacket]>.Continuation, reception: FileReception,
            report: @escaping @Sendable (FileReception.Answer) -> Void
        ) {
            self.packets = packets
            self.requests = requests
            self.reception = reception
            self.report = report
        }

        mutating func next() async throws -> ByteBuffer? { try await next(isolation: #isolation) }

        mutating func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> ByteBuffer? {
            while !isComplete {
                guard let packet = try await packet(isolation: actor) else {
                    throw Primitives.Failure(.unavailable, "the client has gone while it sent files")
                }
                let answer = try reception.take(packet)
                isComplete = answer.isComplete
                let packets = BuildKitPacket.asking(for: answer.requests, isLast: isComplete)
                if !packets.isEmpty { requests.yield(packets) }
                report(answer)
                if answer.archive.readableBytes > 0 { return answer.archive }
            }
            // Wait for the client to end the stream. It would treat an earlier close as a failure.
            while try await packets.next(isolation: actor) != nil {}
            return nil
        }

        private mutating func packet(isolation actor: isolated (any Actor)?) async throws -> BuildKitPacket? {
            do {
                return try await packets.next(isolation: actor)
            } catch let error as RPCError where error.cause as? BinaryDecodingError == .invalidUTF8 {
                throw Primitives.Failure(
                    .invalidArgument,
                    "a file's name or a link in \(reception.reading) is not UTF-8: rename it, or list it in .dockerignore"
                )
            }
        }
    }
}

/// An archive that the client has created itself.
struct SentArchive: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    let pieces: RPCAsyncSequence<BuildKitPiece, any Error>

    func makeAsyncIterator() -> Iterator { Iterator(pieces: pieces.makeAsyncIterator()) }

    struct Iterator: AsyncIteratorProtocol {
        var pieces: RPCAsyncSequence<BuildKitPiece, any Error>.AsyncIterator

        mutating func next() async throws -> ByteBuffer? { try await next(isolation: #isolation) }

        mutating func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> ByteBuffer? {
            try await pieces.next(isolation: actor).map { ByteBuffer(bytes: $0.data) }
        }
    }
}

/// Concatenates a leading chunk and several archives that have no end markers.
struct JoinedArchive: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    var first: ByteBuffer
    var parts: [UploadBody]
    /// The bytes after the last part.
    var end: [UInt8]

    func makeAsyncIterator() -> Iterator { Iterator(self) }

    struct Iterator: AsyncIteratorProtocol {
        private var first: ByteBuffer?
        private var parts: [UploadBody]
        private var end: [UInt8]
        private var part: (any AsyncIteratorProtocol<ByteBuffer, any Error>)?

        fileprivate init(_ archive: JoinedArchive) {
            first = archive.first
            parts = archive.parts.reversed()
            end = archive.end
        }

        private static func iterator(
            of body: some AsyncSequence<ByteBuffer, any Error>
        ) -> any AsyncIteratorProtocol<ByteBuffer, any Error> { body.makeAsyncIterator() }

        mutating func next() async throws -> ByteBuffer? { try await next(isolation: #isolation) }

        mutating func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> ByteBuffer? {
            if let first {
                self.first = nil
                return first
            }
            while true {
                if let piece = try await part?.next(isolation: actor) { return piece }
                guard let next = parts.popLast() else { break }
                part = Iterator.iterator(of: next)
            }
            part = nil
            guard !end.isEmpty else { return nil }
            defer { end = [] }
            return ByteBuffer(bytes: end)
        }
    }
}
