import Archives
package import CArchive
import Glibc
import Primitives

/// An error in an archive.
package struct ArchiveProblem: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) {
        self.description = description
    }

    /// Takes libarchive's current error message.
    init(_ archive: OpaquePointer) {
        description = archive_error_string(archive).map { String(cString: $0) } ?? "the archive cannot be read"
    }
}

/// One entry of a tar archive. Names are the archive's raw bytes, and are untrusted.
package struct LayerEntry {
    package enum Kind {
        case file, directory, fifo
        case symbolicLink(target: [UInt8])
        case hardLink(target: [UInt8])
        case device(mode_t, major: UInt32, minor: UInt32)
        case unknown
    }

    package var path: [UInt8]
    package var kind: Kind
    /// Permissions.
    package var mode: mode_t
    package var owner: uid_t
    package var group: gid_t
    package var size: Int64
    package var modified: image_time
    /// Name (null-terminated) and value.
    package var xattrs: [(name: [CChar], value: [UInt8])]

    package init(
        path: [UInt8], kind: Kind, mode: mode_t, owner: uid_t = 0, group: gid_t = 0, size: Int64 = 0,
        modified: image_time, xattrs: [(name: [CChar], value: [UInt8])] = []
    ) {
        self.path = path
        self.kind = kind
        self.mode = mode
        self.owner = owner
        self.group = group
        self.size = size
        self.modified = modified
        self.xattrs = xattrs
    }
}

