import Glibc
import LinuxSystem
import Primitives

/// A position in a log of lines, which may consist of several files and be rotated at any moment. Blocks.
package struct LogCursor: Sendable {
    private let path: String
    /// Files still to be read, oldest first. They are held open, so that a rotation cannot take them away.
    private var files: [LogFile]
    /// The end of the last complete line when the log was opened; nil if there was no log.
    private let past: (inode: UInt, end: Int)?
    private var rest: [UInt8] = []
    private var isSkipping = false
    private var hasGap = false

    /// Starts at the oldest line, or `tail` lines before the end.
    package init(path: String, tail: Int?) {
        self.path = path
        files = LogCursor.open(path).newestFirst.reversed()
        past = files.last.map { ($0.inode, $0.endOfLastLine) }
        if let tail { skipTo(lastLines: tail) }
    }

    /// Opens the files of a log, newest first, so that a concurrent rotation only moves files to names that are still
    /// to be opened.
    ///
    /// - Parameter known: stop before the file with this inode.
    private static func open(_ path: String, newerThan known: UInt? = nil) -> (newestFirst: [LogFile], isComplete: Bool)
    {
        var files: [LogFile] = []
        var isMissing = false
        for number in 0..<RuntimeLimits.logFilesMax {
            guard let file = LogFile(number == 0 ? path : "\(path).\(number)") else {
                // A rotation leaves one name free for a moment.
                if isMissing { break }
                isMissing = true
                continue
            }
            isMissing = false
            if file.inode == known { return (files, true) }
            if let place = files.firstIndex(where: { $0.inode == file.inode }) {
                // The file was rotated: files opened after it are newer, or will be opened again.
                files.removeSubrange((place + 1)...)
            } else {
                files.append(file)
            }
        }
        return (files, known == nil)
    }

    private mutating func skipTo(lastLines count: Int) {
        var missing = count
        for index in files.indices.reversed() {
            let end = files[index].inode == past?.inode ? past?.end : nil
            files[index].offset = files[index].start(ofLast: &missing, before: end ?? files[index].size)
            if missing == 0 {
                files.removeSubrange(..<index)
                return
            }
        }
    }

    /// The next lines of a container's log.
    mutating func next(onlyPast: Bool = false) -> [ContainerLogEntry] {
        next(onlyPast: onlyPast) { ContainerLogEntry(jsonLine: $0) }
    }

    /// Returns the next complete lines; empty if none is available yet.
    ///
    /// - Parameters:
    ///   - onlyPast: leaves out what was written after the log was opened.
    ///   - parse: gets a line without its newline, and returns nil to skip it.
    package mutating func next<Entry>(onlyPast: Bool, parse: (ArraySlice<UInt8>) -> Entry?) -> [Entry] {
        while true {
            if files.isEmpty, !onlyPast { files = LogCursor.open(path).newestFirst.reversed() }
            guard !files.isEmpty else { return [] }
            // An older supervisor truncated the file instead of rotating it: restart at its beginning.
            if files[0].size < files[0].offset {
                files[0].offset = 0
                rest = []
            }
            var limit = RuntimeLimits.logBatchBytes
            if onlyPast {
                guard let past else { return [] }
                if files[0].inode == past.inode { limit = min(limit, past.end - files[0].offset) }
                if limit <= 0 { return [] }
            }
            guard let bytes = try? files[0].descriptor.descriptor.read(upTo: limit, at: files[0].offset) else {
                return []
            }
            if bytes.isEmpty {
                if advance() { continue }
                return []
            }
            files[0].offset += bytes.count
            let entries = split(bytes, parse)
            if !entries.isEmpty { return entries }
        }
    }

    /// Advances to the next file when the current one is finished; returns false if there is no newer one.
    private mutating func advance() -> Bool {
        let finished = files[0]
        if files.count == 1 {
            var status = stat()
            guard stat(path, &status) == 0, UInt(status.st_ino) != finished.inode else { return false }
            // The file was rotated and is now final: read any remaining bytes first.
            if finished.size > finished.offset { return true }
            let (next, isComplete) = LogCursor.open(path, newerThan: finished.inode)
            if next.isEmpty { return false }
            files += next.reversed()
            // The finished file was deleted, so later ones may have been deleted too.
            if !isComplete { hasGap = true }
        }
        files.removeFirst()
        rest = []
        isSkipping = false
        return true
    }

    mutating func takeGap() -> Bool {
        defer { hasGap = false }
        return hasGap
    }

    private mutating func split<Entry>(_ bytes: [UInt8], _ parse: (ArraySlice<UInt8>) -> Entry?) -> [Entry] {
        var entries: [Entry] = []
        var start = 0
        while let newline = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = rest.isEmpty ? bytes[start..<newline] : (rest + bytes[start..<newline])[...]
            if !isSkipping, let entry = parse(line) { entries.append(entry) }
            rest = []
            isSkipping = false
            start = newline + 1
        }
        rest += bytes[start...]
        if rest.count > RuntimeLimits.logLineBytesMax {
            // Longer than any line that a supervisor writes: skip it.
            rest = []
            isSkipping = true
        }
        return entries
    }
}
