import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// The log of a container in Docker's json-file format, rotated by size.
///
/// On a full disk, lines are dropped and counted; the container is never blocked. Timestamps strictly increase, so a
/// reader can resume after the last one it has seen.
///
/// Two more fields tell readers what is missing. `after`, in the first record after a rotation, is the time of the
/// record before it. `lost` is the number of dropped records before this one.
struct JSONFileLog: ~Copyable {
    enum Stream: String {
        case stdout
        case stderr
    }

    // No field is a `let`: Swift 6.2 would refuse the mutating call in the initializer.
    private var path: String
    /// Per file; 0 means unlimited.
    private var maximumBytes: UInt64
    private var maximumFiles: Int
    private var file: OwnedDescriptor?
    /// Bytes in the current file, the buffer not included.
    private var fileBytes: UInt64 = 0
    /// False for a device such as /dev/null, which never grows and must not be renamed.
    private var isRotated = true
    private var buffer: [UInt8] = []
    private var bufferedLines: UInt64 = 0
    private var lastTime = Timestamp.zero
    private var timePrefix: [UInt8] = []
    private var timePrefixSecond = Int64.min
    private var isWrittenTo = false
    private(set) var lostLines: UInt64 = 0
    /// The part of `lostLines` that a record in the file reports.
    private var reportedLines: UInt64 = 0

    /// A log limited to one file is kept as two of half the size, so that `--tail` finds lines after a rotation and a
    /// following reader has time to finish a file before it is removed.
    init(_ configuration: LogConfiguration) throws(Errno) {
        path = configuration.path
        let isHalved = configuration.maximumFiles < 2
        maximumFiles = isHalved ? 2 : Int(configuration.maximumFiles)
        maximumBytes = isHalved ? (configuration.maximumBytes + 1) / 2 : configuration.maximumBytes
        try openFile()
    }

    private mutating func openFile() throws(Errno) {
        let file = try File.open(path, O_WRONLY | O_CREAT | O_APPEND, mode: 0o640)
        var status = stat()
        fileBytes = fstat(file.number, &status) == 0 ? UInt64(status.st_size) : 0
        isRotated = maximumBytes > 0 && status.st_mode & S_IFMT == S_IFREG
        self.file = consume file
    }

    /// Adds a line, or a piece of one. It is written by the next ``flush()`` at the latest.
    mutating func append(_ line: ArraySlice<UInt8>, endsLine: Bool, _ stream: Stream, at time: Timestamp) {
        let previous = lastTime
        lastTime = max(time, Timestamp(nanoseconds: lastTime.nanoseconds + 1))
        let start = buffer.count
        buffer += JSONFileLog.beforeText
        JSONEscaping.append(line, to: &buffer)
        if endsLine { buffer += Array("\\n".utf8) }
        buffer += stream == .stdout ? JSONFileLog.afterStdout : JSONFileLog.afterStderr
        appendTime()
        buffer += JSONFileLog.afterTime
        if isRotated, fileBytes + UInt64(buffer.count) > maximumBytes, fileBytes + UInt64(start) > 0 {
            let record = Array(buffer[start...])
            buffer.removeSubrange(start...)
            flush()
            rotate()
            buffer += record
            addField("after", previous.rfc3339)
        }
        if bufferedLines == 0, lostLines > reportedLines { addField("lost", "\(lostLines - reportedLines)") }
        bufferedLines += 1
        if buffer.count >= SupervisorLimits.logBufferBytes { flush() }
    }

    /// Adds a field to the last record in the buffer.
    private mutating func addField(_ key: String, _ value: String) {
        buffer.insert(contentsOf: "\",\"\(key)\":\"\(value)".utf8, at: buffer.count - JSONFileLog.afterTime.count)
    }

    private static let beforeText = Array(#"{"log":""#.utf8)
    private static let afterStdout = Array(#"","stream":"stdout","time":""#.utf8)
    private static let afterStderr = Array(#"","stream":"stderr","time":""#.utf8)
    private static let afterTime = Array("\"}\n".utf8)

    /// RFC 3339 with nanoseconds. The date is formatted once per second, because a busy container writes many lines per
    /// second.
    private mutating func appendTime() {
        let (second, fraction) = lastTime.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        if second != timePrefixSecond {
            timePrefixSecond = second
            timePrefix = Array(lastTime.rfc3339.utf8.prefix(20))
        }
        buffer += timePrefix
        var divisor: Int64 = 100_000_000
        while divisor > 0 {
            buffer.append(UInt8(ascii: "0") + UInt8(fraction / divisor % 10))
            divisor /= 10
        }
        buffer.append(UInt8(ascii: "Z"))
    }

    mutating func flush() {
        guard !buffer.isEmpty else { return }
        do throws(Errno) {
            if file == nil { try openFile() }
            try file?.write(all: buffer)
            fileBytes += UInt64(buffer.count)
            isWrittenTo = true
            reportedLines = lostLines
        } catch {
            lostLines += bufferedLines
            // A partial line would corrupt the next one.
            if let number = file?.number { ftruncate(number, off_t(fileBytes)) }
        }
        buffer.removeAll(keepingCapacity: true)
        bufferedLines = 0
    }

    private mutating func rotate() {
        file = nil
        for number in stride(from: maximumFiles - 1, through: 1, by: -1) {
            rename(number == 1 ? path : "\(path).\(number - 1)", "\(path).\(number)")
        }
        try? openFile()
    }

    /// Syncs the log to disk. Called once, after the last line.
    func synchronize() throws(Errno) {
        if isWrittenTo { try file?.synchronize() }
    }
}