/// Reads the entries of a tar stream, compressed or not.
///
/// Must stay on one thread. libarchive converts names using the thread's locale, so the reader sets it to UTF-8 for its
/// lifetime.
package final class LayerReader {
    private let source: DecompressedBytes
    private let archive: OpaquePointer
    private let locale: locale_t?
    private let previousLocale: locale_t?
    private var sourceError: (any Error)?
    private var hasBegun = false
    /// The result of ``prefaced(_:)``, which libarchive reads in place.
    private var beginning: UnsafeMutableRawBufferPointer?

    package init(_ source: DecompressedBytes) throws {
        self.source = source
        guard let archive = archive_read_new() else { throw Failure(.resourceExhausted, "no memory for libarchive") }
        self.archive = archive
        locale = image_utf8_locale()
        previousLocale = locale.flatMap { uselocale($0) }
        archive_read_support_format_tar(archive)
        archive_read_support_format_empty(archive)
        let status = archive_read_open(
            archive, Unmanaged.passUnretained(self).toOpaque(), nil,
            { archive, context, block in
                guard let context, let block else { return -1 }
                return Unmanaged<LayerReader>.fromOpaque(context).takeUnretainedValue().supply(block)
            }, nil)
        guard status == ARCHIVE_OK else { throw sourceError ?? ArchiveProblem(archive) }
        if beginning != nil { _ = try next() }
    }

    deinit {
        archive_read_free(archive)
        beginning?.deallocate()
        if let locale {
            uselocale(previousLocale)
            freelocale(locale)
        }
    }

    private func supply(_ block: UnsafeMutablePointer<UnsafeRawPointer?>) -> la_ssize_t {
        do {
            guard var bytes = try source.next() else { return 0 }
            if !hasBegun { bytes = prefaced(bytes) }
            hasBegun = true
            block.pointee = bytes.baseAddress
            return bytes.count
        } catch {
            sourceError = error
            return -1
        }
    }

    /// Puts a link before a POSIX archive, which `init` skips. Until libarchive 3.6 has read an ordinary link, it drops
    /// targets that are only in a pax record. Our layers have long targets only there, and their digests depend on that.
    private func prefaced(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard bytes.dropFirst(257).starts(with: "ustar\u{0}".utf8) else { return bytes }
        let link = TarEntry(path: "link", kind: .link(to: "target")).header
        let joined = UnsafeMutableRawBufferPointer.allocate(byteCount: link.count + bytes.count, alignment: 64)
        joined.copyBytes(from: link)
        UnsafeMutableRawBufferPointer(rebasing: joined[link.count...]).copyMemory(from: bytes)
        beginning = joined
        return UnsafeRawBufferPointer(joined)
    }

    /// The next entry; nil after the last.
    package func next() throws -> LayerEntry? {
        var entry: OpaquePointer?
        let status = archive_read_next_header(archive, &entry)
        if status == ARCHIVE_EOF { return nil }
        // A warning means a name in a foreign character set or an unknown attribute; the entry is still intact.
        guard status == ARCHIVE_OK || status == ARCHIVE_WARN, let entry else {
            throw sourceError ?? ArchiveProblem(archive)
        }
        guard let path = archive_entry_pathname(entry) else {
            throw Failure(.invalidArgument, "a member of the archive has no name")
        }
        guard let owner = uid_t(exactly: archive_entry_uid(entry)), let group = gid_t(exactly: archive_entry_gid(entry))
        else {
            throw Failure(.invalidArgument, "\(String(cString: path)): user or group id above 32 bits")
        }
        return LayerEntry(
            path: bytes(path), kind: try kind(of: entry), mode: mode_t(archive_entry_mode(entry)) & 0o7777,
            owner: owner,
            group: group, size: archive_entry_size(entry),
            modified: image_time(tv_sec: archive_entry_mtime(entry), tv_nsec: archive_entry_mtime_nsec(entry)),
            xattrs: try xattrs(of: entry))
    }

    /// Calls `body` with each chunk of the entry's content and its offset. Holes of sparse files are skipped.
    package func content(_ body: (UnsafeRawBufferPointer, Int64) throws -> Void) throws {
        while true {
            var block: UnsafeRawPointer?
            var size = 0
            var offset: la_int64_t = 0
            let status = archive_read_data_block(archive, &block, &size, &offset)
            if status == ARCHIVE_EOF { return }
            guard status == ARCHIVE_OK else { throw sourceError ?? ArchiveProblem(archive) }
            if size > 0 { try body(UnsafeRawBufferPointer(start: block, count: size), offset) }
        }
    }

    private func kind(of entry: OpaquePointer) throws -> LayerEntry.Kind {
        if let target = archive_entry_hardlink(entry) { return .hardLink(target: bytes(target)) }
        switch mode_t(archive_entry_filetype(entry)) {
        case S_IFREG: return .file
        case S_IFDIR: return .directory
        case S_IFIFO: return .fifo
        case S_IFLNK: return .symbolicLink(target: archive_entry_symlink(entry).map(bytes) ?? [])
        case S_IFCHR, S_IFBLK:
            guard let major = UInt32(exactly: archive_entry_rdevmajor(entry)),
                let minor = UInt32(exactly: archive_entry_rdevminor(entry))
            else { throw Failure(.invalidArgument, "a device number in the archive is above 32 bits") }
            return .device(mode_t(archive_entry_filetype(entry)), major: major, minor: minor)
        default: return .unknown
        }
    }

    private func xattrs(of entry: OpaquePointer) throws -> [(name: [CChar], value: [UInt8])] {
        guard archive_entry_xattr_reset(entry) > 0 else { return [] }
        var result: [(name: [CChar], value: [UInt8])] = []
        var name: UnsafePointer<CChar>?
        var value: UnsafeRawPointer?
        var size = 0
        while archive_entry_xattr_next(entry, &name, &value, &size) == ARCHIVE_OK {
            guard let name else { continue }
            guard size <= ImageStoreLimits.maximumXattrBytes else {
                throw Failure(
                    .resourceExhausted,
                    "an extended attribute is longer than \(ImageStoreLimits.maximumXattrBytes) bytes")
            }
            result.append((nullTerminated(bytes(name)), [UInt8](UnsafeRawBufferPointer(start: value, count: size))))
        }
        return result
    }

    private func bytes(_ text: UnsafePointer<CChar>) -> [UInt8] {
        [UInt8](UnsafeRawBufferPointer(start: text, count: strlen(text)))
    }
}
