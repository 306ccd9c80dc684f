import ArgumentParser
import CommandSupport
import DockerSchema
import LinuxSystem
import StackClient
import SwarmClient

struct NetworkRefused: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "refused", abstract: "List the connections that x-egress and x-allow have refused",
        discussion: """
            Shows the last hour, newest first: of all nodes on a manager, and otherwise of this node. The exit code is 1 \
            if a node does not answer. Only administrators can use it.

            EXAMPLE: swarmctl network refused
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let reports =
            try await engine.get(["info"], as: Docker.Info.self).Swarm.ControlAvailable
            ? try await engine.networkReports()
            : [try NetworkReport(try await engine.get(["swarm", "network", "check"]))]
        var (rows, missing): ([[String: String]], [String]) = ([], [])
        for report in reports {
            switch report.answer {
            case .found(let check, _): rows += (check.Refused ?? []).map { Self.row($0, on: report.hostname) }
            case .none(let reason): missing.append("the list lacks \(report.hostname): \(reason)")
            }
        }
        rows.sort { $0["Time", default: ""] > $1["Time", default: ""] }
        let columns = ["Node", "Rule", "From", "To", "Packets", "Last"].map { ($0.uppercased(), $0) }
        try Listing(columns: columns, rows: rows).print(output)
        if !missing.isEmpty { throw CommandFailure(missing.joined(separator: "\n")) }
    }

    private static func row(_ refusal: Docker.NetworkCheck.Refusal, on node: String) -> [String: String] {
        let host = refusal.Address.contains(":") ? "[\(refusal.Address)]" : refusal.Address
        let target = (refusal.Sender == nil ? "" : host + ":") + "\(refusal.Port)/\(refusal.Transport)"
        let sender = refusal.Sender.map { $0.isEmpty ? "(ended)" : $0 }
        return [
            "ID": target, "Node": node, "Rule": sender == nil ? "x-allow" : "x-egress",
            "From": sender ?? refusal.Address, "To": target, "Packets": String(refusal.Packets), "Time": refusal.Time,
            "Last": Humanize.ago(refusal.Time, now: Clock.wallTime),
        ]
    }
}
