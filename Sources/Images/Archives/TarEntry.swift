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
        var header = TarHeader(.plain, path: Array(path.utf8))
        (header.letter, header.target) = (letter, Array(target.utf8))
        (header.mode, header.user, header.group) = (mode & 0o7777777, user, group)
        (header.sizeBytes, header.modified) = (sizeBytes, max(0, modified))
        header.attributes = attributes.sorted { $0.key < $1.key }
        return header.bytes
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
}
