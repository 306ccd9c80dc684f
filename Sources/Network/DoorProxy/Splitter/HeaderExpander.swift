/// Replaces a client's references to its dynamic table (RFC 7541) by literals, so that any lane can carry the block.
///
/// Names and values stay encoded: only HAProxy reads and judges them. Without their exact sizes, the table keeps entries
/// longer than the client's does. That changes no index, because indexes count from the newest entry.
struct HeaderExpander {
    private struct Entry {
        /// A literal field without indexing.
        let field: [UInt8]
        let nameBytes: Int

        /// At most the size that the client counts. A byte takes up to 30 bits, and prefixes and padding up to 12 bytes.
        var leastSize: Int { 32 + max(0, field.count - 12) / 4 }
    }

    /// The instruction that sets the size of a dynamic table to 0.
    static let emptyTable: UInt8 = 0x20
    private static let staticEntries = 61
    private static let tableBytes = 4_096

    /// The newest entry is the last.
    private var entries: [Entry] = []
    private var leastSize = 0
    /// The bytes of the fields that may still be expanded. One byte of a block can stand for 16 KiB.
    var allowance = SplitterLimits.expandedBytes

    /// - Returns: nil if the result exceeds ``SplitterLimits/blockBytes``.
    mutating func expand(_ block: ArraySlice<UInt8>) throws(StreamFault) -> [UInt8]? {
        var (rest, result) = (block, [UInt8]())
        while let first = rest.first {
            let field: [UInt8]
            if first >= 0x80 {
                let index = try Self.integer(&rest, bits: 7)
                field = (1...Self.staticEntries).contains(index) ? [first] : try entry(index).field
            } else if first & 0xe0 == Self.emptyTable {
                guard try Self.integer(&rest, bits: 5) <= Self.tableBytes else { throw .compression }
                continue
            } else {
                let isAdded = first >= 0x40
                let name = try name(&rest, bits: isAdded ? 6 : 4)
                field = name + (try Self.string(&rest))
                if isAdded { add(Entry(field: field, nameBytes: name.count)) }
            }
            allowance -= field.count
            guard allowance >= 0 else { throw .excessive }
            if result.count <= SplitterLimits.blockBytes { result += field }
        }
        return result.count <= SplitterLimits.blockBytes ? result : nil
    }

    private func name(_ rest: inout ArraySlice<UInt8>, bits: Int) throws(StreamFault) -> [UInt8] {
        let index = try Self.integer(&rest, bits: bits)
        if index == 0 { return [0] + (try Self.string(&rest)) }
        if index <= Self.staticEntries { return index < 15 ? [UInt8(index)] : [15, UInt8(index - 15)] }
        let known = try entry(index)
        return Array(known.field.prefix(known.nameBytes))
    }

    private func entry(_ index: Int) throws(StreamFault) -> Entry {
        let position = entries.count - (index - Self.staticEntries)
        guard entries.indices.contains(position) else { throw .compression }
        return entries[position]
    }

    private mutating func add(_ entry: Entry) {
        entries.append(entry)
        leastSize += entry.leastSize
        while leastSize > Self.tableBytes { leastSize -= entries.removeFirst().leastSize }
    }

    /// Takes a string together with its length.
    private static func string(_ rest: inout ArraySlice<UInt8>) throws(StreamFault) -> ArraySlice<UInt8> {
        let whole = rest
        let size = try integer(&rest, bits: 7)
        guard size <= rest.count else { throw .compression }
        rest = rest.dropFirst(size)
        return whole.dropLast(rest.count)
    }

    private static func integer(_ rest: inout ArraySlice<UInt8>, bits: Int) throws(StreamFault) -> Int {
        guard let first = rest.popFirst() else { throw .compression }
        let mask = 1 << bits - 1
        var value = Int(first) & mask
        if value < mask { return value }
        for shift in stride(from: 0, through: 21, by: 7) {
            guard let byte = rest.popFirst() else { break }
            value += Int(byte & 0x7f) << shift
            if byte < 0x80 { return value }
        }
        throw .compression
    }
}
