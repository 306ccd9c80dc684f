import ArgumentParser
import CommandSupport
import Compose
import ContainerCommands
import DockerSchema
import FoundationEssentials
import Operations
import StackClient
import SwarmClient

struct StackRun: ClusterCommand, ProgramCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a command in a new container of a compose file's service",
        usage: "swarmctl stack run [OPTIONS] SERVICE [COMMAND [ARGUMENT ...]]",
        discussion: """
            Works like `docker compose run --rm`, also before the first deployment and for a service of a profile. The \
            container has the settings in the files, and the stack's volumes. Dependencies that do not run are deployed \
            first, and stay. No running service changes.

            The exit code is that of the command, or 125 if it did not start or its result is unknown.

            EXAMPLES
              swarmctl stack run web ./manage.py createsuperuser
              swarmctl stack run -c compose.yml --stack shop backup
              swarmctl stack run --no-deps --entrypoint sh web
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var files: ComposeOptions
    @Option(
        name: [.long, .customLong("project-name")],
        help: ArgumentHelp("Name of the stack (default: as for `stack deploy`)", valueName: "name"))
    var stack: String?
    @Flag(help: "Neither start the service's dependencies nor wait for them") var noDeps = false
    @Flag(help: "Build the images with a `build` section, even if they exist") var build = false
    @Flag(help: "Copy the sources of relative binds to the nodes, as with `stack deploy`") var shipFiles = false
    @Option(
        name: [.long, .customLong("pull")],
        help: ArgumentHelp("When to check which image a tag means: always, changed or never", valueName: "when"),
        transform: { text in
            guard let value = ImageResolution(rawValue: ["missing", "policy"].contains(text) ? "changed" : text) else {
                throw ValidationError("use always, changed or never")
            }
            return value
        })
    var resolveImage = ImageResolution.changed
    @Option(
        help: ArgumentHelp(
            "Limit on each wait before the command starts (default: 5m, 0 for no limit)", valueName: "duration"))
    var timeout: String?
    @Flag(
        name: [.short, .long, .customLong("quiet-pull"), .customLong("quiet-build")], help: "Suppress progress output")
    var quiet = false
    @OptionGroup(title: "Container") var container: StackRunOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @Argument(parsing: .captureForPassthrough, help: "The service's key in the files, a command and its arguments")
    var words: [String]

    func run(_ engine: EngineClient) async throws {
        do {
            try ExitCode.pass(try await exitCode(engine))
        } catch var failure as CommandFailure {
            // Exit codes below 125 are reserved for the program.
            failure.status = .notStarted
            throw failure
        }
    }

    private func exitCode(_ client: EngineClient) async throws -> Int32 {
        var engine = client
        // Standard output belongs to the command.
        engine.output = CommandOutput { Console.write(bytes: $0.utf8, toError: true) }
        let (written, key) = (words[0], ServiceKeys.name(for: words[0]))
        let request = try container.request(Array(words.dropFirst(words.dropFirst().first == "--" ? 2 : 1)))
        let limit = try WaitOptions.parse(timeout.map { ["--timeout=\($0)"] } ?? []).limit()
        let repeated = try await RepeatedDeployment(files, name: stack, shipsFiles: shipFiles, engine)
        if !quiet, let note = repeated.note { Console.error(note) }
        var plan = try await repeated.files.plan(
            stack: repeated.name, shipsFiles: repeated.shipsFiles, service: written,
            overrides: try container.overrides(of: written), engine
        ) { plan in
            if !quiet, let note = plan.noteOnName { Console.error(note) }
            try files.report(plan.warnings.filter { $0.cause != .hint }, strictly: "the command did not start")
            let keys = plan.services.map(\.key)
            guard keys.contains(key) else {
                let others = keys.isEmpty ? "" : ": name one of " + keys.joined(separator: ", ")
                throw CommandFailure("the files have no service \(written)\(others)")
            }
        }
        // A command may leave out an override file on purpose, and starts only services that do not run.
        plan.command = nil
        var policy = DeploymentPolicy(resolution: resolveImage, prunes: false)
        policy.registry = try await registry.limited(to: plan, engine).choice
        (policy.wait, policy.buildsAll, policy.isStrict) = (Waiting(limit: limit, quiet: quiet), build, files.strict)
        let job = try await OneOffCommand(plan, policy, engine).create(request, of: key, startsDependencies: !noDeps)
        for warning in job.Warnings ?? [] { Console.warning(warning) }
        return try await CommandSession(
            engine: engine, job: job.ID, hasTerminal: request.Tty == true, hasInput: request.OpenStdin == true,
            timeout: limit, isQuiet: quiet
        ).run()
    }
}

/// The options of `docker compose run` that describe the container.
struct StackRunOptions: ParsableArguments {
    @Flag(name: .shortAndLong, inversion: .prefixedNo, help: "Pass standard input to the command")
    var interactive = true
    @Flag(name: .shortAndLong, inversion: .prefixedNo, help: "Allocate a terminal (default: at a terminal)")
    var tty: Bool?
    @Flag(name: [.customShort("T"), .customLong("no-TTY")], help: "The same as --no-tty") var lacksTerminal = false
    @Option(name: .shortAndLong, help: "Environment variable: KEY=VALUE, or KEY for its current value here; repeatable")
    var env: [String] = []
    @Option(help: ArgumentHelp("Read the container's variables from this file too; repeatable", valueName: "file"))
    var envFromFile: [String] = []
    @Option(name: .shortAndLong, help: "User to run as: NAME|UID[:GROUP|GID]") var user: String?
    @Option(name: .shortAndLong, help: "Working directory in the container") var workdir: String?
    @Option(help: "Command line that replaces the entrypoint; '' for none") var entrypoint: String?
    @Option(name: .shortAndLong, help: "Mount a path or a volume of the files: SOURCE:TARGET[:ro]; repeatable")
    var volume: [String] = []
    @Option(name: .shortAndLong, help: "Publish a port: PUBLISHED:TARGET; repeatable") var publish: [String] = []
    @Flag(name: [.customShort("P"), .long], help: "Publish the service's ports") var servicePorts = false
    @Flag(help: "Answer to the service's names in its networks") var useAliases = false
    @Option(help: "Add a Linux capability; repeatable") var capAdd: [String] = []
    @Option(help: "Drop a Linux capability; repeatable") var capDrop: [String] = []
    @Flag(help: "Has no effect: the container is always removed") var rm = false
    @Flag(help: .hidden) var removeOrphans = false
    @Option(help: .hidden) var name: String?
    @Option(name: .shortAndLong, help: .hidden) var label: [String] = []
    @Flag(name: .shortAndLong, help: .hidden) var detach = false

    func request(_ command: [String]) throws -> Docker.ServiceRunRequest {
        if detach {
            throw CommandFailure(
                "a command ends with its client, so --detach does not work: for work in the background, deploy the "
                    + "service with `mode: replicated-job`")
        }
        let ignored = [("--name", name != nil), ("--label", !label.isEmpty), ("--remove-orphans", removeOrphans)]
        for (option, isGiven) in ignored where isGiven { Console.warning("\(option) has no effect") }
        let hasTerminal = !lacksTerminal && tty ?? (LocalTerminal.isInput && Console.isTerminal)
        try LocalTerminal.check(input: interactive, hasTerminal: hasTerminal)
        var request = Docker.ServiceRunRequest()
        // The service's command was meant for its own entrypoint.
        request.Cmd = command.isEmpty && entrypoint == nil ? nil : command
        if let entrypoint {
            guard let words = ShellWords.split(entrypoint, hasComments: false) else {
                throw CommandFailure("--entrypoint has a quote that is not closed")
            }
            request.Entrypoint = words.isEmpty ? [""] : words
        }
        (request.Tty, request.OpenStdin, request.User, request.WorkingDir) = (hasTerminal, interactive, user, workdir)
        request.Env = try EnvironmentOption.values(env, files: envFromFile, Surroundings.current)
        (request.ServicePorts, request.UseAliases) = (servicePorts || !publish.isEmpty, useAliases)
        return request
    }

    /// The options that are keys of a service, as a file. The rules for the files' mounts and ports then apply to them.
    func overrides(of service: String) throws -> [ComposeFile] {
        let mounts = volume.map { $0.hasPrefix(".") ? FileManager.default.currentDirectoryPath + "/" + $0 : $0 }
        let lists = [
            ("volumes:", mounts), (servicePorts ? "ports:" : "ports: !override", publish), ("cap_add:", capAdd),
            ("cap_drop:", capDrop),
        ]
        var lines: [String] = []
        for (key, values) in lists where !values.isEmpty {
            lines.append("    \(key) \(try DockerJSON.text(values).replacing("$", with: "$$"))\n")
        }
        if lines.isEmpty { return [] }
        let text = "services:\n  \(try DockerJSON.text(service)):\n" + lines.joined()
        return [ComposeFile(name: "the command's options", bytes: Array(text.utf8))]
    }
}
