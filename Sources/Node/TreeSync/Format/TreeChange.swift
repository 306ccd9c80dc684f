import Primitives

/// A record of a pass. Records are in tree order, and a name refers to the directory that was entered last.
///
/// A pass can be replayed over its own partial result: it changes each name at most once, patches each inode through
/// one name only, and links only to names that it has finished.
enum TreeChange: BatchRecord {
    /// `isNew`: the root is emptied first.
    case enterRoot(Int, isNew: Bool)
    /// `isNew`: an empty directory replaces whatever has the name.
    case enter(EntryName, isNew: Bool)
    case leave(EntryMetadata)
    case remove(EntryName)
    /// `isNew`: an empty file replaces whatever has the name. Otherwise the file is patched in place.
    case openFile(EntryName, isNew: Bool)
    case data(offset: Int64, ArraySlice<UInt8>)
    case hole(offset: Int64, count: Int64)
    case closeFile(EntryMetadata)
    /// A symlink, FIFO or device, which replaces whatever has the name.
    case special(EntryName, EntryMetadata)
    /// A hard link to a path below the current root, which replaces whatever has the name.
    case link(EntryName, to: [EntryName])

    static let stream = BatchStream.pass

    init(tag: UInt8, from reader: inout ByteReader) throws(DecodeError) {
        switch tag {
        case 1: self = .enterRoot(Int(try reader.readUInt32()), isNew: try reader.readUInt8() != 0)
        case 2: self = .enter(try EntryName(from: &reader), isNew: try reader.readUInt8() != 0)
        case 3: self = .leave(try EntryMetadata(from: &reader))
        case 4: self = .remove(try EntryName(from: &reader))
        case 5: self = .openFile(try EntryName(from: &reader), isNew: try reader.readUInt8() != 0)
        case 6:
            let offset = try reader.readNumber()
            self = .data(offset: offset, try reader.readPrefixedBytes(maximum: Int(TreeSyncLimits.chunkBytes)))
        case 7:
            let offset = try reader.readNumber()
            self = .hole(offset: offset, count: try reader.readNumber(maximum: .max - offset))
        case 8: self = .closeFile(try EntryMetadata(from: &reader))
        case 9: self = .special(try EntryName(from: &reader), try EntryMetadata(from: &reader))
        case 10:
            let name = try EntryName(from: &reader)
            var path: [EntryName] = []
            for _ in 0..<(try reader.readNumber(maximum: Int64(TreeSyncLimits.depthMax + 1))) {
                path.append(try EntryName(from: &reader))
            }
            self = .link(name, to: path)
        default: throw DecodeError("an unknown record \(tag)", offset: reader.offset)
        }
    }

    func write(to writer: inout ByteWriter) {
        switch self {
        case .enterRoot(let position, let isNew):
            writer.write(tag: 1)
            writer.write(UInt32(position))
            writer.write(UInt8(isNew ? 1 : 0))
        case .enter(let name, let isNew):
            writer.write(tag: 2, name)
            writer.write(UInt8(isNew ? 1 : 0))
        case .leave(let metadata):
            writer.write(tag: 3)
            metadata.write(to: &writer)
        case .remove(let name): writer.write(tag: 4, name)
        case .openFile(let name, let isNew):
            writer.write(tag: 5, name)
            writer.write(UInt8(isNew ? 1 : 0))
        case .data(let offset, let bytes):
            writer.write(tag: 6)
            writer.write(number: offset)
            writer.writePrefixed(bytes: bytes)
        case .hole(let offset, let count):
            writer.write(tag: 7)
            writer.write(number: offset)
            writer.write(number: count)
        case .closeFile(let metadata):
            writer.write(tag: 8)
            metadata.write(to: &writer)
        case .special(let name, let metadata):
            writer.write(tag: 9, name)
            metadata.write(to: &writer)
        case .link(let name, let path):
            writer.write(tag: 10, name)
            writer.write(number: Int64(path.count))
            for step in path { step.write(to: &writer) }
        }
    }
}
