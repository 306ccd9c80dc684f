import Foundation

/// A log line, split into the prefixes that the request asked for and the text.
struct PrefixedLogLine: Sendable {
    var stream: UInt8
    /// RFC 3339; nil without timestamps.
    var time: String?
    /// `KEY=VALUE,…`; nil without details.
    var details: String?
    var text: [UInt8]

    /// Nil for a line without these prefixes. Stream 3 carries the daemon's errors, and is a frame in a terminal's
    /// output too.
    init?(_ frame: LogDemultiplexer.Frame, hasTime: Bool, hasDetails: Bool) {
        guard frame.stream != 3, frame.bytes.first != 3 else { return nil }
        let count = (hasTime ? 1 : 0) + (hasDetails ? 1 : 0)
        let fields = frame.bytes.split(separator: UInt8(ascii: " "), maxSplits: count, omittingEmptySubsequences: false)
        guard fields.count == count + 1 else { return nil }
        stream = frame.stream
        time = hasTime ? String(decoding: fields[0], as: UTF8.self) : nil
        details = hasDetails ? String(decoding: fields[count - 1], as: UTF8.self) : nil
        text = Array(fields[count])
    }

    var frame: LogDemultiplexer.Frame {
        let prefix = [time, details].compactMap { $0.map { $0 + " " } }.joined()
        return LogDemultiplexer.Frame(stream: stream, bytes: Array(prefix.utf8) + text)
    }

    var task: String { detail("com.docker.swarm.task.id") }
    var node: String { detail("com.docker.swarm.node.id") }

    /// Whether the daemon wrote the line, about logs that are missing.
    var isNotice: Bool { detail("swarm.notice") == "1" }

    /// Whether the line reads like the only notice of daemons older than 0.3.0, which do not mark it.
    var resemblesNotice: Bool {
        text.starts(with: "logs of node ".utf8) && String(decoding: text, as: UTF8.self).contains(" cannot be read: ")
    }

    private func detail(_ key: String) -> String {
        details?.split(separator: ",").first { $0.hasPrefix(key + "=") }.map { String($0.dropFirst(key.count + 1)) }
            ?? ""
    }
}

/// Makes one frame of each line. It drops empty lines, so it is for lines with a prefix.
struct LogLineSplitter {
    private var streams: [UInt8: JSONLines] = [:]

    mutating func add(_ frames: [LogDemultiplexer.Frame]) -> [LogDemultiplexer.Frame] {
        frames.flatMap { frame in
            streams[frame.stream, default: JSONLines()].add(frame.bytes).map {
                LogDemultiplexer.Frame(stream: frame.stream, bytes: $0 + [UInt8(ascii: "\n")])
            }
        }
    }

    /// - Returns: the last lines, if they had no newline.
    mutating func end() -> [LogDemultiplexer.Frame] {
        add(streams.keys.sorted().map { LogDemultiplexer.Frame(stream: $0, bytes: [UInt8(ascii: "\n")]) })
    }
}
