import Glibc
import LinuxSystem
import Primitives

/// A position in a log of lines, which may consist of several files and be rotated at any moment. Blocks.
package struct LogCursor: Sendable {
    private let path: String
    /// Files still to be read, oldest first. They are held open, so that a rotation cannot take them away.
    private var files: [LogFile] = []
    /// The end of the last complete line when the log was opened; nil if there was no log.
    private var past: (inode: UInt, end: Int)?
    private var rest: [UInt8] = []
    private var isSkipping = false
    private var gap: LogGap?
    /// A follower retries after an error, and reports only the first.
    private var hasFailed = false
    /// See ``LogTail/surplus``.
    private var surplus: [ContainerLogEntry.Stream: Int] = [:]
    private var lastTime = Timestamp.zero

    /// Starts at the oldest line, or `tail` lines before the end.
    package init(path: String, tail: Int?) {
        self.path = path
        files = open().newestFirst.reversed()
        do throws(Errno) {
            if let last = files.last { past = (last.inode, try last.endOfLastLine()) }
            if let tail { try skipTo(lastLines: tail) }
        } catch { note(error) }
    }

    private mutating func note(_ error: Errno) {
        if !hasFailed { gap = .unreadable(reason: "\(error)") }
        hasFailed = true
    }

    /// Opens the files of a log, newest first, so that a concurrent rotation only moves files to names that are still
    /// to be opened.
    ///
    /// - Parameter known: stop before the file with this inode.
    private mutating func open(newerThan known: UInt? = nil) -> (newestFirst: [LogFile], isComplete: Bool) {
        var files: [LogFile] = []
        var isMissing = false
        for number in 0..<RuntimeLimits.logFilesMax {
            let file: LogFile
            do throws(Errno) { file = try LogFile(number == 0 ? path : "\(path).\(number)") } catch {
                if error != .noSuchFile { note(error) }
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

    private mutating func skipTo(lastLines count: Int) throws(Errno) {
        guard let past else { return }
        var tail = LogTail(lines: count)
        var start = (file: files.count - 1, offset: past.end)
        for (index, file) in files.enumerated().reversed() where !tail.isComplete {
            try file.readBackwards(from: file.inode == past.inode ? past.end : file.size) { record, offset in
                if tail.selects(record) { start = (index, offset) }
                return !tail.isComplete
            }
        }
        files.removeFirst(start.file)
        files[0].offset = start.offset
        surplus = tail.surplus
    }

    /// The next lines of a container's log, with an entry for each gap.
    mutating func next(onlyPast: Bool = false) -> [ContainerLogEntry] {
        var entries: [ContainerLogEntry] = []
        while entries.isEmpty {
            let records: [ContainerLogEntry?] = next(onlyPast: onlyPast) { .some(ContainerLogEntry(jsonLine: $0)) }
            if let gap = takeGap() { entries.append(entry(gap, before: records.first ?? nil)) }
            if records.isEmpty { break }
            for record in records {
                guard let record else {
                    if entries.last?.gap == nil { entries.append(entry(.damaged, before: nil)) }
                    continue
                }
                if record.lostLines > 0 { entries.append(entry(.unwritten(lines: record.lostLines), before: record)) }
                lastTime = record.time
                if let count = surplus.removeValue(forKey: record.stream) {
                    if count > 1 { surplus[record.stream] = count - 1 }
                } else {
                    entries.append(record)
                }
            }
        }
        return entries
    }

    /// A gap's time is before the next record's, which a reader that drops repeated times would otherwise lose.
    private func entry(_ gap: LogGap, before next: ContainerLogEntry?) -> ContainerLogEntry {
        ContainerLogEntry(gap, at: next.map { Timestamp(nanoseconds: $0.time.nanoseconds - 1) } ?? lastTime)
    }

    /// Returns the next complete lines; empty if none is available yet.
    ///
    /// - Parameters:
    ///   - onlyPast: leaves out what was written after the log was opened.
    ///   - parse: gets a line without its newline, and returns nil to skip it.
    package mutating func next<Entry>(onlyPast: Bool, parse: (ArraySlice<UInt8>) -> Entry?) -> [Entry] {
        while true {
            if files.isEmpty, !onlyPast {
                files = open().newestFirst.reversed()
                // The log has begun since the last read, and has already lost its first file.
                if files.first?.previousTime != nil { gap = .overtaken }
            }
            guard !files.isEmpty else { return [] }
            checkForTruncation()
            var limit = RuntimeLimits.logBatchBytes
            if onlyPast {
                guard let past else { return [] }
                if files[0].inode == past.inode { limit = min(limit, past.end - files[0].offset) }
                if limit <= 0 { return [] }
            }
            let bytes: [UInt8]
            do throws(Errno) { bytes = try files[0].descriptor.descriptor.read(upTo: limit, at: files[0].offset) } catch
            {
                note(error)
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

    /// Restarts at the beginning of a file that logrotate, or an older supervisor, has truncated.
    private mutating func checkForTruncation() {
        let (file, size) = (files[0], files[0].size)
        files[0].seenBytes = size
        guard size < max(file.offset, file.seenBytes) else { return }
        if file.offset < file.seenBytes { gap = .overtaken } else { gap = gap ?? .truncated }
        guard size < file.offset else { return }
        // On a full disk, the supervisor takes back a partial record.
        files[0].offset = size == file.offset - rest.count ? size : 0
        (rest, surplus) = ([], [:])
    }

    /// Advances to the next file when the current one is finished; returns false if there is no newer one.
    private mutating func advance() -> Bool {
        let finished = files[0]
        if files.count == 1 {
            var status = stat()
            guard stat(path, &status) == 0, UInt(status.st_ino) != finished.inode else {
                if !hasFailed, finished.wasRotatedAndRemoved(from: path) { (gap, hasFailed) = (.overtaken, true) }
                return false
            }
            // The file was rotated and is now final: read any remaining bytes first.
            if finished.size > finished.offset { return true }
            let (next, isComplete) = open(newerThan: finished.inode)
            if next.isEmpty { return false }
            files += next.reversed()
            // The finished file was deleted, so later ones may have been deleted too.
            if !isComplete, !files[1].follows(finished) { gap = .overtaken }
        }
        files.removeFirst()
        rest = []
        isSkipping = false
        return true
    }

    /// The gap before the lines that were returned last.
    package mutating func takeGap() -> LogGap? { gap.take() }

    private mutating func split<Entry>(_ bytes: [UInt8], _ parse: (ArraySlice<UInt8>) -> Entry?) -> [Entry] {
        var entries: [Entry] = []
        var start = 0
        while let newline = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = rest.isEmpty ? bytes[start..<newline] : (rest + bytes[start..<newline])[...]
            if isSkipping { gap = gap ?? .damaged }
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
