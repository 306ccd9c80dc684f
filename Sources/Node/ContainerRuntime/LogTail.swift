/// Selects the records of a log's last lines, given the records from the last to the first. Pure.
///
/// A long line has several records, between which the other stream may have written.
struct LogTail {
    typealias Stream = ContainerLogEntry.Stream

    private var missingLines: Int
    /// The size so far of each selected line whose first piece may still come.
    private var openBytes: [Stream: Int] = [:]
    private var passed: [Stream: Int] = [:]
    /// The size of the records since the last selected one.
    private var distanceBytes = 0
    /// How many records of each stream belong to older lines, although they follow the first selected record.
    private(set) var surplus: [Stream: Int] = [:]

    init(lines: Int) { missingLines = lines }

    var isComplete: Bool {
        missingLines == 0 && (openBytes.isEmpty || distanceBytes > RuntimeLimits.logPieceDistanceBytes)
    }

    mutating func selects(_ record: ArraySlice<UInt8>) -> Bool {
        let stream = LogTail.stream(of: record)
        if let stream, let bytes = openBytes.removeValue(forKey: stream), bytes < RuntimeLimits.logWholeLineBytes,
            record.count > RuntimeLimits.logPieceBytesMin, let entry = ContainerLogEntry(jsonLine: record),
            entry.continues
        {
            openBytes[stream] = bytes + entry.text.count
        } else if missingLines > 0 {
            missingLines -= 1
            if let stream { openBytes[stream] = 0 }
        } else {
            if let stream { passed[stream, default: 0] += 1 }
            distanceBytes += record.count + 1
            return false
        }
        (surplus, distanceBytes) = (passed, 0)
        return true
    }

    private static let streamKey = Array(#""stream":"std"#.utf8)

    /// Finds the stream without decoding the text, in which quotes are escaped. Nil for lines of other formats.
    private static func stream(of record: ArraySlice<UInt8>) -> Stream? {
        let start = record.indices.dropLast(streamKey.count).last {
            record[$0] == UInt8(ascii: "\"") && record[$0...].starts(with: streamKey)
        }
        return start.map { record[$0 + streamKey.count] == UInt8(ascii: "e") ? .stderr : .stdout }
    }
}
