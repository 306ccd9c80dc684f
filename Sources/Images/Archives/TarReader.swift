package import NIOCore
import Primitives

/// A streaming parser for tar archives.
package struct TarReader: Sendable {
    package enum Part: Hashable {
        case entry(TarEntry)
        /// A chunk of the latest entry's content.
        case content(ByteBuffer)
    }

    private var block: [UInt8] = []
    private var contentBytes = 0
    private var paddingBytes = 0
    /// The metadata entry being read, which applies to the next entry: pax records or a GNU long name.
    private var note: (letter: UInt8, text: [UInt8])?
    private var records: [String: String] = [:]
    /// Extended attributes, kept apart from `records` because their values are binary.
    private var attributes: [String: [UInt8]] = [:]
    package private(set) var isComplete = false
    /// Maximum size of a long name or of the pax records before an entry.
    private static let noteBytes: Int64 = 1 << 20

    private let keepsBytes: Bool

    /// - Parameter keepsBytes: decodes names as Latin-1, so that the caller can recover bytes that are not UTF-8.
    package init(keepsBytes: Bool = false) { self.keepsBytes = keepsBytes }

    /// - Throws: ``Failure`` if the data is not a valid tar archive.
    package mutating func add(_ buffer: ByteBuffer) throws -> [Part] {
        var buffer = buffer
        var parts: [Part] = []
        while buffer.readableBytes > 0, !isComplete {
            if contentBytes > 0 {
                guard let piece = buffer.readSlice(length: min(contentBytes, buffer.readableBytes)) else { break }
                contentBytes -= piece.readableBytes
                if note == nil { parts.append(.content(piece)) } else { note?.text += piece.readableBytesView }
                if contentBytes == 0 { try takeNote() }
            } else if paddingBytes > 0 {
                let count = min(paddingBytes, buffer.readableBytes)
                buffer.moveReaderIndex(forwardBy: count)
                paddingBytes -= count
            } else {
                let missing = TarEntry.blockBytes - block.count
                block += buffer.readBytes(length: min(missing, buffer.readableBytes)) ?? []
                guard block.count == TarEntry.blockBytes else { break }
                if let entry = try readHeader() { parts.append(.entry(entry)) }
                block = []
            }
        }
        return parts
    }

    private mutating func readHeader() throws -> TarEntry? {
        guard block.contains(where: { $0 != 0 }) else {
            isComplete = true
            return nil
        }
        let sum = block.enumerated().reduce(0) { $0 + ((148..<156).contains($1.offset) ? 32 : Int($1.element)) }
        guard number(148, 8) == Int64(sum) else {
            throw Failure(.invalidArgument, "the archive is damaged: a checksum is wrong")
        }
        let size = records["size"].flatMap { Int64($0) } ?? number(124, 12)
        guard size >= 0 else { throw Failure(.invalidArgument, "the archive is damaged: a size is negative") }
        let letter = block[156]
        if "xgLK".utf8.contains(letter) {
            guard size <= TarReader.noteBytes else {
                throw Failure(.invalidArgument, "the archive has a name that is too long")
            }
            note = (letter, [])
        }
        contentBytes = Int(size)
        paddingBytes = TarEntry.padding(size)
        guard note == nil else {
            if size == 0 { note = nil }
            return nil
        }
        defer { (records, attributes) = ([:], [:]) }
        let prefix = text(257, 5) == "ustar" && block[262] == 0 ? text(345, 155) : ""
        let target = records["linkpath"] ?? text(157, 100)
        var entry = TarEntry(
            path: records["path"] ?? (prefix.isEmpty ? "" : prefix + "/") + text(0, 100), kind: kind(letter, target))
        entry.mode = UInt32(truncatingIfNeeded: number(100, 8)) & 0o7777
        entry.user = UInt32(truncatingIfNeeded: records["uid"].flatMap { Int64($0) } ?? number(108, 8))
        entry.group = UInt32(truncatingIfNeeded: records["gid"].flatMap { Int64($0) } ?? number(116, 8))
        let seconds = records["mtime"].flatMap { Double($0) }.flatMap { Int64(exactly: $0.rounded(.towardZero)) }
        entry.modified = seconds ?? number(136, 12)
        entry.sizeBytes = size
        entry.attributes = attributes
        return entry
    }

    private func kind(_ letter: UInt8, _ target: String) -> TarEntry.Kind {
        switch letter {
        case 0, UInt8(ascii: "0"), UInt8(ascii: "7"): .file
        case UInt8(ascii: "1"): .hardLink(to: target)
        case UInt8(ascii: "2"): .link(to: target)
        case UInt8(ascii: "5"): .folder
        default: .other(letter)
        }
    }

    private mutating func takeNote() throws {
        guard let (letter, bytes) = note else { return }
        note = nil
        switch letter {
        case UInt8(ascii: "L"): records["path"] = decoded(bytes.prefix { $0 != 0 })
        case UInt8(ascii: "K"): records["linkpath"] = decoded(bytes.prefix { $0 != 0 })
        // Ignore global pax records: they do not describe any single entry.
        case UInt8(ascii: "g"): break
        default:
            var rest = bytes[...]
            while let blank = rest.firstIndex(of: UInt8(ascii: " ")),
                let length = Int(String(decoding: rest[..<blank], as: UTF8.self)),
                // The length includes its own digits, the space and the newline.
                length > blank - rest.startIndex + 1, length <= rest.count
            {
                let record = rest[(blank + 1)..<(rest.startIndex + length - 1)]
                rest = rest[(rest.startIndex + length)...]
                guard let equals = record.firstIndex(of: UInt8(ascii: "=")) else { break }
                let (key, value) = (String(decoding: record[..<equals], as: UTF8.self), record[(equals + 1)...])
                if key.hasPrefix(TarEntry.attributePrefix) {
                    attributes[String(key.dropFirst(TarEntry.attributePrefix.count))] = Array(value)
                } else {
                    records[key] = decoded(value)
                }
            }
        }
    }

    private func text(_ offset: Int, _ count: Int) -> String {
        decoded(block[offset..<offset + count].prefix { $0 != 0 })
    }

    private func decoded(_ bytes: ArraySlice<UInt8>) -> String {
        guard keepsBytes else { return String(decoding: bytes, as: UTF8.self) }
        return String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
    }

    /// Parses octal digits, or a binary number if the high bit of the first byte is set.
    private func number(_ offset: Int, _ count: Int) -> Int64 {
        let field = block[offset..<offset + count]
        guard block[offset] & 0x80 == 0 else {
            return field.dropFirst().reduce(Int64(block[offset] & 0x3f)) { $0 &<< 8 | Int64($1) }
        }
        let digits = field.drop { $0 == UInt8(ascii: " ") }.prefix {
            (UInt8(ascii: "0")...UInt8(ascii: "7")).contains($0)
        }
        return Int64(String(decoding: digits, as: UTF8.self), radix: 8) ?? 0
    }
}
