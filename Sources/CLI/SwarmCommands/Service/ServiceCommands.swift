import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct ServiceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "service", abstract: "Manage services",
        subcommands: [
            ServiceCreate.self, ServiceList.self, ServiceTasks.self, ServiceInspect.self, ServiceScale.self,
            ServiceUpdate.self, ServiceRestart.self, ServiceRollback.self, ServiceHistory.self, ServiceRun.self,
            ServiceRemove.self,
            ServiceLogs.self, ServiceStats.self, ServiceRebalance.self, ServicePromote.self,
        ])
}

struct ServiceList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List services",
        discussion: "EXAMPLE: swarmctl service ls --filter label=team=shop")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, label, mode; repeatable") var filter: [String] =
        []

    func run(_ engine: EngineClient) async throws {
        let services = try await engine.get(
            ["services"], try EngineClient.filters(parsing: filter) + [("status", "true")], as: [Docker.Service].self)
        try await ServiceListing.print(services, engine, output)
    }
}

struct ServiceTasks: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ps", abstract: "List the tasks of services",
        discussion: """
            `web` also means `shop_web`. `web.2` lists the tasks of one replica.

            EXAMPLE: swarmctl service ps --filter desired-state=running web
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Argument(help: "Names or IDs of services", transform: Pasted.name) var services: [String]
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, node, desired-state; repeatable") var filter:
        [String] = []
    @Flag(help: "Print node IDs instead of names") var noResolve = false

    func run(_ engine: EngineClient) async throws {
        var whole: [(name: String, service: Docker.Service)] = []
        var single: [Docker.Task] = []
        for name in services {
            do {
                whole.append(try await engine.service(orKey: name))
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                let named = try await engine.tasks(named: name)
                if named.isEmpty { throw failure }
                single += named
            }
        }
        let wholeIDs = Set(whole.map { $0.service.ID })
        let singleIDs = Set(single.map(\.ID))
        let owners = wholeIDs.union(single.compactMap(\.ServiceID)).sorted().map { ("service", $0) }
        let all = try await engine.get(
            ["tasks"], try EngineClient.filters(parsing: filter, adding: owners), as: [Docker.Task].self)
        let tasks = all.filter { wholeIDs.contains($0.ServiceID ?? "") || singleIDs.contains($0.ID) }
        try await TaskListing.print(tasks, engine, output, resolves: !noResolve)
        guard output.format == nil, !output.quiet else { return }
        for (name, service) in whole { tellScaling(of: service, named: name) }
    }

    /// Prints the state of autoscaling, sleep and canaries to standard error, because programs read the table.
    private func tellScaling(of service: Docker.Service, named name: String) {
        let now = LocalTime.now
        if let text = service.AutoscaleStatus?.text(of: name, now: now) { Console.error(text) }
        if let text = service.sleepNote(now: now) { Console.error(text) }
        if service.isTestingCanary { Console.error("\(name): \(service.UpdateStatus?.Message ?? "")") }
    }
}

struct ServiceInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on services",
        discussion: """
            EXAMPLES
              swarmctl service inspect --pretty web
              swarmctl service inspect --format '{{.Spec.Mode.Replicated.Replicas}}' web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of services", transform: Pasted.name) var services: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(help: "Print a human-readable summary, in the terms of compose files") var pretty = false

    func validate() throws { try PrettyInspection.validate(pretty, format: format) }

    func run(_ engine: EngineClient) async throws {
        if pretty { return try await PrettyInspection.show(services: services, engine) }
        // A script that discards the output tests whether the name is taken.
        let use: KeyUse = Console.isDiscarded ? .inspect : .read
        var found: [JSONValue] = []
        for name in services {
            found.append(
                try await engine.reading(service: name, for: use) {
                    try await engine.get(["services", $0], EngineClient.asSent, as: JSONValue.self)
                })
        }
        try Inspection.print(found, format: format)
    }
}

struct ServiceRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove services and their tasks",
        discussion: "EXAMPLE: swarmctl service rm web")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of services", transform: Pasted.name) var services: [String]

    func run(_ engine: EngineClient) async throws {
        try await engine.remove("services", services)
    }
}

