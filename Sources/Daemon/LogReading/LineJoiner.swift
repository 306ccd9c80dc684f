import ClusterModel
import DockerSchema
import EnginePorts
import Primitives

/// Joins the pieces of the long lines of a node's tasks. A line has the time of its last piece. Pure.
struct LineJoiner {
    private struct Stream: Hashable {
        var task: TaskID
        var stream: LogLine.Stream
    }

    private struct Unfinished {
        var line: LogLine
        var start: Timestamp
        /// The value of `ticks` at the last piece.
        var tick: Int
    }

    private var unfinished: [Stream: Unfinished] = [:]
    private var bytes = 0
    private var ticks = 0
    /// Whether a follower waits for the further pieces.
    var isLive = false

    /// - Returns: the lines that are complete now.
    mutating func add(_ pieces: [LogLine]) -> [LogLine] {
        var lines: [LogLine] = []
        for piece in pieces {
            // The pieces before and after a gap do not form a line.
            if piece.stream == .notice { lines += release { $0.line.task == piece.task } }
            let stream = Stream(task: piece.task, stream: piece.stream)
            var open = Unfinished(line: piece, start: piece.time, tick: ticks)
            if var begun = unfinished.removeValue(forKey: stream) {
                bytes -= begun.line.text.count
                begun.line.text += piece.text
                (open.line.text, open.start) = (begun.line.text, begun.start)
            }
            let isOverdue = isLive && piece.time - open.start >= TaskLogLimits.unfinishedTimeout
            let hasRoom = bytes + open.line.text.count <= TaskLogLimits.unfinishedBytes
            if LogPieces.continues(after: piece.text), hasRoom, !isOverdue {
                bytes += open.line.text.count
                unfinished[stream] = open
            } else {
                lines.append(open.line)
            }
        }
        return lines
    }

    /// Counts an empty message of the node. A clock would also run while a slow client holds the next piece back.
    ///
    /// - Returns: the unfinished lines that have paused for too long.
    mutating func tick() -> [LogLine] {
        ticks += 1
        return release { [ticks] in ticks - $0.tick >= TaskLogLimits.unfinishedTicks }
    }

    /// - Returns: all unfinished lines.
    mutating func end() -> [LogLine] { release { _ in true } }

    private mutating func release(where isDue: (Unfinished) -> Bool) -> [LogLine] {
        let due = unfinished.filter { isDue($0.value) }
        for (stream, open) in due {
            unfinished[stream] = nil
            bytes -= open.line.text.count
        }
        return due.values.map(\.line).sorted { $0.time < $1.time }
    }
}
