import ContainerRuntime
import DockerSchema
import Primitives

/// The position of a piece in a line longer than 16 KiB, so that a collector can reassemble the line.
struct LinePiece: Hashable, Sendable {
    /// The same for all pieces of a line: 64 hexadecimal digits.
    var id: String
    /// Starts at 1.
    var ordinal: Int
    var isLast: Bool

    /// Uses Docker's field names.
    var fields: [String: String] {
        ["partial_id": id, "partial_ordinal": "\(ordinal)", "partial_last": "\(isLast)"]
    }
}

/// Determines which entries of a container's log are pieces of one line. The log shows only which entries lack a
/// newline.
struct LinePieces {
    let containerID: String
    /// The last piece of each stream's unfinished line.
    private var open: [ContainerLogEntry.Stream: LinePiece] = [:]

    init(containerID: String) { self.containerID = containerID }

    mutating func line(_ entry: ContainerLogEntry) -> ForwardedLine {
        let endsLine = entry.text.last == UInt8(ascii: "\n")
        let goesOn = LogPieces.continues(after: entry.text)
        var piece = open[entry.stream]
        if goesOn || piece != nil {
            piece = LinePiece(id: piece?.id ?? id(of: entry), ordinal: (piece?.ordinal ?? 0) + 1, isLast: !goesOn)
        }
        open[entry.stream] = goesOn ? piece : nil
        return ForwardedLine(
            isError: entry.stream == .stderr, time: entry.time,
            text: endsLine ? Array(entry.text.dropLast()) : entry.text, piece: piece)
    }

    /// A line's id: stable across resends, and unique because a container's log timestamps are.
    private func id(of entry: ContainerLogEntry) -> String {
        let time = String(entry.time.nanoseconds, radix: 16)
        return String(containerID.prefix(48)) + String(repeating: "0", count: max(0, 16 - time.count)) + time
    }
}
