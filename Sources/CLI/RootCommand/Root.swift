import AppCommands
public import ArgumentParser
import ClusterModel
import CommandSupport
import DashboardCommands
import DockerMigration
import Glibc
import StackClient
import SwarmClient
import SwarmCommands

/// `swarmctl`: finds the command that the arguments name, runs it, and turns its error into an exit code.
public struct Swarmctl: AsyncParsableCommand {
    public static let configuration = CommandConfiguration(
        commandName: "swarmctl",
        abstract: "Run containers on a cluster of machines",
        discussion: """
            EXAMPLES
              swarmctl check                            # find problems of this machine
              swarmctl init                             # create a cluster
              swarmctl init root@a root@b root@c        # the same on three machines
              swarmctl join TOKEN                       # add this machine to a cluster
              swarmctl stack deploy -c compose.yml      # deploy a compose file
              swarmctl service create --name web --replicas 2 --publish 8080:80 nginx
              swarmctl service scale web=5
              swarmctl exec -it web.2 sh                # a shell in a service's 2nd task
              swarmctl run --rm -it alpine sh           # a container on this machine only
              swarmctl dashboard                        # the cluster in a browser

            SHORT NAMES
              images, pull, push, tag, rmi, history, save, load and import are short for
              `image ls`, `image pull` and so on, as with Docker.

            DAEMON
            Commands talk to the daemon at --host, else at SWARM_HOST, else at DOCKER_HOST, else at that of --context \
            or `swarmctl context use`, else at unix:///run/swarm/swarm.sock. For ssh://[USER@]HOST[:PORT] they run ssh. \
            For tcp://HOST:PORT they use TLS, with --tlscacert, --tlscert and --tlskey, or \
            with ca.pem, cert.pem and key.pem in the folder SWARM_CERT_PATH or DOCKER_CERT_PATH.

            EXIT STATUS
              0   success
              1   the request was refused or failed
              2   an update was paused or rolled back, or tasks failed
              3   --timeout was reached
              4   the daemon cannot be reached
              64  wrong usage
            `run`, `exec`, `attach` and `start --attach` exit with the code of their program.
            """,
        groupedSubcommands: groups)

    private static let groups = CommandGroup.all(
        dashboard: DashboardCommand.self, migrate: MigrateCommand.self, app: AppCommand.self)
    static let subcommands = groups.flatMap(\.subcommands)

    public init() {}

    /// Docker's top-level aliases for the `image` commands.
    private static let shortNames = [
        "history": "history", "images": "ls", "import": "import", "load": "load", "pull": "pull", "push": "push",
        "rmi": "rm", "save": "save",
        "tag": "tag",
    ]

    static let connectionOptions = ["-H", "--host", "--context", "--tlscacert", "--tlscert", "--tlskey"]

    /// Normalizes the arguments. As with `docker`, connection options may come first; they are moved after the command,
    /// which parses them.
    static func placed(_ arguments: [String]) throws -> [String] {
        var options: [String] = []
        var rest = arguments[...]
        while let option = rest.first {
            if connectionOptions.contains(option), rest.count > 1 {
                options += rest.prefix(2)
                rest = rest.dropFirst(2)
            } else if connectionOptions.dropFirst().contains(where: { option.hasPrefix($0 + "=") }) {
                options.append(option)
                rest = rest.dropFirst()
            } else {
                break
            }
        }
        if let name = rest.first.flatMap({ shortNames[$0] }) { rest = ["image", name] + rest.dropFirst() }
        rest = CommandNames.translated(rest)
        let (command, type) = command(in: rest)
        rest = rest.dropFirst(command.count)
        if let fault = CommandNames.fault(of: rest.first, behind: command, type) { throw ValidationError(fault) }
        if type is StackAllow.Type { rest = StackAllow.withHostNames(Array(rest))[...] }
        if type is AppInstall.Type || type is DashboardEnable.Type {
            rest = StackAllow.withHostNames(Array(rest), catchesURLs: true)[...]
        }
        let mayDiffer = rest.first?.hasPrefix("-") == true || rest.contains(where: OptionSpelling.hasTruth)
        guard mayDiffer, let type = type?.configuration.defaultSubcommand ?? type,
            type.configuration.subcommands.isEmpty
        else { return command + options + rest }
        let spelling = try (type as? any ProgramCommand.Type)?.spelling ?? OptionSpelling(of: type)
        guard spelling.endAtWord else { return command + options + spelling.withoutValues(rest) }
        do {
            let (given, words) = try spelling.arranged(rest)
            return given.contains("--help") ? ["help"] + command : command + options + given + words
        } catch var failure as CommandFailure where type is any ProgramCommand.Type {
            // Exit codes below 125 are reserved for the container's program.
            failure.status = .notStarted
            throw failure
        }
    }

