import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct ExecCommand: ProgramCommand {
    static let configuration = CommandConfiguration(
        commandName: "exec", abstract: "Execute a command in a running container",
        usage: "swarmctl exec [OPTIONS] CONTAINER COMMAND [ARGUMENT ...]",
        discussion: """
            On a manager, web.2 means the second task of the service web or shop_web, on any node; web alone, if it has only one. The exit \
            code is that of the command.

            EXAMPLES
              swarmctl exec -it web sh
              swarmctl exec -it web.2 sh
              swarmctl exec -u postgres db pg_dump shop > shop.sql
            """, helpNames: .long)

    static let spelling: OptionSpelling? = OptionSpelling(
        switches: [
            .init(["help"]), .init(["interactive"], "i"), .init(["tty"], "t"), .init(["detach"], "d"),
            .init(["privileged"]),
        ], endAtWord: true)

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Keep standard input open") var interactive = false
    @Flag(name: .shortAndLong, help: "Allocate a terminal") var tty = false
    @Flag(name: .shortAndLong, help: "Run the command in the background") var detach = false
    @Flag(help: "Give the command extended privileges") var privileged = false
    @Option(name: .shortAndLong, help: "Environment variable: KEY=VALUE, or KEY for its current value here; repeatable")
    var env: [String] = []
    @Option(help: "Read KEY=VALUE lines from this file; repeatable") var envFile: [String] = []
    @Option(name: .shortAndLong, help: "User to run as: NAME|UID[:GROUP|GID]") var user: String?
    @Option(name: .shortAndLong, help: "Working directory in the container") var workdir: String?
    @Option(help: "Keys that detach from the command") var detachKeys = DetachKeys.standard
    @Argument(parsing: .captureForPassthrough, help: "Container, command and its arguments")
    var words: [String]

    var commandScope: CommandScope { .container(ContainerName(words[0])) }

    /// ArgumentParser shows this command's usage only for errors that are thrown while it parses.
    mutating func validate() throws {
        try refuseUnknownOption()
        if words.count == 1 { throw ValidationError("the command is missing: swarmctl exec \(words[0]) COMMAND") }
    }

    func run(_ engine: EngineClient) async throws {
        let name = ContainerName(words[0])
        let keys = try DetachKeys(option: detachKeys)
        let request = try request(Surroundings.current)
        // Check first: an exec that is created but never started would be left behind.
        if !detach { try LocalTerminal.check(input: interactive, hasTerminal: tty) }
        let id = try await engine.orContainerName(name) { name in
            try await engine.reading(container: name, for: .execute) {
                try await engine.post($0.path("exec"), [], request, as: Docker.ContainerCreated.self).Id
            }
        }
        var start = Docker.ExecStart(Detach: detach, Tty: tty)
        start.ConsoleSize = request.ConsoleSize
        guard !detach else {
            try await engine.send("POST", ["exec", id, "start"], [], start)
            return
        }
        let target = SignalForwarder.Target(engine: engine, resizing: ["exec", id, "resize"], signalling: nil)
        let signals = SignalForwarder(target, hasTerminal: tty && LocalTerminal.isInput)
        defer { withExtendedLifetime(signals) {} }
        let copying = ClientStreams(
            hasFrames: !tty, input: interactive, output: true, detachKeys: tty ? keys : nil)
        let ending = try await engine.hijack("POST", ["exec", id, "start"], [], start) { connection in
            try await copying.copy(&connection)
        }
        if ending == .ended { try ExitCode.pass(try await engine.exitCode(ofExec: id)) }
    }

    func request(_ surroundings: Surroundings) throws -> Docker.ExecCreate {
        var request = Docker.ExecCreate()
        request.AttachStdin = interactive && !detach
        request.AttachStdout = !detach
        request.AttachStderr = !detach
        request.Tty = tty
        request.Privileged = privileged
        request.Cmd = Array(words.dropFirst())
        request.Env = try EnvironmentOption.values(env, files: envFile, surroundings).nonEmptyList
        request.User = user
        request.WorkingDir = workdir
        request.ConsoleSize = tty ? LocalTerminal.size.map { [$0.rows, $0.columns] } : nil
        return request
    }
}
