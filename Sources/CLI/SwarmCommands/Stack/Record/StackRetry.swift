import ArgumentParser
import ClusterModel
import CommandSupport
import SourceSchema
import StackClient
import SwarmClient

struct StackRetry: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "retry", abstract: "Run the failed last deployment of a stack again",
        discussion: """
            The managers run its plan again, so the compose files are not needed. Services that are already as planned \
            stay, and no completed x-pre-deploy runs again. Its --timeout and --on-failure apply as before. If you \
            interrupt this command, the deployment goes on; `stack cancel` stops it.

            EXAMPLES
              swarmctl stack retry shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var stack: StackArgument
    @Flag(name: .shortAndLong, help: "Exit immediately instead of waiting for the result") var detach = false
    @Flag(name: .shortAndLong, help: "Suppress progress output") var quiet = false

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        guard let former = try await engine.deployments(ofStack: name).first else {
            throw CommandFailure("stack \(name) has no deployment on record")
        }
        let path = ["stacks", name, "deployments"]
        var view: DeploymentView = try await engine.post(path + [former.ID, "retry"])
        if !quiet { Console.line("Retrying deployment \(former.ID) of stack \(name) as \(view.ID)") }
        if detach { return }
        var count = 0
        while true {
            let events = (view.Events ?? []).map(\.event)
            count += events.count
            for event in events {
                for text in event.warnings + event.virtualIPWarnings { Console.warning(text) }
                if !quiet { await engine.showOutput(ofHook: event, inStack: name) }
                for line in event.lines where !quiet { Console.line(line) }
            }
            if view.Phase != "\(StoredDeployment.Phase.applying)" || events.last?.kind.isLast == true { break }
            view = try await engine.get(path + [view.ID, "events"], [("after", String(count))])
        }
        try await engine.awaitEnd(of: view, within: .zero, isQuiet: quiet)
    }
}
