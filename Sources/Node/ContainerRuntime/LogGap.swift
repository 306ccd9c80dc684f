/// A place in a log at which a reader misses output.
public enum LogGap: Hashable, Sendable, CustomStringConvertible {
    /// The lines were rotated away, truncated or removed before the reader came to them.
    case overtaken
    case unreadable(reason: String)
    /// Another program has truncated the file, of which the reader had read all that it had seen.
    case truncated
    case unwritten(lines: Int)
    case damaged

    /// Whether the reader misses lines that the log had. Its request then fails at the end. Other gaps are only
    /// reported, because they would fail every later reader too, or may be empty.
    public var isLoss: Bool {
        switch self {
        case .overtaken, .unreadable: true
        case .truncated, .unwritten, .damaged: false
        }
    }

    public var description: String {
        switch self {
        case .overtaken:
            "lines are missing: they were rotated away or removed before they were read; read faster, or raise max-size or max-file"
        case .unreadable(let reason): "lines are missing: a file of the log cannot be read: \(reason)"
        case .truncated: "lines may be missing: another program has truncated the log"
        case .unwritten(let lines):
            "\(lines) lines are missing: they could not be written to the log; was the disk full?"
        case .damaged: "lines are missing: a part of the log is damaged"
        }
    }
}
