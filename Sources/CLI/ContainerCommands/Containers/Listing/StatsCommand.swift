import ArgumentParser
import CommandSupport
import DockerSchema
import Glibc
import Operations
import SwarmClient

struct StatsCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "stats", abstract: "Show resource usage of containers on this node in real time",
        discussion: """
            `swarmctl service stats` shows the tasks of services on all nodes.

            EXAMPLES
              swarmctl stats
              swarmctl stats --no-stream --format '{{.Name}}: {{.MemUsage}}' web db
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of containers (default: all running ones)") var containers: [ContainerName] = []
    @Flag(name: .shortAndLong, help: "Show stopped containers too") var all = false
    @Flag(help: "Print the usage once and exit") var noStream = false
    @Flag(name: .customLong("no-trunc"), help: "Do not truncate IDs") var isWhole = false
    @Option(help: "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with fields such as {{.Name}}") var format:
        String?

    func run(_ engine: EngineClient) async throws {
        let output = try OutputOptions.with(format: format, isWhole: isWhole)
        var earlier: [String: Docker.ContainerStats] = [:]
        var named: [ContainerName] = []
        for name in containers { named.append(try await engine.resolved(name)) }
        while true {
            // For the first round, the daemon takes two samples itself, which takes a moment.
            let isFirst = earlier.isEmpty
            let figures = try await figures(of: named, engine, earlier, isFirst: isFirst)
            let lines = try Listing(
                columns: [
                    ("CONTAINER ID", "ID"), ("NAME", "Name"), ("CPU %", "CPUPerc"), ("MEM USAGE / LIMIT", "MemUsage"),
                    ("MEM %", "MemPerc"), ("NET I/O", "NetIO"), ("BLOCK I/O", "BlockIO"), ("PIDS", "PIDs"),
                ], rows: figures.map { $0.fields(isWhole: isWhole) }, hasTaskNames: true
            ).lines(output, width: isWhole ? nil : Console.width)
            if !noStream, Console.isTerminal {
                Console.replaceScreen(with: lines)
            } else {
                for line in lines { Console.line(line) }
            }
            guard !noStream else { return }
            earlier = Dictionary(figures.compactMap { figure in figure.sample.map { (figure.name, $0) } }) { $1 }
            try await Task.sleep(for: .milliseconds(CommandLimits.statsMilliseconds))
        }
    }

    /// - Throws: ``CommandFailure`` if an explicitly named container does not exist.
    private func figures(
        of containers: [ContainerName], _ engine: EngineClient, _ earlier: [String: Docker.ContainerStats],
        isFirst: Bool
    ) async throws -> [UsageFigures] {
        var names = containers
        if names.isEmpty {
            let query = all ? [("all", "1")] : []
            names = try await engine.get(["containers", "json"], query, as: [Docker.ContainerSummary].self)
                .map { ContainerName($0.Id) }
        }
        let isNamed = !containers.isEmpty
        let query = [("stream", "0")] + (isFirst ? [] : [("one-shot", "1")])
        return try await withThrowingTaskGroup(of: (Int, UsageFigures?).self) { group in
            for (index, name) in names.enumerated() {
                group.addTask {
                    do {
                        let sample = try await engine.get(name.path("stats"), query, as: Docker.ContainerStats.self)
                        return (index, UsageFigures(name: name.text, sample: sample, earlier: earlier[name.text]))
                    } catch let failure as CommandFailure where !isNamed && failure.httpStatus == 404 {
                        // The container was removed after it was listed.
                        return (index, nil)
                    }
                }
            }
            var found: [(Int, UsageFigures)] = []
            for try await (index, figures) in group { if let figures { found.append((index, figures)) } }
            return found.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
