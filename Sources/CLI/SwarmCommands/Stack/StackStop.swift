import ArgumentParser
import CommandSupport
import StackClient
import SwarmClient

struct StackStop: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop", abstract: "Stop a stack's tasks, and keep its services and volumes",
        discussion: """
            Services stop before those in their `depends_on`. The stack stays stopped, also through reboots, until \
            `stack start` or `stack deploy`.

            Files outside of volumes and bound folders end with their tasks. The command names their folders, and at a \
            terminal asks first if a task has more than 10 MB.

            EXAMPLE: swarmctl stack stop shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Flag(name: .shortAndLong, help: "Do not ask about files outside of volumes") var yes: Bool = false
    @OptionGroup var stack: StackArgument

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        let losses: StopLosses = try await StopLosses(ofStack: name, engine)
        if !losses.sentences.isEmpty { Console.warning(([StopLosses.rule] + losses.sentences).joined(separator: "\n")) }
        if losses.areLarge, !yes, LocalTerminal.isInput, try !Console.confirms("Stop anyway? [y/N] ") {
            throw CommandFailure("nothing was stopped")
        }
        try await engine.stop(stack: name)
        if wait.detach { return Console.line(name) }
        try await engine.awaitStop(ofStack: name, try wait.value())
        if !wait.quiet { Console.line("Stack \(name) is stopped. Its volumes stay, and its tasks will start afresh.") }
    }
}

struct StackStart: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Start a stack that was stopped",
        discussion: """
            Services start after those in their `depends_on`. Finished jobs and x-pre-deploy do not run again.

            EXAMPLE: swarmctl stack start shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup var stack: StackArgument

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        try await engine.start(stack: name)
        if wait.detach { return Console.line(name) }
        try await engine.awaitStart(ofStack: name, try wait.value())
        if !wait.quiet { Console.line("Stack \(name) runs.") }
    }
}
