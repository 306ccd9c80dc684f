import DockerSchema
import EnginePorts
import NIOCore
import Primitives
import Synchronization

/// The line that precedes the archive in an upload. It is never written to disk.
final class UploadPreface: Sendable {
    private let bytes = Mutex<[UInt8]>([])

    static let maximumBytes = 8 << 20

    func decoded() throws(Failure) -> Docker.BuildPreface {
        try DockerJSON.decode(Docker.BuildPreface.self, from: bytes.withLock { $0 })
    }

    /// - Returns: the bytes after the line, or nil if the line is not complete yet.
    fileprivate func take(_ piece: ByteBuffer) throws(Failure) -> ByteBuffer? {
        let view = piece.readableBytesView
        let end = view.firstIndex(of: UInt8(ascii: "\n"))
        let count = bytes.withLock { bytes in
            bytes += view[..<(end ?? view.endIndex)]
            return bytes.count
        }
        guard count <= UploadPreface.maximumBytes else {
            throw Failure(
                .invalidArgument, "what stands before the archive is above \(UploadPreface.maximumBytes) bytes")
        }
        guard let end else { return nil }
        return piece.getSlice(at: end + 1, length: view.endIndex - end - 1)
    }
}

/// An upload without its first line.
struct PrefacedBody: AsyncSequence, Sendable {
    typealias Element = ByteBuffer
    typealias Failure = any Error

    let body: UploadBody
    let preface: UploadPreface

    func makeAsyncIterator() -> Iterator { Iterator(PrefacedBody.iterator(of: body), preface) }

    private static func iterator(
        of body: some AsyncSequence<ByteBuffer, any Error>
    ) -> any AsyncIteratorProtocol<ByteBuffer, any Error> { body.makeAsyncIterator() }

    struct Iterator: AsyncIteratorProtocol {
        private var body: any AsyncIteratorProtocol<ByteBuffer, any Error>
        /// Nil once the preface has been read.
        private var preface: UploadPreface?

        fileprivate init(_ body: any AsyncIteratorProtocol<ByteBuffer, any Error>, _ preface: UploadPreface) {
            self.body = body
            self.preface = preface
        }

        mutating func next() async throws -> ByteBuffer? { try await next(isolation: #isolation) }

        mutating func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> ByteBuffer? {
            while let piece = try await body.next(isolation: actor) {
                guard let preface else { return piece }
                guard let rest = try preface.take(piece) else { continue }
                self.preface = nil
                return rest
            }
            return nil
        }
    }
}
