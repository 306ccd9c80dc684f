import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct AttachCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "attach", abstract: "Attach to the input and output of a running container",
        discussion: """
            Press ctrl-p ctrl-q to detach and leave the container running.

            EXAMPLE: swarmctl attach --no-stdin web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of the container") var container: ContainerName
    @Flag(help: "Do not attach standard input") var noStdin = false
    @Flag(inversion: .prefixedNo, help: "Forward signals to the container") var sigProxy = true
    @Option(help: "Keys that detach from the container") var detachKeys = DetachKeys.standard

    func run(_ engine: EngineClient) async throws {
        let keys = try DetachKeys(option: detachKeys)
        let found = try await engine.container(container)
        guard found.State.Running else {
            throw CommandFailure(
                "container \(container.text) is not running: `swarmctl start -ai \(container.text)` starts it and attaches to it"
            )
        }
        guard !found.State.Paused else {
            throw CommandFailure(
                "container \(container.text) is paused: run `swarmctl unpause \(container.text)` first")
        }
        let hasTerminal = found.Config.Tty == true
        let input = !noStdin && found.Config.OpenStdin == true
        try LocalTerminal.check(input: input, hasTerminal: hasTerminal)
        let joined = AttachedContainer(
            engine: engine, name: ContainerName(found.Id), hasTerminal: hasTerminal,
            streams: Set(["stdout", "stderr"] + (input ? ["stdin"] : [])), detachKeys: keys,
            passesSignals: sigProxy && !hasTerminal)
        try ExitCode.pass(try await joined.run(until: "not-running") {})
    }
}

struct StartCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Start stopped containers",
        discussion: """
            EXAMPLES
              swarmctl start web db
              swarmctl start -ai shell       # start and attach
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]
    @Flag(name: .shortAndLong, help: "Attach to its output, forward signals, and exit with its exit code") var attach =
        false
    @Flag(name: .shortAndLong, help: "Attach standard input too") var interactive = false
    @Option(help: "Keys that detach from the container") var detachKeys = DetachKeys.standard

    static func hint(forService name: String) -> String? { ServiceHint.replacing(name) }

    func run(_ engine: EngineClient) async throws {
        guard attach || interactive else {
            try await engine.forEach(containers) { name in
                try await engine.send("POST", name.path("start"))
                return name.text
            }
            return
        }
        guard containers.count == 1 else { throw CommandFailure("-a and -i work with one container only") }
        let keys = try DetachKeys(option: detachKeys)
        let found = try await engine.container(containers[0])
        let hasTerminal = found.Config.Tty == true
        let input = interactive && found.Config.OpenStdin == true
        try LocalTerminal.check(input: input, hasTerminal: hasTerminal)
        let name = ContainerName(found.Id)
        let joined = AttachedContainer(
            engine: engine, name: name, hasTerminal: hasTerminal,
            streams: Set(["stdout", "stderr"] + (input ? ["stdin"] : [])), detachKeys: keys,
            passesSignals: !hasTerminal)
        let isRemoved = found.HostConfig.AutoRemove == true
        let code = try await joined.run(until: isRemoved ? "removed" : "next-exit") {
            try await engine.send("POST", name.path("start"))
        }
        try ExitCode.pass(code)
    }
}
