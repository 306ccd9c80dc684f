import Primitives

/// A record of an inventory, in tree order. Hashes of entries cover their ``EntryMetadata``.
enum InventoryRecord: BatchRecord {
    /// The next root.
    case enterRoot(KeyedHash)
    case enter(EntryName, KeyedHash)
    case leave
    /// Anything but a directory. Entries with `hasLinks` are numbered from 0, across all roots.
    case entry(EntryName, EntryKind, KeyedHash, hasLinks: Bool)
    /// Another name of a numbered entry.
    case link(EntryName, number: Int64)
    /// An allocated block of the preceding file, in ascending order.
    case block(IndexedBlock)

    static let stream = BatchStream.inventory

    init(tag: UInt8, from reader: inout ByteReader) throws(DecodeError) {
        switch tag {
        case 1: self = .enterRoot(try KeyedHash(from: &reader))
        case 2: self = .enter(try EntryName(from: &reader), try KeyedHash(from: &reader))
        case 3: self = .leave
        case 4:
            self = .entry(
                try EntryName(from: &reader), try EntryKind(from: &reader), try KeyedHash(from: &reader),
                hasLinks: try reader.readUInt8() != 0)
        case 5: self = .link(try EntryName(from: &reader), number: try reader.readNumber())
        case 6:
            let number = try reader.readNumber(maximum: TreeSyncLimits.fileBytesMax / TreeSyncLimits.blockBytes)
            self = .block(IndexedBlock(number: number, hash: try KeyedHash(from: &reader)))
        default: throw DecodeError("an unknown record \(tag)", offset: reader.offset)
        }
    }

    func write(to writer: inout ByteWriter) {
        switch self {
        case .enterRoot(let hash):
            writer.write(tag: 1)
            hash.write(to: &writer)
        case .enter(let name, let hash):
            writer.write(tag: 2, name)
            hash.write(to: &writer)
        case .leave: writer.write(tag: 3)
        case .entry(let name, let kind, let hash, let hasLinks):
            writer.write(tag: 4, name)
            writer.write(kind.rawValue)
            hash.write(to: &writer)
            writer.write(UInt8(hasLinks ? 1 : 0))
        case .link(let name, let number):
            writer.write(tag: 5, name)
            writer.write(number: number)
        case .block(let block):
            writer.write(tag: 6)
            writer.write(number: block.number)
            block.hash.write(to: &writer)
        }
    }
}
