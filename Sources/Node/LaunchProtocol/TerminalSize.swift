public import Primitives

/// A terminal's size in characters.
public struct TerminalSize: Hashable, Sendable, LaunchCodable {
    public var columns: UInt16
    public var rows: UInt16

    public init(columns: UInt16, rows: UInt16) {
        self.columns = columns
        self.rows = rows
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(columns)
        writer.write(rows)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        columns = try reader.readUInt16()
        rows = try reader.readUInt16()
    }
}
