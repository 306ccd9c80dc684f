import ArgumentParser
import DockerSchema
import SwarmClient

struct ServiceRun: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a job now",
        discussion: """
            Waits until the job is complete. Its schedule does not change.

            EXAMPLES
              swarmctl service run backup
              swarmctl service run --timeout 1h backup
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String

    func run(_ engine: EngineClient) async throws {
        let current = try await engine.get(["services", service], as: Docker.Service.self)
        guard current.JobStatus != nil else {
            throw CommandFailure(
                "\(service) is not a job; `swarmctl service update --force \(service)` replaces the tasks of a service")
        }
        var spec = current.Spec
        let force = (spec.TaskTemplate?.ForceUpdate ?? 0) + 1
        spec.TaskTemplate?.ForceUpdate = force
        try await engine.updateService(current, to: spec)
        try await ServiceWait(engine: engine, options: wait, expectsRun: true).run(current, named: service)
    }
}
