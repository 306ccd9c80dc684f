import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Operations
import Primitives
import StackClient
import SwarmClient

/// The output of `inspect --pretty`: one line per setting.
enum PrettyInspection {
    static func validate(_ isPretty: Bool, format: String?) throws {
        if isPretty, format != nil { throw ValidationError("--pretty and --format cannot be used together") }
    }

    static func show(services names: [String], _ engine: EngineClient) async throws {
        let networks = try await engine.get(
            ["networks"], try EngineClient.filters([("scope", "swarm")]), as: [Docker.Network].self)
        let byID = Dictionary(networks.map { ($0.Id, $0.Name) }) { first, _ in first }
        let style = RowStyle(isTable: true, isWhole: true)
        for name in names {
            let service = try await engine.reading(service: name) {
                try await engine.get(["services", $0], EngineClient.asSent, as: Docker.Service.self)
            }
            // Only the list endpoint returns a service's status.
            let listed = try await engine.get(
                ["services"], try EngineClient.filters([("id", service.ID)]) + [("status", "true")],
                as: [Docker.Service].self
            ).first
            let row = ServiceListing.row(listed ?? service, style)
            var lines = [
                ("id", service.ID), ("mode", row["Mode"] ?? ""), ("running", row["Replicas"] ?? ""),
                ("created", ago(service.CreatedAt)), ("updated", ago(service.UpdatedAt)),
            ]
            if let update = service.UpdateStatus, let state = update.State {
                lines.append(
                    ("last update", [state, update.Message ?? ""].filter { !$0.isEmpty }.joined(separator: ": ")))
            }
            lines += SpecFields(service.Spec) { byID[$0] ?? $0 }.chosen.map { ($0.field, $0.new ?? "") }
            print(service.Spec.Name ?? service.ID, lines)
        }
    }

    static func show(nodes names: [String], _ engine: EngineClient) async throws {
        for name in names.isEmpty ? ["self"] : names {
            let node = try await engine.get(["nodes", try await engine.nodeName(name)], as: Docker.Node.self)
            let row = NodeListing.row(node, own: "", tls: nil, forQuiet: true)
            let description = node.Description
            var lines: [(String, String)] = [
                ("id", node.ID), ("role", node.Spec.Role ?? ""), ("manager", row["ManagerStatus"] ?? ""),
                (
                    "status",
                    [row["StatusText"] ?? "", node.Status.Message ?? ""].filter { !$0.isEmpty }.joined(separator: ": ")
                ),
                ("availability", node.Spec.Availability ?? ""), ("address", node.Status.Addr ?? ""),
                ("joined", ago(node.CreatedAt)),
                (
                    "platform",
                    [description?.Platform.OS, description?.Platform.Architecture].compactMap { $0 }.joined(
                        separator: "/")
                ), ("cpus", description?.Resources.NanoCPUs.map { "\(Double($0) / 1e9)" } ?? ""),
                ("memory", description?.Resources.MemoryBytes.map(Humanize.memory) ?? ""),
                ("version", description?.Engine.EngineVersion ?? ""),
            ]
            if let devices = description?.Devices { lines.append(("devices", devices.joined(separator: ", "))) }
            lines += (node.Status.Conditions ?? []).map {
                ("conditions.\($0.Kind)", "\($0.Measured); began \(ago($0.Since))")
            }
            lines += (node.Spec.Labels ?? [:]).sorted { $0.key < $1.key }.map { ("labels.\($0.key)", $0.value) }
            print(description?.Hostname ?? node.ID, lines)
        }
    }

    /// - Parameter kind: `secrets` or `configs`. The daemon sends only the content of configs.
    static func show(_ kind: String, _ names: [String], _ engine: EngineClient) async throws {
        for name in names {
            let payload = try await engine.get([kind, name], as: Docker.Payload.self)
            var lines = [
                ("id", payload.ID), ("created", ago(payload.CreatedAt)), ("updated", ago(payload.UpdatedAt)),
                ("template_driver", payload.Spec.Templating?.Name ?? ""),
            ]
            lines += (payload.Spec.Labels ?? [:]).sorted { $0.key < $1.key }.map { ("labels.\($0.key)", $0.value) }
            print(payload.Spec.Name ?? payload.ID, lines)
            guard let content = payload.Spec.Data.flatMap(DockerJSON.bytes(base64:)), !content.isEmpty else { continue }
            let newline = UInt8(ascii: "\n")
            let bytes = [newline] + content + (content.last == newline ? [] : [newline])
            // In a pipe the content stays exact.
            let shown =
                Console.isTerminal ? Array(TerminalText.lines(String(decoding: bytes, as: UTF8.self)).utf8) : bytes
            Console.write(bytes: shown)
        }
    }

    private static func ago(_ time: String) -> String {
        Humanize.ago(time, now: LocalTime.now)
    }

    private static func print(_ title: String, _ lines: [(String, String)]) {
        Console.row(title)
        let rows = lines.filter { !$0.1.isEmpty }.map { ["  " + $0.0, $0.1] }
        for line in TextTable(rows: rows).lines(width: nil) { Console.line(line) }
    }
}
