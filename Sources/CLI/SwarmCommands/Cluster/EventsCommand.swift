import ArgumentParser
import AsyncHTTPClient
import ByteStreams
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import NIOCore
import Primitives
import SwarmClient

struct EventsCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "events", abstract: "Show events of the cluster in real time",
        discussion: """
            Runs until it is interrupted, or until the time of --until.

            EXAMPLES
              swarmctl events --filter type=service
              swarmctl events --since 10m --until 0s --filter service=web
              swarmctl events --format '{{.Type}} {{.Action}} {{.Actor.Attributes.name}}'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        name: .shortAndLong,
        help: "Filter by KEY=VALUE: type, event, label, service, node, secret, config, network, task; repeatable")
    var filter: [String] = []
    @Option(help: "Show events since this time: RFC 3339, or 10m for ten minutes ago") var since: String?
    @Option(help: "Stop at this time: RFC 3339, or 10m for ten minutes ago") var until: String?
    @Option(help: "Output format: json or a Go template") var format: String?

    var commandScope: CommandScope { .both }

    func run(_ engine: EngineClient) async throws {
        var query = try EngineClient.filters(parsing: filter)
        let now = Date()
        if let since { query.append(("since", try TaskLogOptions.time(since, now: now))) }
        if let until { query.append(("until", try TaskLogOptions.time(until, now: now))) }
        let template = try format.flatMap { $0 == "json" ? nil : try Template($0) }
        var lines = JSONLines()
        let body = try await engine.stream("GET", ["events"], query)
        do {
            for try await piece in body {
                for line in lines.add(piece.readableBytesView) { try print(line, template) }
            }
        } catch let failure as CommandFailure {
            throw failure
        } catch {
            throw CommandFailure("the connection to the daemon was lost: \(error)")
        }
    }

    private func print(_ line: [UInt8], _ template: Template?) throws {
        let json = try DockerJSON.decode(JSONValue.self, from: line)
        if case .string(let message)? = json["error"] { throw CommandFailure(message) }
        if let template {
            Console.data(try template.render(EventsCommand.withFields(json)))
        } else if format == "json" {
            Console.data(String(decoding: line, as: UTF8.self))
        } else {
            Console.row(EventsCommand.text(try DockerJSON.decode(Docker.Event.self, answer: line)))
        }
    }

    /// Adds the field names that Docker's client uses for the API's lower-case keys.
    static func withFields(_ event: JSONValue) -> JSONValue {
        guard case .object(var fields) = event else { return event }
        let names = [
            "ID": "id", "Status": "status", "From": "from", "Scope": "scope", "Time": "time", "TimeNano": "timeNano",
        ]
        for (name, key) in names where fields[name] == nil { fields[name] = fields[key] }
        return .object(fields)
    }

    /// As Docker's client prints it: time, type, action, id, attributes.
    static func text(_ event: Docker.Event) -> String {
        let time = Timestamp(nanoseconds: event.timeNano).rfc3339
        let attributes = event.Actor.Attributes.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        return "\(time) \(event.`Type`) \(event.Action) \(event.Actor.ID) (\(attributes.joined(separator: ", ")))"
    }
}
