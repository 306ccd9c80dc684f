import ByteStreams
import DockerSchema
import Primitives
import SwarmClient

/// Searches the logs of a daemon that is too old for `grep`, and yields the frames that a newer one would send.
struct ClientLogSearch {
    typealias Frame = LogDemultiplexer.Frame
    private typealias Search = LogSearch<String, PrefixedLogLine>

    private struct Stream: Hashable {
        var task: String
        var number: UInt8
    }

    private let request: LogRequest
    private let last: Int?
    private var search: Search
    private var lines = LogLineSplitter()
    /// The time of each stream's last past line. The request that follows the log repeats the lines up to it.
    private var marks: [Stream: Timestamp] = [:]
    private var isPastOver = false

    /// Nil for a request without `grep`.
    init?(_ request: LogRequest) {
        guard let grep = request.grep else { return nil }
        self.request = request
        last = Int(request.tail).flatMap { $0 < 0 ? nil : $0 }
        search = Search(grep, last: last)
    }

    /// The requests to send in turn, with ``endPast()`` between them.
    var requests: [LogRequest] {
        var all = request
        (all.grep, all.tail, all.hasTimes, all.hasDetails) = (nil, "all", true, hasDetails)
        guard request.follows, last != nil else { return [all] }
        var past = all
        past.follows = false
        return [past, all]
    }

    /// The details tell the tasks apart.
    private var hasDetails: Bool { request.hasDetails || request.isOfTasks }

    mutating func add(_ frames: [Frame]) throws -> [Frame] { try select(lines.add(frames)) }

    mutating func endPast() -> [Frame] {
        (lines, isPastOver) = (LogLineSplitter(), true)
        return newest(search.endPast())
    }

    mutating func end() throws -> [Frame] {
        let found = try select(lines.end())
        do {
            let rest = try search.end()
            return found + (isPastOver ? rest.map(frame) : newest(rest))
        } catch { throw CommandFailure(error.message) }
    }

    private mutating func select(_ lines: [Frame]) throws -> [Frame] {
        var found: [Frame] = []
        for line in lines {
            guard var record = PrefixedLogLine(line, hasTime: true, hasDetails: hasDetails),
                let time = Timestamp(rfc3339: record.time ?? "")
            else {
                // The daemon's errors pass, like its notices: they say that matches may be missing.
                found.append(line)
                continue
            }
            if request.isOfTasks, record.resemblesNotice {
                found.append(asRequested(record))
                continue
            }
            let stream = Stream(task: record.task, number: record.stream)
            if !isPastOver { marks[stream] = time } else if let mark = marks[stream], time <= mark { continue }
            // The daemon ends each piece of a task's long line with a newline.
            if request.isOfTasks, LogPieces.leadingBytes.contains(record.text.count - 1) { record.text.removeLast() }
            do {
                let match = try search.add(record.text, record, of: stream.task, isError: record.stream == 2)
                if let match { found.append(frame(match)) }
            } catch { throw CommandFailure(error.message) }
        }
        return found
    }

    private func newest(_ matches: [Search.Match]) -> [Frame] { matches.suffix(last ?? matches.count).map(frame) }

    private func frame(_ match: Search.Match) -> Frame {
        var record = match.label
        record.text = match.text
        return asRequested(record)
    }

    private func asRequested(_ record: PrefixedLogLine) -> Frame {
        var record = record
        if !request.hasTimes { record.time = nil }
        if !request.hasDetails { record.details = nil }
        return record.frame
    }
}
