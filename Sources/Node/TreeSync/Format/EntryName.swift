import Glibc
import Primitives

/// One component of a path, as bytes: never empty, `.` or `..`, and without `/` and NUL.
struct EntryName: Hashable, Comparable {
    /// With the terminating NUL.
    let terminated: [CChar]

    /// A name from readdir.
    init(listed terminated: [CChar]) { self.terminated = terminated }

    init(from reader: inout ByteReader) throws(DecodeError) {
        terminated = try reader.readTerminated(maximum: TreeSyncLimits.nameBytesMax)
        guard !terminated.contains(47), terminated != [46, 0], terminated != [46, 46, 0] else {
            throw DecodeError("a name that leads out of its directory", offset: reader.offset)
        }
    }

    func write(to writer: inout ByteWriter) { writer.write(terminated: terminated) }

    func hash(into hasher: inout Hasher) { terminated.withUnsafeBytes { hasher.combine(bytes: $0) } }

    static func < (a: EntryName, b: EntryName) -> Bool { strcmp(a.terminated, b.terminated) < 0 }
}

/// The place of an entry below a root. Entries of one directory share their parent.
final class EntryPath: CustomStringConvertible {
    private let root: String
    private let step: (parent: EntryPath, name: EntryName)?
    /// 0 for a root.
    let depth: Int

    init(root: String) {
        self.root = root
        step = nil
        depth = 0
    }

    init(_ name: EntryName, in parent: EntryPath) {
        root = parent.root
        step = (parent, name)
        depth = parent.depth + 1
    }

    var names: [EntryName] { sequence(first: self) { $0.step?.parent }.compactMap { $0.step?.name }.reversed() }

    var description: String { ([root] + names.map { printable($0.terminated) }).joined(separator: "/") }
}

/// A C string for messages, without control characters.
func printable(_ terminated: [CChar]) -> String {
    let text = String(decoding: terminated.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    return text.unicodeScalars.map { $0.properties.generalCategory == .control ? "?" : String($0) }.joined()
}

extension ByteReader {
    /// Reads a non-empty C string and adds its terminator.
    mutating func readTerminated(maximum: Int) throws(DecodeError) -> [CChar] {
        let bytes = try readPrefixedBytes(maximum: maximum)
        guard !bytes.isEmpty, !bytes.contains(0) else {
            throw DecodeError("a name that is empty or contains NUL", offset: offset)
        }
        return bytes.map { CChar(truncatingIfNeeded: $0) } + [0]
    }

    /// Reads a number from 0 to `maximum`.
    mutating func readNumber(maximum: Int64 = TreeSyncLimits.fileBytesMax) throws(DecodeError) -> Int64 {
        let number = try readUInt64()
        guard number <= maximum else { throw DecodeError("\(number) above the limit of \(maximum)", offset: offset) }
        return Int64(number)
    }
}

extension ByteWriter {
    mutating func write(terminated: [CChar]) {
        terminated.withUnsafeBytes { writePrefixed(bytes: UnsafeRawBufferPointer(rebasing: $0.dropLast())) }
    }

    mutating func write(number: Int64) { write(UInt64(bitPattern: number)) }
}
