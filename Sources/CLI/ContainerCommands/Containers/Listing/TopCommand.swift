import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct TopCommand: ProgramCommand {
    static let configuration = CommandConfiguration(
        commandName: "top", abstract: "Show the busiest tasks, or the processes of a container or service",
        usage: "swarmctl top [OPTIONS] [CONTAINER|SERVICE [PS-OPTION ...]]",
        discussion: """
            Without a name, a manager shows nodes and the tasks on all nodes, busiest first, and refreshes them. Keys change the \
            order and what is shown. With the name of a service, it lists the processes of each task.

            EXAMPLES
              swarmctl top
              swarmctl top --by service --no-stream
              swarmctl top --by node --no-stream --format json
              swarmctl top web
              swarmctl top web -eo pid,rss,args
            """, helpNames: .long)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Without a name: what to show the usage of") var by: TopView.Subject?
    @Flag(help: "Without a name: print the usage once and exit") var noStream = false
    @Option(
        help: "Without a name: output format table, json, 'table TEMPLATE' or TEMPLATE, with fields such as {{.Name}}")
    var format: String?
    @Argument(parsing: .captureForPassthrough, help: "Container or service, and options for ps(1)")
    var words: [String] = []

    var commandScope: CommandScope { words.first.map { CommandScope.container(ContainerName($0)) } ?? .both }

    func run(_ engine: EngineClient) async throws {
        guard let name = words.first else { return try await watch(engine) }
        guard by == nil, !noStream, format == nil else {
            throw CommandFailure(
                "--by, --no-stream and --format work only without a name: with one, `top` lists processes")
        }
        let options = words.dropFirst().joined(separator: " ")
        let query = options.isEmpty ? [] : [("ps_args", options)]
        try await engine.reading(service: name) { name in
            do {
                Console.line(try await TopCommand.processes(of: ContainerName(name), query, engine))
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                guard let service = try await engine.service(called: name) else { throw failure }
                try await TopCommand.show(service, query, engine)
            }
        }
    }

    private func watch(_ engine: EngineClient) async throws {
        let watch = UsageWatch(engine: engine, view: TopView(by ?? .task), output: try .with(format: format))
        let isRepeated = !noStream && Console.isTerminal
        guard isRepeated, format == nil, LocalTerminal.isInput else {
            return try await watch.run(isRepeated: isRepeated)
        }
        try LocalTerminal.makeRaw(keepsOutput: true)
        defer { LocalTerminal.restore() }
        try await watch.run(isRepeated: true, keys: try InputReader())
    }

    private static func processes(
        of container: ContainerName, _ query: [(String, String)], _ engine: EngineClient, within seconds: Int64? = nil
    ) async throws -> String {
        let answer = try await engine.answer("GET", container.path("top"), query, within: seconds)
        let top = try await engine.decoded(answer, as: Docker.ContainerTop.self)
        return TextTable(rows: [top.Titles] + top.Processes).lines(width: nil).joined(separator: "\n")
    }

    /// A table for each task, with its name and node above it.
    private static func show(
        _ service: Docker.Service, _ query: [(String, String)], _ engine: EngineClient
    ) async throws {
        let filters = try EngineClient.filters([("service", service.ID), ("desired-state", "running")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
            .filter { $0.Status.State == "running" }
            .sorted { ($0.Slot ?? 0, $0.ID) < ($1.Slot ?? 0, $1.ID) }
        guard !tasks.isEmpty else {
            throw CommandFailure(
                "service \(service.Spec.Name ?? service.ID) \(service.isAsleep ? "is asleep" : "has no running task")")
        }
        let nodes = try await engine.nodeNames()
        var titles: [String: String] = [:]
        for (index, task) in tasks.enumerated() {
            let node = task.NodeID.map { nodes[$0] ?? $0 } ?? "no node"
            titles[task.ID] = (index == 0 ? "" : "\n") + "\(task.place) on \(node)"
        }
        try await engine.forEach(tasks.map { ContainerName($0.ID) }) { [titles] task in
            let list = try await processes(of: task, query, engine, within: CommandLimits.nodeAnswerSeconds)
            return "\(titles[task.text] ?? task.text)\n\(list)"
        }
    }
}
