/// Writes a ustar header, after a pax header for the values that do not fit. Names are raw bytes.
package struct TarHeader {
    /// How long names are written. The digests of existing images depend on each style, and another digest replaces
    /// tasks.
    package enum Style {
        /// For built and committed layers. A path is split if that makes it fit, and only ASCII fits.
        case layer
        /// For shipped files and all other archives. Any 100 bytes fit.
        case plain
    }

    private let style: Style
    private let path: [UInt8]
    /// The type flag of ustar.
    package var letter = UInt8(ascii: "0")
    package var target: [UInt8] = []
    package var mode: UInt32 = 0
    package var user: UInt32 = 0
    package var group: UInt32 = 0
    package var sizeBytes: Int64 = 0
    /// Seconds since 1970.
    package var modified: Int64 = 0
    package var device: (major: UInt32, minor: UInt32)?
    package var attributes: [(key: String, value: [UInt8])] = []

    package init(_ style: Style, path: [UInt8]) {
        self.style = style
        self.path = path
    }

    package var bytes: [UInt8] {
        var header = Block()
        var records: [UInt8] = []
        if let (prefix, name) = split(path) {
            header.put(name, at: 0, 100)
            header.put(prefix, at: 345, 155)
        } else {
            records += record("path", path)
            header.put(style == .layer ? path.suffix(100) : path.prefix(100), at: 0, 100)
        }
        let targetFits = target.count <= 100 && (style == .plain || target.allSatisfy { $0 < 128 })
        if targetFits || style == .plain { header.put(target, at: 157, 100) }
        if !targetFits { records += record("linkpath", target) }
        header.put(UInt64(mode), at: 100, digits: 7)
        for (value, key, offset) in [(user, "uid", 108), (group, "gid", 116)]
        where !header.put(UInt64(value), at: offset, digits: 7) { records += record(key, decimal(value)) }
        if !header.put(UInt64(sizeBytes), at: 124, digits: 11) { records += record("size", decimal(sizeBytes)) }
        if modified < 0 || !header.put(UInt64(modified), at: 136, digits: 11) {
            records += record("mtime", decimal(modified))
        }
        header.setKind(letter)
        if let device {
            header.put(UInt64(device.major), at: 329, digits: 7)
            header.put(UInt64(device.minor), at: 337, digits: 7)
        }
        // A key ends at its first equals sign (pax(1)), so attribute names that contain one cannot be written.
        for (name, value) in attributes where !name.utf8.contains(UInt8(ascii: "=")) {
            records += record(TarEntry.attributePrefix + name, value)
        }
        return extendedHeader(records) + header.finished()
    }

    /// Splits a path at a slash into the header's prefix (155 bytes) and name (100 bytes); nil if it does not fit.
    private func split(_ path: [UInt8]) -> (prefix: ArraySlice<UInt8>, name: ArraySlice<UInt8>)? {
        if style == .plain { return path.count <= 100 ? ([], path[...]) : nil }
        // ustar does not define an encoding for non-ASCII bytes.
        guard path.allSatisfy({ $0 < 128 }) else { return nil }
        if path.count <= 100 { return ([], path[...]) }
        guard path.count <= 256 else { return nil }
        let slash = path.indices.first { path[$0] == UInt8(ascii: "/") && path.count - $0 - 1 <= 100 }
        guard let slash, slash > 0, slash <= 155, slash < path.count - 1 else { return nil }
        return (path[..<slash], path[(slash + 1)...])
    }

    /// `LENGTH KEY=VALUE` and a newline; the length counts itself.
    private func record(_ key: String, _ value: [UInt8]) -> [UInt8] {
        let rest = Array(" \(key)=".utf8) + value + [UInt8(ascii: "\n")]
        var length = rest.count + 1
        while String(length).utf8.count + rest.count != length { length += 1 }
        return Array(String(length).utf8) + rest
    }

    private func decimal(_ number: some BinaryInteger) -> [UInt8] { Array(String(number).utf8) }

    /// A pax header entry that applies to the next entry; empty if there are no records.
    private func extendedHeader(_ records: [UInt8]) -> [UInt8] {
        guard !records.isEmpty else { return [] }
        var header = Block()
        header.put(Array((style == .layer ? "PaxHeaders.0/next" : "pax").utf8), at: 0, 100)
        for (value, offset, digits) in [
            (0o644, 100, 7), (0, 108, 7), (0, 116, 7), (records.count, 124, 11), (0, 136, 11),
        ] {
            header.put(UInt64(value), at: offset, digits: digits)
        }
        header.setKind(UInt8(ascii: "x"))
        return header.finished() + records + [UInt8](repeating: 0, count: TarEntry.padding(Int64(records.count)))
    }
}

/// One block of the form `ustar` (pax(1), "ustar Interchange Format").
private struct Block {
    private var bytes = [UInt8](repeating: 0, count: TarEntry.blockBytes)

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
