import NIOCore

/// A buffered reader for the bytes of an archive from a file, a download or a stream. Not thread-safe.
final class ArchiveInput {
    /// Reads the next bytes into the start of the buffer and returns their count; 0 at the end.
    typealias Source = (UnsafeMutableRawBufferPointer) throws -> Int

    private let source: Source
    private let block = UnsafeMutableRawBufferPointer.allocate(
        byteCount: ImageStoreLimits.archiveBlockBytes, alignment: 64)
    private var unread = 0..<0
    private var isAtEnd = false

    init(_ source: @escaping Source) {
        self.source = source
    }

    /// - Parameter next: blocks until more data is available; returns nil at the end.
    convenience init(pieces next: @escaping () throws -> ByteBuffer?) {
        var piece = ByteBuffer()
        self.init { buffer in
            while piece.readableBytes == 0 {
                guard let more = try next() else { return 0 }
                piece = more
            }
            let count = min(piece.readableBytes, buffer.count)
            return piece.readWithUnsafeReadableBytes { bytes in
                buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<count]))
                return count
            }
        }
    }

    deinit { block.deallocate() }

    /// The next bytes, valid until the next call; nil at the end.
    func next() throws -> UnsafeRawBufferPointer? {
        if unread.isEmpty { unread = 0..<(try fill(from: 0)) }
        guard !unread.isEmpty else { return nil }
        defer { unread = 0..<0 }
        return UnsafeRawBufferPointer(rebasing: block[unread])
    }

    /// Peeks at the first `count` bytes, or fewer if the input is shorter. ``next()`` returns them again. Must be
    /// called before any other read.
    func beginning(_ count: Int) throws -> [UInt8] {
        while unread.count < count {
            let more = try fill(from: unread.upperBound)
            if more == 0 { break }
            unread = 0..<(unread.upperBound + more)
        }
        return Array(block[unread].prefix(count))
    }

    private func fill(from start: Int) throws -> Int {
        guard !isAtEnd else { return 0 }
        let count = try source(UnsafeMutableRawBufferPointer(rebasing: block[start...]))
        isAtEnd = count == 0
        return count
    }
}
