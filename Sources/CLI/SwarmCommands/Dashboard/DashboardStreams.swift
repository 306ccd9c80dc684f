import AsyncHTTPClient
import DockerSchema
import Foundation
import NIOCore
import Primitives

/// A line of a stream to the page. It is JSON, so that container output cannot imitate other content.
struct DashboardLine: Codable, Hashable {
    /// The line's RFC 3339 time, from which the page resumes an interrupted stream. Nil for the daemon's own messages.
    var time: String?
    var text: String?
    /// Why the stream ends.
    var problem: String?

    /// The encoded line, including the newline.
    var bytes: [UInt8] { get throws { try DockerJSON.encode(self) + [UInt8(ascii: "\n")] } }
}

extension EngineClient {
    /// Streams events from `since`, or from now on.
    func eventLines(since: String?) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let body = try await stream("GET", ["events"], since.map { [("since", $0)] } ?? [])
        return EngineClient.converted(body) { () in
            var lines = JSONLines()
            return { piece in
                try lines.add(piece.readableBytesView).flatMap { line -> [UInt8] in
                    let event = try EngineClient.event(in: line)
                    let text = EngineClient.text(of: event)
                    let time = Timestamp(nanoseconds: event.timeNano).rfc3339
                    return text.isEmpty ? [] : try DashboardLine(time: time, text: text).bytes
                }
            }
        }
    }

    private static func event(in line: [UInt8]) throws -> Docker.Event {
        // Check for an error first: it would also decode as an event, whose fields are all optional.
        if case .string(let message)? = try DockerJSON.decode(JSONValue.self, from: line)["error"] {
            throw CommandFailure(message)
        }
        return try DockerJSON.decode(Docker.Event.self, answer: line)
    }

    /// Formats type, action and name. Empty for a task's intermediate steps, which the service's task list shows.
    static func text(of event: Docker.Event) -> String {
        let attributes = event.Actor.Attributes
        if event.`Type` == "container", attributes["com.docker.swarm.task.id"] != nil { return "" }
        if event.`Type` == "task" {
            let state = attributes["state.new"] ?? ""
            guard ["running", "complete", "failed", "rejected", "orphaned"].contains(state) else { return "" }
            // Strip the task ID after the last dot.
            let place = (attributes["name"] ?? "").split(separator: ".").dropLast().joined(separator: ".")
            return "task \(place) on \(attributes["node"] ?? "no node"): \(state)"
        }
        let name = attributes["name"] ?? attributes["service"] ?? event.Actor.ID
        // An update's state is empty until the next update begins.
        let new = attributes.filter { $0.key.hasSuffix(".new") && !$0.value.isEmpty }.sorted { $0.key < $1.key }
        let changes = new.map { key, value in
            " \(key.dropLast(4))=\(key == "image.new" ? TaskListing.withoutDigest(value) : value)"
        }
        let state = attributes["state"].map { " \($0)" } ?? ""
        return "\(event.`Type`) \(event.Action) \(name)\(state)\(changes.joined())"
    }

    /// Streams a service's log like `swarmctl service logs -f`, starting with the last lines or at `since`.
    func logLines(ofService id: String, since: String?) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let service = try await get(["services", id], as: Docker.Service.self)
        let isTerminal = service.Spec.TaskTemplate?.ContainerSpec?.TTY == true
        let tail = since == nil ? CommandLimits.dashboardLines : CommandLimits.dashboardMissedLines
        var query = [("stdout", "1"), ("stderr", "1"), ("follow", "1"), ("timestamps", "1")]
        query += [("tail", "\(tail)"), ("newest", "\(tail)")]
        if let since { query.append(("since", since)) }
        if !isTerminal { query.append(("details", "1")) }
        let names = try await logNames(ofService: service.ID)
        let body = try await stream("GET", ["services", service.ID, "logs"], query)
        return EngineClient.converted(body) {
            var frames = LogDemultiplexer(isRaw: false)
            // A terminal's lines come without headers.
            var plain = JSONLines()
            var printer = LogPrinter(
                names: names, isWhole: false, showsTaskIDs: false, hasTime: true, isRaw: isTerminal)
            var asked: Set<String> = []
            return { piece in
                let bytes = piece.readableBytesView
                var lines: [UInt8] = []
                let new =
                    isTerminal
                    ? plain.add(bytes).map { LogDemultiplexer.Frame(stream: 1, bytes: $0 + [UInt8(ascii: "\n")]) }
                    : frames.add(bytes)
                for frame in new {
                    // Fetch the names again for a task that was created since the last fetch.
                    if let task = printer.unknownTask(of: frame), asked.insert(task).inserted {
                        printer.names = try await logNames(ofService: service.ID)
                    }
                    lines += try DashboardLine(printer.text(of: frame), isDaemons: frame.stream == 3).bytes
                }
                return lines
            }
        }
    }

    /// The names of the nodes and of the service's tasks, by ID.
    private func logNames(ofService id: String) async throws -> [String: String] {
        try await nodeNames().merging(
            try await get(["tasks"], try EngineClient.filters([("service", id)]), as: [Docker.Task].self)
                .map { ($0.ID, TaskListing.place($0)) }
        ) { first, _ in first }
    }

    /// - Parameter makeConversion: creates the function that converts each chunk of this stream.
    private static func converted(
        _ body: HTTPClientResponse.Body,
        _ makeConversion: @escaping @Sendable () -> (ByteBuffer) async throws -> [UInt8]
    ) -> AsyncThrowingStream<[UInt8], any Error> {
        AsyncThrowingStream(bufferingPolicy: .bufferingOldest(CommandLimits.dashboardPieces)) { continuation in
            // The task ends with the response body, or when the consumer stops reading.
            let work = Task {
                let convert = makeConversion()
                do {
                    for try await piece in body {
                        let bytes = try await convert(piece)
                        if bytes.isEmpty { continue }
                        if case .dropped = continuation.yield(bytes) {
                            throw CommandFailure("the browser does not keep up")
                        }
                    }
                    continuation.finish()
                } catch { continuation.finish(throwing: error) }
            }
            continuation.onTermination = { _ in work.cancel() }
        }
    }
}

extension DashboardLine {
    /// - Parameter bytes: a log line, with its timestamp before the first space.
    fileprivate init(_ bytes: [UInt8], isDaemons: Bool) {
        let words =
            isDaemons ? [] : bytes.split(separator: UInt8(ascii: " "), maxSplits: 1, omittingEmptySubsequences: false)
        if words.count == 2 {
            self.init(time: String(decoding: words[0], as: UTF8.self), text: String(decoding: words[1], as: UTF8.self))
        } else {
            self.init(text: String(decoding: bytes, as: UTF8.self))
        }
    }
}

extension CommandFailure {
    /// Formats any error for the page.
    static func text(of error: any Error) -> String {
        (error as? CommandFailure ?? CommandFailure(ofConnection: error))?.message ?? "\(error)"
    }
}
