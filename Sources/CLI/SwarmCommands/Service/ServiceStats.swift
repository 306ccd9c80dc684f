import ArgumentParser
import CommandSupport
import DockerSchema
import StackClient
import SwarmClient

struct ServiceStats: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "stats", abstract: "Show resource usage of services' tasks on all nodes in real time",
        discussion: """
            `swarmctl top` shows the same, busiest tasks first.

            EXAMPLES
              swarmctl service stats
              swarmctl service stats --no-stream web db
              swarmctl service stats --no-stream --format '{{.Name}}: {{.MemUsage}}'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of services (default: all)", transform: Pasted.name) var services: [String] = []
    @Flag(help: "Print the usage once and exit") var noStream = false
    @Flag(name: .customLong("no-trunc"), help: "Print task IDs too") var isWhole = false
    @Option(help: "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with fields such as {{.Name}}") var format:
        String?

    func run(_ engine: EngineClient) async throws {
        var ids: [String] = []
        for service in services {
            let found = try await engine.reading(service: service) {
                try await engine.get(["services", $0], as: Docker.Service.self)
            }
            ids.append(found.ID)
        }
        let output = try OutputOptions.with(format: format, isWhole: isWhole)
        try await UsageWatch(engine: engine, services: ids, output: output).run(isRepeated: !noStream)
    }
}
