import CArchive
import Glibc
import Primitives

/// Compresses files with libarchive's gzip filter, without an archive format.
enum GzipWriter {
    /// Blocks. The output is deterministic.
    static func compress(_ file: OpenFile, into writer: BlobWriter) throws {
        guard let archive = archive_write_new() else { throw Failure(.resourceExhausted, "no memory for libarchive") }
        let output = Output(writer)
        defer { archive_write_free(archive) }
        try withExtendedLifetime(output) {
            func check(_ status: Int32) throws {
                if status != ARCHIVE_OK { throw output.error ?? ArchiveProblem(archive) }
            }
            try check(archive_write_add_filter_gzip(archive))
            // Higher levels save too little for the time they take, and Docker's own pushes make the same tradeoff.
            try check(
                archive_write_set_filter_option(archive, "gzip", "compression-level", "\(ImageStoreLimits.gzipLevel)"))
            try check(archive_write_set_filter_option(archive, "gzip", "timestamp", nil))
            try check(archive_write_set_format_raw(archive))
            try check(archive_write_set_bytes_in_last_block(archive, 1))
            try check(
                archive_write_open(
                    archive, Unmanaged.passUnretained(output).toOpaque(), nil,
                    { _, context, bytes, count in
                        guard let context else { return -1 }
                        return Unmanaged<Output>.fromOpaque(context).takeUnretainedValue().write(bytes, count)
                    }, nil))
            let entry = archive_entry_new()
            defer { archive_entry_free(entry) }
            archive_entry_set_filetype(entry, S_IFREG)
            try check(archive_write_header(archive, entry))
            while case let piece = try file.readChunk(ImageStoreLimits.fileChunkBytes, path: "a layer"), !piece.isEmpty
            {
                guard archive_write_data(archive, piece, piece.count) == piece.count else {
                    throw output.error ?? ArchiveProblem(archive)
                }
            }
            try check(archive_write_close(archive))
        }
    }

    private final class Output {
        private let writer: BlobWriter
        private(set) var error: (any Error)?

        init(_ writer: BlobWriter) { self.writer = writer }

        func write(_ bytes: UnsafeRawPointer?, _ count: Int) -> la_ssize_t {
            do {
                try writer.write(UnsafeRawBufferPointer(start: bytes, count: count))
                return count
            } catch {
                self.error = error
                return -1
            }
        }
    }
}
