import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

extension TaskListing {
    static func print(
        _ tasks: [Docker.Task], _ engine: EngineClient, _ output: OutputOptions, resolves: Bool
    ) async throws {
        let nodes = try await engine.nodes(of: tasks)
        let rows = rows(
            of: tasks, nodes: resolves ? nodes.hostnames : [:], now: LocalTime.now, output.style,
            isForTerminal: output.isForTerminal)
        try Listing(
            columns: [
                ("ID", "ID"), ("NAME", "Name"), ("IMAGE", "Image"), ("NODE", "Node"),
                ("DESIRED STATE", "DesiredState"), ("CURRENT STATE", "CurrentState"), ("ERROR", "Error"),
                ("PORTS", "Ports"),
            ], rows: rows, whole: "Error", hasTaskNames: true
        ).print(output)
        guard output.format == nil, !output.quiet else { return }
        for line in await engine.offerLines(for: tasks, on: nodes) { Console.error(line) }
    }
}
