/// An entry of a tar archive: a ustar header, with POSIX pax records for values that do not fit.
package struct TarEntry: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case file
        case folder
        case link(to: String)
        /// Another name of an earlier entry.
        case hardLink(to: String)
        /// A device, a FIFO or a tar-specific entry, identified by its type flag.
        case other(UInt8)

        package static let pipe = Kind.other(UInt8(ascii: "6"))
    }

    package var path: String
    package var kind: Kind
    /// Permission bits.
    package var mode: UInt32
    package var user: UInt32
    package var group: UInt32
    /// Size of the file content that follows the header, without the padding to a whole block.
    package var sizeBytes: Int64
    /// Seconds since 1970.
    package var modified: Int64
    /// Extended attributes by name, such as `security.capability`.
    package var attributes: [String: [UInt8]] = [:]

    package init(
        path: String, kind: Kind, mode: UInt32 = 0o644, user: UInt32 = 0, group: UInt32 = 0, sizeBytes: Int64 = 0,
        modified: Int64 = 0
    ) {
        self.path = path
        self.kind = kind
        self.mode = mode
        self.user = user
        self.group = group
        self.sizeBytes = sizeBytes
        self.modified = modified
    }

    package static let blockBytes = 512
    /// Key prefix of pax records for extended attributes, as written by Docker and GNU tar.
    static let attributePrefix = "SCHILY.xattr."
    package static let end = [UInt8](repeating: 0, count: 2 * blockBytes)

    /// The number of bytes that pad content of this size to a whole block.
    package static func padding(_ bytes: Int64) -> Int { Int((512 - bytes % 512) % 512) }
}

extension TarEntry {
    /// The header blocks that precede the content.
    package var header: [UInt8] {
        var records: [(String, String)] = []
        if path.utf8.count > 100 { records.append(("path", path)) }
        if target.utf8.count > 100 { records.append(("linkpath", target)) }
        if sizeBytes >= 1 << 33 { records.append(("size", "\(sizeBytes)")) }
        if user >= 1 << 21 { records.append(("uid", "\(user)")) }
        if group >= 1 << 21 { records.append(("gid", "\(group)")) }
        guard !records.isEmpty || !attributes.isEmpty else { return block(letter) }
        var text = records.flatMap { TarEntry.record($0.0, Array($0.1.utf8)) }
        // A record's key ends at its first equals sign.
        for (name, value) in attributes.sorted(by: { $0.key < $1.key }) where !name.contains("=") {
            text += TarEntry.record(TarEntry.attributePrefix + name, value)
        }
        var note = TarEntry(path: "pax", kind: .other(UInt8(ascii: "x")))
        note.sizeBytes = Int64(text.count)
        let padding = [UInt8](repeating: 0, count: TarEntry.padding(Int64(text.count)))
        return note.block(UInt8(ascii: "x")) + text + padding + block(letter)
    }

    private var target: String {
        switch kind {
        case .link(let target), .hardLink(let target): target
        case .file, .folder, .other: ""
        }
    }

    private var letter: UInt8 {
        switch kind {
        case .file: UInt8(ascii: "0")
        case .hardLink: UInt8(ascii: "1")
        case .link: UInt8(ascii: "2")
        case .folder: UInt8(ascii: "5")
        case .other(let letter): letter
        }
    }

    /// `LENGTH KEY=VALUE\n`, where the length counts its own digits.
    private static func record(_ key: String, _ value: [UInt8]) -> [UInt8] {
        let rest = Array(" \(key)=".utf8) + value + [UInt8(ascii: "\n")]
        var length = rest.count
        while "\(length)".utf8.count + rest.count != length { length = "\(length)".utf8.count + rest.count }
        return Array("\(length)".utf8) + rest
    }

    private func block(_ letter: UInt8) -> [UInt8] {
        var block = [UInt8](repeating: 0, count: TarEntry.blockBytes)
        func put(_ bytes: some Collection<UInt8>, _ offset: Int, _ room: Int) {
            for (index, byte) in bytes.prefix(room).enumerated() { block[offset + index] = byte }
        }
        func octal(_ value: UInt64, _ offset: Int, _ digits: Int) {
            let text = String(value & (1 << UInt64(3 * digits) - 1), radix: 8)
            put((String(repeating: "0", count: digits - text.count) + text).utf8, offset, digits)
        }
        put(path.utf8, 0, 100)
        octal(UInt64(mode), 100, 7)
        octal(UInt64(user), 108, 7)
        octal(UInt64(group), 116, 7)
        octal(UInt64(sizeBytes), 124, 11)
        octal(UInt64(max(0, modified)), 136, 11)
        put("        ".utf8, 148, 8)
        block[156] = letter
        put(target.utf8, 157, 100)
        put("ustar\u{0}00".utf8, 257, 8)
        octal(UInt64(block.reduce(0) { $0 + Int($1) }), 148, 6)
        block[154] = 0
        return block
    }
}
