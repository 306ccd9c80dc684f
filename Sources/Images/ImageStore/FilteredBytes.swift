import CArchive
import Primitives

/// Decompresses with libarchive's filters, without parsing an archive format. Unrecognized data is passed through. Not
/// thread-safe.
final class FilteredBytes {
    private let input: ArchiveInput
    private let archive: OpaquePointer
    /// The input's error, which is more informative than libarchive's version of it.
    private var error: (any Error)?
    /// Valid until the next read from libarchive.
    private var piece = UnsafeRawBufferPointer(start: nil, count: 0)
    private var isAtEnd = false
    private(set) var compression = Compression.none

    init(_ input: ArchiveInput) throws {
        guard let archive = archive_read_new() else { throw Failure(.resourceExhausted, "no memory for libarchive") }
        self.input = input
        self.archive = archive
        // Use only built-in filters: the others (ARCHIVE_WARN) would run programs found in PATH.
        let filters = [
            archive_read_support_filter_zstd, archive_read_support_filter_xz, archive_read_support_filter_bzip2,
        ]
        guard filters.allSatisfy({ $0(archive) == ARCHIVE_OK }) else { throw problem }
        archive_read_support_format_raw(archive)
        archive_read_support_format_empty(archive)
        let opened = archive_read_open(
            archive, Unmanaged.passUnretained(self).toOpaque(), nil,
            { _, context, block in
                guard let context, let block else { return -1 }
                return Unmanaged<FilteredBytes>.fromOpaque(context).takeUnretainedValue().supply(block)
            }, nil)
        guard opened == ARCHIVE_OK else { throw problem }
        var entry: OpaquePointer?
        let status = archive_read_next_header(archive, &entry)
        guard status == ARCHIVE_OK || status == ARCHIVE_EOF else { throw problem }
        isAtEnd = status == ARCHIVE_EOF
        compression =
            switch archive_filter_code(archive, 0) {
            case ARCHIVE_FILTER_BZIP2: .bzip2
            case ARCHIVE_FILTER_XZ: .xz
            case ARCHIVE_FILTER_ZSTD: .zstd
            default: .none
            }
    }

    deinit { archive_read_free(archive) }

    private var problem: any Error { error ?? ArchiveProblem(archive) }

    private func supply(_ block: UnsafeMutablePointer<UnsafeRawPointer?>) -> la_ssize_t {
        do {
            guard let bytes = try input.next() else { return 0 }
            block.pointee = bytes.baseAddress
            return bytes.count
        } catch {
            self.error = error
            return -1
        }
    }

    /// Fills the buffer as far as possible and returns the byte count; 0 at the end.
    func read(into buffer: UnsafeMutableRawBufferPointer) throws -> Int {
        var written = 0
        while written < buffer.count, try !piece.isEmpty || fetch() {
            let count = min(piece.count, buffer.count - written)
            UnsafeMutableRawBufferPointer(rebasing: buffer[written...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: piece[..<count]))
            piece = UnsafeRawBufferPointer(rebasing: piece[count...])
            written += count
        }
        return written
    }

    private func fetch() throws -> Bool {
        while !isAtEnd {
            var block: UnsafeRawPointer?
            var size = 0
            var offset: la_int64_t = 0
            let status = archive_read_data_block(archive, &block, &size, &offset)
            guard status == ARCHIVE_OK || status == ARCHIVE_EOF else { throw problem }
            isAtEnd = status == ARCHIVE_EOF
            if status == ARCHIVE_OK, size > 0 {
                piece = UnsafeRawBufferPointer(start: block, count: size)
                return true
            }
        }
        return false
    }
}
