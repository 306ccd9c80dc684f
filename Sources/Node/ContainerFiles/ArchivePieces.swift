import ContainerRuntime
public import NIOCore
import Synchronization

/// Produces an archive chunk by chunk; nil marks the end.
protocol ArchiveMaking: Sendable {
    mutating func next() throws -> ByteBuffer?
}

/// An archive produced on demand: no work is done and no thread is held until the reader asks for the next chunk.
///
/// It can be read only once. Releasing it closes its open files.
public struct ArchivePieces: AsyncSequence, Sendable {
    public typealias Element = ByteBuffer
    public typealias Failure = any Error

    fileprivate final class Source: Sendable {
        /// Nil after the last chunk.
        private let archive: Mutex<(any ArchiveMaking)?>
        init(_ archive: any ArchiveMaking) { self.archive = Mutex(archive) }

        func next() throws -> ByteBuffer? {
            // There is only one reader, so the lock is uncontended even though it is held during file I/O.
            try archive.withLock { archive in
                if let piece = try archive?.next() { return piece }
                archive = nil
                return nil
            }
        }
    }

    public struct AsyncIterator: AsyncIteratorProtocol {
        private let source: Source
        private let pool: BlockingPool

        fileprivate init(_ source: Source, _ pool: BlockingPool) {
            self.source = source
            self.pool = pool
        }

        public func next() async throws -> ByteBuffer? {
            try await pool.run { [source] in try reporting("read the files") { try source.next() } }
        }
    }

    private let source: Source
    private let pool: BlockingPool

    init(_ archive: any ArchiveMaking, _ pool: BlockingPool) {
        source = Source(archive)
        self.pool = pool
    }

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source, pool) }
}