struct ServiceScale: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "scale", abstract: "Scale replicated services",
        discussion: """
            `web` also means `shop_web` if no other stack has such a service. The number is the new total.

            EXAMPLES
              swarmctl service scale web=5
              swarmctl service scale web=5 worker=2 --timeout 30s
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: ArgumentHelp("SERVICE=NUMBER", valueName: "service=number"), transform: Pasted.name) var targets:
        [String]

    func run(_ engine: EngineClient) async throws {
        let wanted = try targets.map { text in
            let (name, number) = try FlagValue.pair(text)
            if let reason = FlagValue.refusal(ofRelative: number) {
                throw CommandFailure("nothing was scaled: \"\(text)\": \(reason)")
            }
            guard let count = UInt64(number) else { throw CommandFailure("\"\(text)\" is not SERVICE=NUMBER") }
            return (Pasted.name(name), count)
        }
        var changes: [(name: String, service: Docker.Service, count: UInt64)] = []
        for (given, count) in wanted {
            let (name, service) = try await engine.service(orKey: given, for: .change)
            changes.append((name, service, count))
        }
        let specs = try changes.map { try $0.service.Spec.scaled(to: $0.count, named: $0.name) }
        if specs.count > 1, let refused = try await engine.refusals(of: specs, before: "nothing was scaled").first {
            throw CommandFailure("nothing was scaled: \(refused.name): \(refused.reason)")
        }
        var requested: [String: RequestedSpec] = [:]
        for (name, service, count) in changes {
            requested[name] = try await engine.changeService(service) { service in
                let spec = try service.Spec.scaled(to: count, named: name)
                // The same spec again would resume a paused update.
                if service.isPaused, service.JobStatus == nil, spec == service.Spec {
                    return RequestedSpec(spec, version: service.Version, former: spec)
                }
                let updated = try await engine.updateService(service, to: spec, scales: true)
                return RequestedSpec(spec, version: updated.Version, former: service.Spec)
            }
            if wait.detach, !wait.quiet { Console.line("\(name) scaled to \(count)") }
        }
        guard !wait.detach else { return }
        for (name, _, _) in changes {
            try await ServiceWait(
                engine: engine, options: wait, requested: requested[name], settles: false, waitsForEnds: true
            ).run(name)
        }
        // Without an earlier task to lead them to, the nodes refuse clients until they know a new one.
        if changes.contains(where: { $0.count > 0 && $0.service.Spec.Mode?.Replicated?.Replicas == 0 }) {
            try await Task.sleep(for: CommandLimits.firstTasksSpreadTime)
        }
    }
}

struct ServiceRollback: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback", abstract: "Revert changes to a service's configuration",
        discussion: """
            Without --to, the service returns to its configuration before the last change. A second rollback undoes the first, as \
            with Docker. Revisions that have failed are skipped.

            EXAMPLES
              swarmctl service rollback web
              swarmctl service rollback --to 3 web    # see `service history`
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Option(help: ArgumentHelp("Return to this revision", valueName: "revision"), transform: FlagValue.count) var to:
        UInt64?
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String

    func run(_ engine: EngineClient) async throws {
        let current = try await engine.get(["services", service], as: Docker.Service.self)
        let notes = ServiceNotes("rollback", of: service)
        let interruption = await CommandInterruption { notes.text }
        defer { interruption.end() }
        notes.reach(.sent)
        let requested = try await engine.rollBackService(current, to: to)
        notes.reach(.made(progress: nil))
        try await ServiceWait(
            engine: engine, options: wait, requested: requested, notes: notes,
            keepsReplicas: to == nil && current.PreviousSpec?.Mode == current.Spec.Mode
        )
        .run(current, named: service)
    }
}

extension ServiceListing {
    static func print(_ services: [Docker.Service], _ engine: EngineClient, _ output: OutputOptions) async throws {
        let sorted = services.sorted { ($0.Spec.Name ?? "", $0.ID) < ($1.Spec.Name ?? "", $1.ID) }
        var listing = Listing(
            columns: [
                ("ID", "ID"), ("NAME", "Name"), ("MODE", "Mode"), ("REPLICAS", "Replicas"), ("IMAGE", "Image"),
                ("PORTS", "Ports"),
            ], rows: sorted.map { row($0, output.style) })
        if output.isForTerminal {
            let notes = await ServiceTrouble.notes(on: sorted, engine)
            for (index, service) in sorted.enumerated() { listing.rows[index]["Note"] = notes[service.ID] }
            if !notes.isEmpty { listing.columns.append(("NOTE", "Note")) }
            listing.whole = "Note"
        }
        try listing.print(output)
    }
}
