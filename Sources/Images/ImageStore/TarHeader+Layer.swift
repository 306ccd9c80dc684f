package import Archives
import CArchive
import Glibc

extension TarHeader {
    /// The header blocks that precede an entry's content.
    package static func blocks(of entry: LayerEntry) -> [UInt8] {
        var header = TarHeader(.layer, path: entry.path)
        (header.mode, header.user, header.group) = (entry.mode, entry.owner, entry.group)
        header.modified = Int64(entry.modified.tv_sec)
        header.attributes = entry.xattrs.map { (key: text($0.name), value: $0.value) }
        switch entry.kind {
        case .file: header.sizeBytes = entry.size
        case .unknown: break
        case .hardLink(let target): (header.letter, header.target) = (UInt8(ascii: "1"), target)
        case .symbolicLink(let target): (header.letter, header.target) = (UInt8(ascii: "2"), target)
        case .device(let type, let major, let minor):
            header.letter = UInt8(ascii: type == S_IFBLK ? "4" : "3")
            header.device = (major, minor)
        case .directory: header.letter = UInt8(ascii: "5")
        case .fifo: header.letter = UInt8(ascii: "6")
        }
        return header.bytes
    }
}