    /// Returns the names and the type of the command at the start of the arguments.
    private static func command(in arguments: ArraySlice<String>) -> ([String], (any ParsableCommand.Type)?) {
        var names: [String] = []
        var type: (any ParsableCommand.Type)?
        for name in arguments {
            let commands = type?.configuration.subcommands ?? subcommands
            let next = commands.first { $0._commandName == name || $0.configuration.aliases.contains(name) }
            guard let next else { break }
            names.append(name)
            type = next
        }
        return (names, type)
    }

    /// Parses a command without the tree of all commands, which takes ArgumentParser 4 ms to build.
    ///
    /// - Returns: nil for groups, help and errors, whose texts need the tree.
    static func parsedAlone(_ arguments: [String]) -> (any ParsableCommand)? {
        let (names, type) = command(in: arguments[...])
        guard let type, type.configuration.subcommands.isEmpty,
            let parsed = try? type.parseAsRoot(Array(arguments.dropFirst(names.count)))
        else { return nil }
        return Swift.type(of: parsed) == type ? parsed : nil
    }

    /// Whether the command is slow to parse, and certain to use the daemon that the environment names.
    ///
    /// - Parameter arguments: as ``placed(_:)`` returns them, with each option on its own.
    static func connectsEarly(_ arguments: [String]) -> Bool {
        command(in: arguments[...]).1 is any ProgramCommand.Type
            && !arguments.contains { connectionOptions.contains(String($0.prefix { $0 != "=" })) }
    }

    /// Runs what the process's arguments ask for, and exits.
    public static func launch() async -> Never {
        var type: (any ParsableCommand.Type)?
        // Swift reads the arguments from /proc. Without it, every command would look like a request for help.
        guard !CommandLine.arguments.isEmpty else {
            Console.error("swarmctl: cannot read the command line: /proc is not mounted (`mount -t proc proc /proc`)")
            ProcessEnd.leave(CommandFailure.Status.refused.rawValue)
        }
        let given = Array(CommandLine.arguments.dropFirst())
        // ArgumentParser's own `--version` is not used, because it would also match in a program's arguments.
        if [["-v"], ["--version"]].contains(given) {
            Console.line("swarmctl version \(EngineVersion.current)")
            ProcessEnd.leave(0)
        }
        do {
            let arguments = try placed(given)
            if let text = Overview.text(for: arguments) {
                Console.line(text)
                ProcessEnd.leave(0)
            }
            type = command(in: arguments[...]).1
            if connectsEarly(arguments) { EngineClient.connectInBackground() }
            var command = try parsedAlone(arguments) ?? parseAsRoot(arguments)
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
            ProcessEnd.leave(0)
        } catch let failure as CommandFailure {
            Console.error("swarmctl: \(failure.message)")
            ProcessEnd.leave(failure.status.rawValue)
        } catch {
            if let failure = CommandFailure(ofConnection: error) {
                Console.error("swarmctl: \(failure.message)")
                ProcessEnd.leave(failure.status.rawValue)
            }
            let isWrong = exitCode(for: error) == .validationFailure
            if isWrong, let fault = CommandNames.fault(ofOptions: given, for: type) {
                leave(with: ValidationError(fault))
            }
            guard isWrong, type is any ProgramCommand.Type else { leave(with: error) }
            // Exit codes below 125 are reserved for the container's program.
            Console.error(fullMessage(for: error))
            ProcessEnd.leave(CommandFailure.Status.notStarted.rawValue)
        }
    }

    /// As ArgumentParser's `exit(withError:)`, which also prints the help.
    private static func leave(with error: any Error) -> Never {
        let (text, code) = (fullMessage(for: error), exitCode(for: error))
        if !text.isEmpty { code.isSuccess ? print(text) : Console.error(text) }
        ProcessEnd.leave(code.rawValue)
    }
}
