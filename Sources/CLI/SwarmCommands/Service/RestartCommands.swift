import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct StackRestart: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "restart", abstract: "Replace a stack's tasks, with the same images and settings",
        discussion: """
            Each service is restarted as in a rolling update, after the services in its `depends_on`. With --detach, all \
            services restart at once. Jobs and completed services do not run again. Volumes stay, but the new tasks lack \
            the files that the old ones wrote elsewhere.

            EXAMPLE: swarmctl stack restart shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup var stack: StackArgument

    func run(_ engine: EngineClient) async throws {
        try await Restart(ofStack: try await stack.resolved(engine), engine).run(engine, options: wait)
    }
}

struct ServiceRestart: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "restart", abstract: "Replace the tasks of services, with the same images and settings",
        discussion: """
            The tasks are replaced as in a rolling update. `web` also means `shop_web` if no other stack has such a service.

            EXAMPLE: swarmctl service restart web
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Names or IDs of services", transform: Pasted.name) var services: [String]

    func run(_ engine: EngineClient) async throws {
        var found: [Docker.Service] = []
        for name in services {
            let service: Docker.Service = try await engine.service(orKey: name, for: .change).service
            if !found.contains(where: { $0.ID == service.ID }) { found.append(service) }
        }
        try await Restart(of: found, engine).run(engine, options: wait)
    }
}

extension Restart {
    fileprivate func run(_ engine: EngineClient, options: WaitOptions) async throws {
        for line in skipped where !options.quiet { Console.line("\(line), and is not restarted") }
        try await run(engine) { service, requested in
            try await ServiceWait(engine: engine, options: options, requested: requested)
                .run(service, named: service.Spec.Name ?? service.ID)
        }
    }
}
