import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct ServicePromote: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "promote", abstract: "End a canary's test, and update all tasks of the service",
        discussion: """
            `swarmctl service rollback` takes the canary back instead.

            EXAMPLE: swarmctl service promote web
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String

    func run(_ engine: EngineClient) async throws {
        let current = try await engine.get(["services", service], as: Docker.Service.self)
        let notes = ServiceNotes("update", of: service)
        let interruption = await CommandInterruption { notes.text }
        defer { interruption.end() }
        notes.reach(.sent)
        try await engine.send("POST", ["services", current.ID, "promote"])
        notes.reach(.made(progress: nil))
        try await ServiceWait(engine: engine, options: wait, requested: RequestedSpec(current), notes: notes)
            .run(current, named: service)
    }
}
