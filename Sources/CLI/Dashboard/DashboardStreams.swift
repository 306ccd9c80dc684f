import AsyncHTTPClient
import ByteStreams
import DockerSchema
import NIOCore
import Primitives
import SwarmClient

/// A line of a stream to the page. It is JSON, so that container output cannot imitate other content.
struct DashboardLine: Codable, Hashable {
    /// The line's RFC 3339 time, from which the page resumes an interrupted stream. Nil for the daemon's own messages.
    var time: String?
    /// A log line's task, such as `shop_web.2`, and the host name of its node.
    var task: String?
    var node: String?
    /// True for a log line from standard error, otherwise nil.
    var isError: Bool?
    /// Without a newline.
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
        return DashboardLine.stream { send in
            var lines = JSONLines()
            for try await piece in body {
                try send(
                    try lines.add(piece.readableBytesView).compactMap { line in
                        let event = try EngineClient.event(in: line)
                        let text = EngineClient.text(of: event)
                        let time = Timestamp(nanoseconds: event.timeNano).rfc3339
                        return text.isEmpty ? nil : DashboardLine(time: time, text: text)
                    })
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
            " \(key.dropLast(4))=\(key == "image.new" ? ImageText.withoutDigest(value) : value)"
        }
        let state = attributes["state"].map { " \($0)" } ?? ""
        return "\(event.`Type`) \(event.Action) \(name)\(state)\(changes.joined())"
    }
}

extension DashboardLine {
    /// - Parameter produce: passes lines to its argument until the stream ends. It is cancelled when the consumer stops
    ///   reading.
    static func stream(
        _ produce: @escaping @Sendable (_ send: ([DashboardLine]) throws -> Void) async throws -> Void
    ) -> AsyncThrowingStream<[UInt8], any Error> {
        AsyncThrowingStream(bufferingPolicy: .bufferingOldest(DashboardLimits.pieces)) { continuation in
            let work = Task {
                do {
                    try await produce { lines in
                        if lines.isEmpty { return }
                        if case .dropped = continuation.yield(try lines.flatMap { try $0.bytes }) {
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
