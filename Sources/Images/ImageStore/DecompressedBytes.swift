import Crypto
import LinuxSystem
package import NIOCore
import Primitives
import Synchronization

/// The compression of a layer, detected from its content.
package enum Compression: Sendable {
    case none, gzip, zstd, bzip2, xz

    /// The suffix of an OCI layer's media type; nil if the spec has none, in which case the layer is stored
    /// uncompressed.
    var mediaTypeSuffix: String? {
        switch self {
        case .none: ""
        case .gzip: "+gzip"
        case .zstd: "+zstd"
        case .bzip2, .xz: nil
        }
    }
}

/// Detects an archive's compression and decompresses it. gzip uses ISA-L, which takes a quarter of zlib's time. Not
/// thread-safe.
private struct Decompressor {
    private enum Way {
        case gzip(GzipDecoder)
        case filters(FilteredBytes)
    }

    private let way: Way

    init(_ input: ArchiveInput) throws {
        way =
            GzipDecoder.recognizes(try input.beginning(4))
            ? .gzip(GzipDecoder(input)) : .filters(try FilteredBytes(input))
    }

    var compression: Compression {
        switch way {
        case .gzip: .gzip
        case .filters(let bytes): bytes.compression
        }
    }

    func read(into buffer: UnsafeMutableRawBufferPointer) throws -> Int {
        switch way {
        case .gzip(let decoder): try decoder.read(into: buffer)
        case .filters(let bytes): try bytes.read(into: buffer)
        }
    }
}

/// The uncompressed bytes of a layer file or a stream.
///
/// Not thread-safe. A layer is decompressed and hashed on a second thread, because that takes as long as creating its
/// files.
package final class DecompressedBytes {
    private enum Way {
        /// Decompresses on demand, reusing one block.
        case asked(Decompressor, UnsafeMutableRawBufferPointer)
        case ahead(BlockPipe, Digest)
    }

    /// The results that are available at the end of a layer.
    private final class Digest: Sendable {
        let value = Mutex<(diffID: ContentDigest, compression: Compression)?>(nil)
    }

    private let way: Way

    /// Decompresses a stream of unknown length.
    ///
    /// - Parameters:
    ///   - isProbe: decompress one tar block at a time, so that damage further on does not hide the first entry.
    ///   - next: blocks until more data is available; returns nil at the end.
    package init(isProbe: Bool = false, pieces next: @escaping () throws -> ByteBuffer?) throws {
        let decompressor = try Decompressor(ArchiveInput(pieces: next))
        let bytes = isProbe ? ImageStoreLimits.archiveProbeBytes : ImageStoreLimits.archiveBlockBytes
        way = .asked(decompressor, .allocate(byteCount: bytes, alignment: 64))
    }

    /// Decompresses a layer file from its current position.
    convenience init(_ file: OpenFile) throws {
        try self.init { buffer throws in try file.read(into: buffer, path: "the archive") }
    }

    /// Decompresses a layer on a second thread.
    ///
    /// - Parameter source: see ``ArchiveInput``. It is read to its end before ``finish()`` returns.
    init(_ source: @escaping @Sendable (UnsafeMutableRawBufferPointer) throws -> Int) throws {
        do throws(Errno) {
            let pipe = try BlockPipe(
                blocks: ImageStoreLimits.archiveBlocksAhead, ofBytes: ImageStoreLimits.archiveBlockBytes)
            let digest = Digest()
            try SystemThread.start(name: "layer") { DecompressedBytes.decompress(source, into: pipe, digest) }
            way = .ahead(pipe, digest)
        } catch {
            throw Failure(.resourceExhausted, "cannot start a thread to decompress the archive: \(error)")
        }
    }

    deinit {
        switch way {
        case .asked(_, let block): block.deallocate()
        case .ahead(let pipe, _): pipe.close()
        }
    }

    private static func decompress(
        _ source: @escaping (UnsafeMutableRawBufferPointer) throws -> Int, into pipe: BlockPipe, _ digest: Digest
    ) {
        let input = ArchiveInput(source)
        var decompressor: Decompressor?
        var hash = SHA256()
        var count: Int64 = 0
        pipe.fill { block in
            let known = try decompressor ?? Decompressor(input)
            decompressor = known
            let size = try known.read(into: block)
            guard size > 0 else {
                while try input.next() != nil {}
                digest.value.withLock { $0 = (ContentDigest(hash.finalize()), known.compression) }
                return 0
            }
            count += Int64(size)
            guard count <= ImageStoreLimits.maximumLayerBytes else {
                throw Failure(
                    .resourceExhausted, "the archive unpacks to more than \(ImageStoreLimits.maximumLayerBytes) bytes")
            }
            hash.update(bufferPointer: UnsafeRawBufferPointer(rebasing: block[..<size]))
            return size
        }
    }

    /// The next block, valid until the next call; nil at the end.
    func next() throws -> UnsafeRawBufferPointer? {
        switch way {
        case .ahead(let pipe, _): return try pipe.next()
        case .asked(let decompressor, let block):
            let size = try decompressor.read(into: block)
            return size == 0 ? nil : UnsafeRawBufferPointer(rebasing: block[..<size])
        }
    }

    /// Reads the rest of the layer, and returns the digest of the whole.
    func finish() throws -> (diffID: ContentDigest, compression: Compression) {
        while try next() != nil {}
        guard case .ahead(_, let digest) = way, let known = digest.value.withLock({ $0 }) else {
            throw Failure(.internal, "the digest of a stream was not asked for")
        }
        return known
    }
}
