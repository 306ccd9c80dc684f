/// Puts a name before each log line, padded to the longest name so far: `web.1.abc@n1    | text`.
package struct LogColumns: Sendable {
    package typealias Frame = LogDemultiplexer.Frame

    /// The frames that have arrived together.
    package struct Batch: Sendable {
        fileprivate let frames: [Frame]
        /// Nil for a frame that is printed as it is.
        fileprivate let lines: [PrefixedLogLine?]

        package init(_ frames: [Frame], hasTime: Bool, hasDetails: Bool) {
            self.frames = frames
            lines = frames.map { hasDetails ? PrefixedLogLine($0, hasTime: hasTime, hasDetails: true) : nil }
        }
    }

    private struct Name {
        var bytes: [UInt8]
        var width: Int
    }

    private static let separator: [UInt8] = Array("    | ".utf8)

    /// By the details of a line.
    private var names: [String?: Name] = [:]
    private var width: Int = 0

    package init() {}

    /// - Returns: the first line with each of the details that have no name yet.
    package func unnamed(in batch: Batch) -> [PrefixedLogLine] {
        var seen: Set<String?> = []
        return batch.lines.compactMap { line in
            guard let line, names[line.details] == nil, seen.insert(line.details).inserted else { return nil }
            seen.insert(line.reference ?? line.details)
            return line
        }
    }

    /// Names all lines with the details of this one, or with a reference to them. With an empty name, only their text is
    /// printed.
    package mutating func name(_ line: PrefixedLogLine, _ name: String) {
        names[line.details] = Name(bytes: Array(name.utf8), width: name.count)
        if let reference = line.reference { names[reference] = names[line.details] }
    }

    /// - Returns: the text to print, with one frame for each run of lines in the same stream.
    package mutating func output(of batch: Batch) -> [Frame] {
        var runs: [Frame] = []
        for (frame, line) in zip(batch.frames, batch.lines) {
            if runs.last?.stream != frame.stream { runs.append(Frame(stream: frame.stream, bytes: [])) }
            if let line { writePrefix(of: line, to: &runs[runs.count - 1].bytes) }
            runs[runs.count - 1].bytes += line?.text ?? frame.bytes
        }
        return runs
    }

    private mutating func writePrefix(of line: PrefixedLogLine, to output: inout [UInt8]) {
        guard let name = names[line.details], name.width > 0 else { return }
        if let time = line.time {
            output += time.utf8
            output.append(UInt8(ascii: " "))
        }
        width = max(width, name.width)
        output += name.bytes
        output += repeatElement(UInt8(ascii: " "), count: width - name.width)
        output += Self.separator
    }
}
