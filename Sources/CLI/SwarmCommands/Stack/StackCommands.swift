import ArgumentParser
import CommandSupport
import Compose
import DockerSchema
import FoundationEssentials
import Operations
import StackClient
import SwarmClient

struct StackCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stack", abstract: "Manage stacks: deploy compose files to the cluster",
        groupedSubcommands: [
            CommandGroup(
                name: "Deployment",
                subcommands: [
                    StackDeploy.self, StackDiff.self, StackStatus.self, StackWaitCommand.self, StackCancel.self,
                    StackRetry.self, StackApprove.self,
                ]),
            CommandGroup(
                name: "Inspection", subcommands: [StackList.self, StackServices.self, StackTasks.self, StackLogs.self]),
            CommandGroup(
                name: "Operation",
                subcommands: [
                    StackRestart.self, StackStop.self, StackStart.self, StackRun.self, MaintenanceCommand.self,
                    StackRemove.self,
                ]),
            CommandGroup(
                name: "Update and recovery",
                subcommands: [
                    StackOutdated.self, StackUpdate.self, StackHistory.self, StackRollbackCommand.self,
                    StackRestoreCommand.self,
                ]),
            CommandGroup(
                name: "Configuration",
                subcommands: [
                    StackEdit.self, StackEnvCommand.self, StackFilesCommand.self, StackConfig.self, StackExport.self,
                    StackKey.self, StackAllow.self,
                ]),
        ])
}

