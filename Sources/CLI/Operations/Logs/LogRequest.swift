package import AsyncHTTPClient
package import ByteStreams
import ClusterModel
package import DockerSchema
import NIOCore
import NIOHTTP1
import Primitives
import StackClient
package import SwarmClient

/// A request for the log of a container, or for the merged logs of tasks.
package struct LogRequest: Sendable {
    package var path: [String]
    /// Whether the response has no frame headers.
    package var isTerminal: Bool
    /// A number of lines, of all tasks together, or `all`.
    package var tail = "all"
    package var follows = false
    package var hasTimes = false
    package var hasDetails = false
    package var grep: LogPattern?
    /// Further parameters, such as `since`.
    package var parameters: [(String, String)] = []

    package init(
        path: [String], isTerminal: Bool, tail: String = "all", follows: Bool = false, hasTimes: Bool = false,
        hasDetails: Bool = false, parameters: [(String, String)] = []
    ) {
        (self.path, self.isTerminal, self.tail) = (path, isTerminal, tail)
        (self.follows, self.hasTimes, self.hasDetails, self.parameters) = (follows, hasTimes, hasDetails, parameters)
    }

    var isOfTasks: Bool { path.first != "containers" }

    package var query: [(String, String)] {
        var query = [("stdout", "1"), ("stderr", "1"), ("tail", tail)]
        // `newest` limits the lines of all tasks together. `tail` applies to each task.
        if isOfTasks { query.append(("newest", tail)) }
        let flags = [("follow", follows), ("timestamps", hasTimes), ("details", hasDetails)]
        query += flags.filter(\.1).map { ($0.0, "1") }
        if let grep { query.append(("grep", grep.text)) }
        return query + parameters
    }

    /// Sets ``grep``. An empty text is in every line.
    package mutating func search(for text: String?) throws {
        guard let text, !text.isEmpty else { return }
        do { grep = try LogPattern(text) } catch { throw CommandFailure(error.message) }
    }
}

/// The lines that a ``LogRequest`` asks for.
package struct LogResponse: Sendable {
    package typealias Frame = LogDemultiplexer.Frame

    /// The failure of a command whose log ends with an error of the daemon, which it has printed.
    package static var incomplete: CommandFailure { CommandFailure("the log is incomplete") }

    let request: LogRequest
    package let body: HTTPClientResponse.Body

    /// Calls `take` with the frames of each chunk, until the log ends.
    ///
    /// - Parameter inLines: makes each frame one line, which a terminal's chunks are not.
    package func read(inLines: Bool = false, _ take: ([Frame]) async throws -> Void) async throws {
        var frames = LogDemultiplexer(isRaw: request.isTerminal)
        var lines = LogLineSplitter()
        for try await piece in body {
            let new = frames.add(piece.readableBytesView)
            try await take(inLines ? lines.add(new) : new)
        }
        try await take(lines.end())
    }
}

extension EngineClient {
    /// Returns as soon as the daemon has accepted the request.
    package func logs(_ request: LogRequest) async throws -> LogResponse {
        LogResponse(request: request, body: try await stream("GET", request.path, request.query))
    }
}
