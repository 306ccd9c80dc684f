import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct RunCommand: ProgramCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Create and run a container on this node",
        usage: "swarmctl run [OPTIONS] IMAGE [COMMAND] [ARGUMENT ...]",
        discussion: """
            The exit code is that of the command, or 125 if the container could not be created or started, 126 if the command \
            cannot be executed, and 127 if it does not exist.

            EXAMPLES
              swarmctl run --rm -it alpine sh
              swarmctl run -d --name web -p 8080:80 nginx
              tar -c . | swarmctl run --rm -i -v data:/data alpine tar -x -C /data
            """, helpNames: .long)

    static let spelling = CreateCommand.spelling.map { create in
        OptionSpelling(
            switches: create.switches + [.init(["detach"], "d"), .init(["sig-proxy"], hasOpposite: true)],
            endAtWord: true)
    }

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Run the container in the background and print its ID") var detach = false
    @Flag(inversion: .prefixedNo, help: "Forward signals to the container") var sigProxy = true
    @Option(help: "Keys that detach from the container") var detachKeys = DetachKeys.standard
    @OptionGroup var options: CreateOptions
    @Argument(parsing: .captureForPassthrough, help: "Image, command and its arguments") var words: [String]

    func run(_ engine: EngineClient) async throws {
        do {
            try ExitCode.pass(try await runProgram(engine))
        } catch var failure as CommandFailure {
            // Exit codes below 125 are reserved for the program.
            if failure.status.rawValue < CommandFailure.Status.notStarted.rawValue { failure.status = .notStarted }
            throw failure
        }
    }

    private func runProgram(_ engine: EngineClient) async throws -> Int32? {
        var definition = try options.definition(
            image: words[0], arguments: Array(words.dropFirst()), Surroundings.current)
        let keys = try DetachKeys(option: detachKeys)
        let config = definition.config
        let isAttached = !detach
        if isAttached {
            try LocalTerminal.check(input: config.AttachStdin == true, hasTerminal: config.Tty == true)
        } else {
            guard options.program.attach.isEmpty else { throw CommandFailure("-a and -d cannot be used together") }
            definition.config.AttachStdin = false
            definition.config.AttachStdout = false
            definition.config.AttachStderr = false
            definition.config.StdinOnce = false
        }
        let id = try await ContainerCreation(engine: engine, options: options).create(definition)
        let name = ContainerName(id)
        let streams = [("stdin", config.AttachStdin), ("stdout", config.AttachStdout), ("stderr", config.AttachStderr)]
        guard isAttached else {
            try await RunCommand.start(name, engine)
            Console.line(id)
            return nil
        }
        if config.AttachStdout != true, config.AttachStderr != true { Console.line(id) }
        let joined = AttachedContainer(
            engine: engine, name: name, hasTerminal: config.Tty == true,
            streams: Set(streams.filter { $0.1 == true }.map(\.0)), detachKeys: keys, passesSignals: sigProxy)
        return try await joined.run(until: options.program.remove ? "removed" : "next-exit") {
            try await RunCommand.start(name, engine)
        }
    }

    /// - Throws: ``CommandFailure`` whose status tells a missing program from one that is not executable.
    private static func start(_ name: ContainerName, _ engine: EngineClient) async throws {
        do {
            try await engine.send("POST", name.path("start"))
        } catch var failure as CommandFailure {
            let cause = LegacyText.start(failure.message).cause?.kind(StartCause.self)
            if cause == .programMissing || cause == .directoryMissing {
                failure.status = .programMissing
            } else if cause == .notExecutable {
                failure.status = .notExecutable
            }
            throw failure
        }
    }
}

struct CreateCommand: ProgramCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a container on this node without starting it",
        usage: "swarmctl create [OPTIONS] IMAGE [COMMAND] [ARGUMENT ...]",
        discussion: """
            EXAMPLE: swarmctl start "$(swarmctl create -v data:/data alpine sleep 60)"
            """, helpNames: .long)

    static let spelling: OptionSpelling? = OptionSpelling(
        switches: [
            .init(["help"]), .init(["interactive"], "i"), .init(["tty"], "t"), .init(["init"], hasOpposite: true),
            .init(["rm"]), .init(["publish-all"], "P"), .init(["read-only"]), .init(["privileged"]),
            .init(["oom-kill-disable"]), .init(["no-healthcheck"]), .init(["quiet"], "q"),
            .init(["disable-content-trust"]),
        ], endAtWord: true)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var options: CreateOptions
    @Argument(parsing: .captureForPassthrough, help: "Image, command and its arguments") var words: [String]

    func run(_ engine: EngineClient) async throws {
        let definition = try options.definition(
            image: words[0], arguments: Array(words.dropFirst()), Surroundings.current)
        Console.line(try await ContainerCreation(engine: engine, options: options).create(definition))
    }
}
