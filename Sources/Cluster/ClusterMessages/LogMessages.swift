public import ClusterModel
public import NodeExchange
public import Primitives

public struct LogsRequest: StructMessage {
    public var tasks: [TaskID]
    public var stdout: Bool
    public var stderr: Bool
    /// Keep streaming until the tasks exit or the caller disconnects.
    public var follow: Bool
    /// Number of last lines of each task; nil: all.
    public var tail: UInt64?
    public var since: Timestamp?
    public var until: Timestamp?
    /// Send only the lines that contain this text.
    public var grep: String?
    /// Number of last matches of each task; nil: all.
    public var lastMatches: UInt64?
    public var kept: KeptLogSelection?

    public init(
        tasks: [TaskID], stdout: Bool, stderr: Bool, follow: Bool = false, tail: UInt64? = nil,
        since: Timestamp? = nil, until: Timestamp? = nil, grep: String? = nil, lastMatches: UInt64? = nil
    ) {
        self.tasks = tasks
        self.stdout = stdout
        self.stderr = stderr
        self.follow = follow
        self.tail = tail
        self.since = since
        self.until = until
        self.grep = grep
        self.lastMatches = lastMatches
    }

    public static let blank = LogsRequest(tasks: [], stdout: false, stderr: false)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "tasks", &tasks)
        try coder.field(2, "stdout", &stdout)
        try coder.field(3, "stderr", &stderr)
        try coder.field(4, "follow", &follow)
        try coder.field(5, "tail", &tail)
        try coder.field(6, "since", &since)
        try coder.field(7, "until", &until)
        try coder.field(8, "grep", &grep)
        try coder.field(9, "last_matches", &lastMatches)
        try coder.field(10, "kept", &kept)
    }
}

public enum LogStreamNumber: UInt8, FieldEnum {
    case unspecified = 0
    case stdout = 1
    case stderr = 2
}

/// One line, or a part of a line too long for one frame.
public struct LogFrame: StructMessage {
    public var task: TaskID
    public var stream: LogStreamNumber
    public var timestamp: Timestamp
    public var data: [UInt8]
    /// The node wrote the line, about missing output.
    public var isNotice = false
    /// The notice is about lines that the log had, so the client's request fails at its end.
    public var isLoss = false
    /// `SERVICE.SLOT` or an image, for a log that ``LogsRequest/kept`` has added.
    public var keptName = ""

    public init(task: TaskID, stream: LogStreamNumber, timestamp: Timestamp, data: [UInt8]) {
        self.task = task
        self.stream = stream
        self.timestamp = timestamp
        self.data = data
    }

    public static let blank = LogFrame(task: TaskID(value: 0), stream: .unspecified, timestamp: .zero, data: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "task", &task)
        try coder.field(3, "stream", &stream)
        try coder.field(4, "timestamp", &timestamp)
        try coder.field(5, "data", &data)
        try coder.field(6, "is_notice", &isNotice)
        try coder.field(7, "is_loss", &isLoss)
        try coder.field(8, "kept_name", &keptName)
    }
}

public struct LogFrames: StructMessage {
    /// Frames of all tasks, merged in time order until ``isPastOver``.
    public var frames: [LogFrame]
    /// When following a log: the backlog is complete, and later frames are live output.
    public var isPastOver: Bool

    public init(_ frames: [LogFrame] = [], isPastOver: Bool = false) {
        self.frames = frames
        self.isPastOver = isPastOver
    }

    public static let blank = LogFrames()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "frames", &frames)
        try coder.field(2, "is_past_over", &isPastOver)
    }
}
