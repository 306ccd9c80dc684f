import CArchive
import Glibc

/// Encodes tar entries in POSIX format, with a pax extended header for values that do not fit ustar.
///
/// Names are written as raw bytes.
package enum TarFormat {
    package static let blockBytes = 512
    /// The end-of-archive marker.
    package static let end = [UInt8](repeating: 0, count: 2 * blockBytes)

    /// The header blocks that precede an entry's content.
    package static func header(of entry: LayerEntry) -> [UInt8] {
        var header = Header()
        var records: [UInt8] = []
        var linkTarget: [UInt8] = []
        switch entry.kind {
        case .symbolicLink(let target), .hardLink(let target): linkTarget = target
        default: break
        }
        if let (prefix, name) = split(entry.path) {
            header.put(name, at: 0, 100)
            header.put(prefix, at: 345, 155)
        } else {
            records += record("path", entry.path)
            header.put(entry.path.suffix(100), at: 0, 100)
        }
        if linkTarget.count <= 100, linkTarget.allSatisfy({ $0 < 128 }) {
            header.put(linkTarget, at: 157, 100)
        } else {
            records += record("linkpath", linkTarget)
        }
        header.put(UInt64(entry.mode), at: 100, digits: 7)
        for (value, key, offset) in [(entry.owner, "uid", 108), (entry.group, "gid", 116)]
        where !header.put(UInt64(value), at: offset, digits: 7) { records += record(key, decimal(value)) }
        let size = size(of: entry)
        if !header.put(UInt64(size), at: 124, digits: 11) { records += record("size", decimal(size)) }
        if entry.modified.tv_sec < 0 || !header.put(UInt64(entry.modified.tv_sec), at: 136, digits: 11) {
            records += record("mtime", decimal(entry.modified.tv_sec))
        }
        header.setKind(entry.kind)
        // A key ends at its first equals sign (pax(1)), so attribute names that contain one cannot be written.
        for (name, value) in entry.xattrs where !name.contains(CChar(UInt8(ascii: "="))) {
            records += record("SCHILY.xattr." + text(name), value)
        }
        return extendedHeader(records) + header.finished()
    }

    /// The number of zero bytes between content of this size and the next header.
    package static func padding(after size: Int64) -> Int {
        (blockBytes - Int(size % Int64(blockBytes))) % blockBytes
    }

    /// Only files have content; a hard link's is its target's.
    private static func size(of entry: LayerEntry) -> Int64 {
        if case .file = entry.kind { entry.size } else { 0 }
    }

    /// Splits a path at a slash into the header's prefix (155 bytes) and name (100 bytes); nil if it does not fit.
    private static func split(_ path: [UInt8]) -> (prefix: ArraySlice<UInt8>, name: ArraySlice<UInt8>)? {
        // ustar does not define an encoding for non-ASCII bytes.
        guard path.allSatisfy({ $0 < 128 }) else { return nil }
        if path.count <= 100 { return ([], path[...]) }
        guard path.count <= 256 else { return nil }
        let slash = path.indices.first { path[$0] == UInt8(ascii: "/") && path.count - $0 - 1 <= 100 }
        guard let slash, slash > 0, slash <= 155, slash < path.count - 1 else { return nil }
        return (path[..<slash], path[(slash + 1)...])
    }

    /// `LENGTH KEY=VALUE` and a newline; the length counts itself.
    private static func record(_ key: String, _ value: [UInt8]) -> [UInt8] {
        let rest = Array(" \(key)=".utf8) + value + [UInt8(ascii: "\n")]
        var length = rest.count + 1
        while String(length).utf8.count + rest.count != length { length += 1 }
        return Array(String(length).utf8) + rest
    }

    private static func decimal(_ number: some BinaryInteger) -> [UInt8] { Array(String(number).utf8) }

    /// A pax header entry that applies to the next entry; empty if there are no records.
    private static func extendedHeader(_ records: [UInt8]) -> [UInt8] {
        guard !records.isEmpty else { return [] }
        var header = Header()
        header.put(Array("PaxHeaders.0/next".utf8), at: 0, 100)
        for (value, offset, digits) in [
            (0o644, 100, 7), (0, 108, 7), (0, 116, 7), (records.count, 124, 11), (0, 136, 11),
        ] {
            header.put(UInt64(value), at: offset, digits: digits)
        }
        header.setKind(UInt8(ascii: "x"))
        return header.finished() + records + [UInt8](repeating: 0, count: padding(after: Int64(records.count)))
    }
}

/// One block of the form `ustar` (pax(1), "ustar Interchange Format").
private struct Header {
    private var bytes = [UInt8](repeating: 0, count: TarFormat.blockBytes)

    init() { put(Array("ustar\u{0}00".utf8), at: 257, 8) }

    mutating func put(_ text: some Collection<UInt8>, at offset: Int, _ room: Int) {
        bytes.replaceSubrange(offset..<(offset + min(text.count, room)), with: text.prefix(room))
    }

    /// Writes a zero-padded octal number. If it does not fit, writes zeros and returns false.
    @discardableResult
    mutating func put(_ number: UInt64, at offset: Int, digits: Int) -> Bool {
        let text = String(number, radix: 8)
        let fits = text.utf8.count <= digits
        put(Array((String(repeating: "0", count: digits) + (fits ? text : "")).utf8.suffix(digits)), at: offset, digits)
        return fits
    }

    mutating func setKind(_ kind: LayerEntry.Kind) {
        switch kind {
        case .file, .unknown: setKind(UInt8(ascii: "0"))
        case .hardLink: setKind(UInt8(ascii: "1"))
        case .symbolicLink: setKind(UInt8(ascii: "2"))
        case .device(let type, let major, let minor):
            setKind(UInt8(ascii: type == S_IFBLK ? "4" : "3"))
            put(UInt64(major), at: 329, digits: 7)
            put(UInt64(minor), at: 337, digits: 7)
        case .directory: setKind(UInt8(ascii: "5"))
        case .fifo: setKind(UInt8(ascii: "6"))
        }
    }

    mutating func setKind(_ type: UInt8) { bytes[156] = type }

    /// Returns the block with its checksum, for which the checksum field counts as spaces.
    func finished() -> [UInt8] {
        var result = self
        result.put(Array("        ".utf8), at: 148, 8)
        let sum = result.bytes.reduce(0) { $0 + UInt64($1) }
        result.put(sum, at: 148, digits: 6)
        result.bytes[154] = 0
        return result.bytes
    }
}
