/// A log line, split into the prefixes that the request asked for and the text.
package struct PrefixedLogLine: Sendable {
    package var stream: UInt8
    /// RFC 3339; nil without timestamps.
    package var time: String?
    /// `KEY=VALUE,…`; nil without details.
    package var details: String?
    package var text: [UInt8]

    /// Nil for a line without these prefixes. Stream 3 carries the daemon's errors, and is a frame in a terminal's
    /// output too.
    package init?(_ frame: LogDemultiplexer.Frame, hasTime: Bool, hasDetails: Bool) {
        guard frame.stream != 3, frame.bytes.first != 3 else { return nil }
        let count = (hasTime ? 1 : 0) + (hasDetails ? 1 : 0)
        let fields = frame.bytes.split(separator: UInt8(ascii: " "), maxSplits: count, omittingEmptySubsequences: false)
        guard fields.count == count + 1 else { return nil }
        stream = frame.stream
        time = hasTime ? String(decoding: fields[0], as: UTF8.self) : nil
        details = hasDetails ? String(decoding: fields[count - 1], as: UTF8.self) : nil
        text = Array(fields[count])
    }

    package var frame: LogDemultiplexer.Frame {
        let prefix = [time, details].compactMap { $0.map { $0 + " " } }.joined()
        return LogDemultiplexer.Frame(stream: stream, bytes: Array(prefix.utf8) + text)
    }

    package var task: String { detail("com.docker.swarm.task.id") }
    package var node: String { detail("com.docker.swarm.node.id") }
    /// The name of a build, or of a task that the managers have forgotten; otherwise empty.
    package var keptName: String { detail("swarm.name") }

    /// The details of the task's further lines, if the request has `refer` and the daemon knows that parameter.
    var reference: String? {
        let number: String = detail("swarm.ref")
        return number.isEmpty ? nil : "swarm.ref=" + number
    }

    /// Whether the daemon wrote the line, about logs that are missing.
    package var isNotice: Bool { detail("swarm.notice") == "1" }

    private func detail(_ key: String) -> String {
        let prefix = Array((key + "=").utf8)
        let pair = Array((details ?? "").utf8).split(separator: UInt8(ascii: ",")).first { $0.starts(with: prefix) }
        return pair.map { String(decoding: $0.dropFirst(prefix.count), as: UTF8.self) } ?? ""
    }
}

/// Makes one frame of each line. It drops empty lines, so it is for lines with a prefix.
package struct LogLineSplitter: Sendable {
    private var streams: [UInt8: JSONLines] = [:]

    package init() {}

    package mutating func add(_ frames: [LogDemultiplexer.Frame]) -> [LogDemultiplexer.Frame] {
        frames.flatMap { frame in
            streams[frame.stream, default: JSONLines()].add(frame.bytes).map {
                LogDemultiplexer.Frame(stream: frame.stream, bytes: $0 + [UInt8(ascii: "\n")])
            }
        }
    }

    /// - Returns: the last lines, if they had no newline.
    package mutating func end() -> [LogDemultiplexer.Frame] {
        add(streams.keys.sorted().map { LogDemultiplexer.Frame(stream: $0, bytes: [UInt8(ascii: "\n")]) })
    }
}