struct StackDeploy: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "deploy", abstract: "Deploy a new stack or update an existing stack",
        discussion: """
            Values in later files override those in earlier ones. Unsupported keys cause a warning. Variables come from the \
            environment and --env-file, then from `stack env`, then from the file .env next to the first compose file.

            Without -c, the command repeats the stack's last deployment from this folder: its files, profiles and env files.

            The stack's name is the argument, else that of the one stack which this folder has deployed, else `name:` in the files, else COMPOSE_PROJECT_NAME, else the name of the first \
            file's folder. The folder's name is refused for a stack that was last deployed from another folder or client.

            Deploying the same files again only updates services whose image tag, such as web:latest, now means another image, \
            or whose bound file has been edited. A known database keeps its image until `stack update`.

            Services wait for those in `depends_on`.

            Each deployment builds the services with a `build` section, on this manager. If a service also has an `image`, \
            it is built only when that image is missing, or with --build. The image is pushed to the registry in its name, \
            or else to the cluster.

            Files that SOPS has encrypted for the key of `stack key` are decrypted.

            A deployment that would lose a value, an edit or data by accident stops before any change, or asks at a terminal. \
            Warnings name the volumes, host names and ports that services lose, and the services that are not in the files.

            A renamed service that writes to a volume needs --prune, which stops the old service before the new one starts.

            The managers carry the deployment out, also if this command loses its connection. Deployments of one stack take \
            turns. `stack status` shows the running or last one.

            If you interrupt a deployment with Ctrl-C, nothing is undone, and the command shows how to continue or go back.

            EXAMPLES
              swarmctl stack deploy                               # as the last time
              swarmctl stack deploy -c compose.yml                # named after its folder
              swarmctl stack deploy shop                          # ./compose.yml
              swarmctl stack deploy -c compose.yml -c production.yml --prune shop
              swarmctl stack deploy -c compose.yml --env-file production.env shop
              swarmctl stack deploy -c compose.yml --dry-run shop     # change nothing
              swarmctl stack deploy -c compose.yml --on-failure rollback shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup var files: ComposeOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @OptionGroup var target: StackTarget
    @Flag(help: "Run all jobs of the stack again, even if they have not changed") var runJobs = false
    @Flag(help: "Build all images with a `build` section, even if they exist") var build = false
    @Flag(inversion: .prefixedNo, help: "Leave the files with the managers, for `stack files` and `stack edit`")
    var keepFiles = true
    @Flag(help: "Only show what would change, like `stack diff`") var dryRun = false
    @Flag(help: "With --dry-run: print JSON") var json = false
    @Option(
        help: ArgumentHelp(
            "What to do if the deployment fails: keep all that was done, or rollback the whole stack (default: only a service whose new tasks crash goes back)",
            valueName: "action"))
    var onFailure = FailureAction.omitted

    enum FailureAction: ExpressibleByArgument {
        case keep
        case rollback
        case omitted

        static let allValueStrings = ["keep", "rollback"]
        var defaultValueDescription: String { self == .omitted ? "" : "\(self)" }

        init?(argument: String) {
            guard Self.allValueStrings.contains(argument) else { return nil }
            self = argument == "keep" ? .keep : .rollback
        }
    }

    func validate() throws {
        if json, !dryRun { throw ValidationError("--json needs --dry-run") }
        if onFailure == .rollback, wait.detach {
            throw ValidationError("--on-failure rollback and --detach cannot be used together")
        }
    }

    func run(_ engine: EngineClient) async throws {
        var plan = try await target.plan(files, engine, strictly: "nothing was deployed", isQuiet: wait.quiet)
        if !keepFiles { plan.kept = nil }
        var policy = try await target.policy(for: plan, files, registry, engine)
        (policy.wait, policy.runsJobs, policy.buildsAll) = (try wait.value(), runJobs, build)
        policy.removesKeptFiles = !keepFiles
        if onFailure != .omitted { policy.onFailure = onFailure == .keep ? .keep : .rollback }
        var deployment = StackDeployment(plan, policy, engine)
        if dryRun {
            let preview = try await deployment.preview()
            try preview.print(asJSON: json)
            if preview.isRefused || !preview.losses.isEmpty { throw ExitCode(1) }
            return
        }
        // The question comes before the stack's turn, so that it delays no other deployment.
        if LocalTerminal.isInput, !files.composeFile.contains("-") {
            let losses: [DeploymentLoss] = try await deployment.losses()
            try losses.confirm()
            deployment = deployment.accepting(losses)
        }
        try await deployment.runInterruptibly { await deployment.run() }
    }
}

struct StackConfig: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config", abstract: "Output the final compose file, after merges and variables",
        discussion: """
            Prints the same warnings as a deployment, to standard error. It does not need the daemon, and so it leaves out \
            the stack's key and stored variables, except with --decrypt.

            EXAMPLES
              swarmctl stack config -c compose.yml -c production.yml
              swarmctl stack config -c compose.yml --strict > /dev/null   # check a file
            """)

    /// Used only to decrypt. Scripts can pass the same options to every command.
    @OptionGroup(visibility: .hidden) var connection: ConnectionOptions
    @OptionGroup var files: ComposeOptions
    @Flag(help: "Only merge the files: keep their variables, and do not check their settings")
    var skipInterpolation = false

    @Flag(help: "Decrypt the files of SOPS, use the stored variables, and print their values in clear text")
    var decrypt = false
    @Option(
        help: ArgumentHelp(
            "With --decrypt: the stack whose key and variables apply (default: as for `stack deploy`)",
            valueName: "name"))
    var stack: String?

    func validate() throws {
        if stack != nil, !decrypt { throw ValidationError("--stack needs --decrypt") }
        if decrypt, skipInterpolation {
            throw ValidationError("--decrypt and --skip-interpolation cannot be used together")
        }
    }

    func run() async throws {
        let merged: MergedFiles
        if decrypt {
            let engine = try connection.engine(ProcessInfo.processInfo.environment, usesCurrentContext: true)
            merged = try await files.decrypted(stack: stack, engine)
        } else {
            merged = try files.merged(keepsVariables: skipInterpolation)
        }
        try files.report(merged.warnings, strictly: "nothing was printed")
        Console.write(bytes: merged.text.utf8)
    }
}

struct StackList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List stacks",
        discussion: "EXAMPLE: swarmctl stack ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Flag(help: "List the removed stacks whose files are kept, for `stack files` and `stack edit`")
    var removed: Bool = false

    func run(_ engine: EngineClient) async throws {
        if removed {
            let rows: [[String: String]] = try await engine.removedStacks().map { ["Name": $0] }
            return try Listing(columns: [("NAME", "Name")], rows: rows, key: "Name").print(output)
        }
        let services = try await engine.get(
            ["services"], try EngineClient.filters([("label", StackLabels.namespace)]), as: [Docker.Service].self)
        try StackList.listing(of: services, isForTerminal: output.isForTerminal).print(output)
    }

    static func listing(of services: [Docker.Service], isForTerminal: Bool) -> Listing {
        var stacks: [String: [Docker.Service]] = [:]
        for service in services {
            if let name = service.Spec.Labels?[StackLabels.namespace] { stacks[name, default: []].append(service) }
        }
        var listing = Listing(columns: [("NAME", "Name"), ("SERVICES", "Services")], rows: [], key: "Name")
        for (name, own) in stacks.sorted(by: { $0.key < $1.key }) {
            var row = ["Name": name, "Services": String(own.count)]
            if isForTerminal { row["Note"] = ServiceTrouble.note(onStack: own) }
            listing.rows.append(row)
        }
        if listing.rows.contains(where: { $0["Note"] != nil }) {
            listing.columns.append(("NOTE", "Note"))
            listing.whole = "Note"
        }
        return listing
    }
}

struct StackServices: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "services", abstract: "List the services in a stack",
        discussion: "EXAMPLE: swarmctl stack services shop")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var stack: StackArgument
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, label, mode; repeatable") var filter: [String] =
        []

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        let filters = try EngineClient.filters(parsing: filter, adding: [EngineClient.stackFilter(name)])
        let services = try await engine.get(["services"], filters + [("status", "true")], as: [Docker.Service].self)
        if services.isEmpty, filter.isEmpty { throw CommandFailure("stack \(name) has no services") }
        try await ServiceListing.print(services, engine, output)
    }
}

struct StackTasks: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ps", abstract: "List the tasks in a stack",
        discussion: "EXAMPLE: swarmctl stack ps shop")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var stack: StackArgument
    @Option(name: .shortAndLong, help: "Filter by KEY=VALUE: id, name, node, desired-state; repeatable") var filter:
        [String] = []
    @Flag(help: "Print node IDs instead of names") var noResolve = false

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        let filters = try EngineClient.filters(parsing: filter, adding: [EngineClient.stackFilter(name)])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        let services = try await engine.get(
            ["services"], try EngineClient.filters([EngineClient.stackFilter(name)]), as: [Docker.Service].self)
        let sleepers = Set(services.compactMap { $0.sleepNote(now: LocalTime.now) }).sorted()
        if services.isEmpty, tasks.isEmpty, filter.isEmpty { throw await engine.failure(ofMissingStack: name) }
        if tasks.isEmpty, filter.isEmpty, sleepers.isEmpty { throw CommandFailure("stack \(name) has no tasks") }
        try await TaskListing.print(tasks, engine, output, resolves: !noResolve)
        if output.format == nil, !output.quiet { for note in sleepers { Console.error(note) } }
    }
}
