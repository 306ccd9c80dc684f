/// CRC-32C (Castagnoli, RFC 3720 appendix B.4), computed sixteen bytes at a time.
public enum CRC32C {
    /// Sixteen tables of 256 entries in one flat array: nested arrays would cost a retain per byte.
    private static let tables: [UInt32] = {
        var tables = [UInt32](repeating: 0, count: 16 * 256)
        for value in 0..<256 {
            var crc = UInt32(value)
            for _ in 0..<8 { crc = crc & 1 == 1 ? crc >> 1 ^ 0x82f6_3b78 : crc >> 1 }
            tables[value] = crc
        }
        for index in 256..<16 * 256 {
            let previous = tables[index - 256]
            tables[index] = previous >> 8 ^ tables[Int(previous & 0xff)]
        }
        return tables
    }()

    public static func checksum(_ bytes: some Collection<UInt8>) -> UInt32 { checksum(bytes, after: 0) }

    /// Continues the checksum `previous` over `bytes`.
    public static func checksum(_ bytes: some Collection<UInt8>, after previous: UInt32) -> UInt32 {
        bytes.withContiguousStorageIfAvailable { checksum(UnsafeRawBufferPointer($0), after: previous) }
            ?? Array(bytes).withUnsafeBytes { checksum($0, after: previous) }
    }

    private static func checksum(_ buffer: UnsafeRawBufferPointer, after previous: UInt32) -> UInt32 {
        tables.withUnsafeBufferPointer { tables in
            func entry(_ table: Int, _ word: UInt64, _ byte: Int) -> UInt32 {
                tables[table << 8 | Int(word >> UInt64(8 * byte) & 0xff)]
            }
            // The contribution of eight bytes to the checksum, if `rest` bytes of the step follow them.
            @inline(__always) func share(of word: UInt64, before rest: Int) -> UInt32 {
                let low = entry(rest + 7, word, 0) ^ entry(rest + 6, word, 1) ^ entry(rest + 5, word, 2)
                let middle = entry(rest + 4, word, 3) ^ entry(rest + 3, word, 4) ^ entry(rest + 2, word, 5)
                return low ^ middle ^ entry(rest + 1, word, 6) ^ entry(rest, word, 7)
            }
            func word(at position: Int) -> UInt64 {
                UInt64(littleEndian: buffer.loadUnaligned(fromByteOffset: position, as: UInt64.self))
            }
            var crc = ~previous
            var position = 0
            while position + 16 <= buffer.count {
                crc =
                    share(of: word(at: position + 8), before: 0)
                    ^ share(of: word(at: position) ^ UInt64(crc), before: 8)
                position += 16
            }
            while position < buffer.count {
                crc = crc >> 8 ^ tables[Int((crc ^ UInt32(buffer[position])) & 0xff)]
                position += 1
            }
            return ~crc
        }
    }
}
