import AccessSchema
import ArgumentParser
import CommandSupport
import Compose
import DockerSchema
import Operations
import SOPS
import SourceSchema
import StackClient
import SwarmClient

struct StackEnvCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "env", abstract: "Manage the stored variables of a stack",
        subcommands: [StackEnvSet.self, StackEnvList.self, StackEnvRemove.self])
}

struct StackEnvSet: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "set", abstract: "Store variables for a stack's compose files",
        discussion: """
            They fill in ${NAME} and `environment: [NAME]` for `stack deploy`, commits and the dashboard. The shell, the \
            --env-file of a deployment and the variables of `git follow` come first, then these, then .env.

            A stack that follows a branch is deployed again. Any other gets the change with its next deployment, or \
            with --deploy.

            EXAMPLES
              swarmctl stack env set shop MAIL_HOST=mail.example LEVEL=debug
              swarmctl stack env set shop LEVEL=debug --deploy
              swarmctl stack env set shop --env-file production.env
              swarmctl stack env set shop --from-file TLS_KEY=key.pem
              openssl rand -hex 32 | swarmctl stack env set shop --from-file SECRET_KEY=-
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp(
            "Read variables from a file in the format of .env, or - for standard input; repeatable", valueName: "file"))
    var envFile: [String] = []
    @Option(
        help: ArgumentHelp(
            "Read one value from a file, or - for standard input. A single line loses its newline; repeatable",
            valueName: "name=file"))
    var fromFile: [String] = []
    @Flag(help: "Deploy the stack's kept files, unless that would change more than the variables' settings")
    var deploy = false
    @OptionGroup(title: "With --deploy") var wait: WaitOptions
    @OptionGroup(title: "With --deploy") var consent: ReviewOptions
    @Argument(help: "Name of the stack, which need not exist yet", transform: Pasted.name) var name: String
    @Argument(help: ArgumentHelp("Variables, which override those of the files", valueName: "name=value"))
    var variables: [String] = []

    func validate() throws {
        if name.contains("=") { throw ValidationError("the stack's name comes first: STACK NAME=VALUE") }
        if !deploy, wait.detach || wait.quiet || wait.timeout != nil {
            throw ValidationError("--detach, --quiet and --timeout need --deploy")
        }
        if !deploy, consent.allowLoss || consent.allowSharedVolumes || consent.newVolumes {
            throw ValidationError("--allow-loss, --allow-shared-volumes and --new-volumes need --deploy")
        }
        if variables.isEmpty, envFile.isEmpty, fromFile.isEmpty {
            throw ValidationError("give NAME=VALUE, --env-file FILE, or --env-file - for standard input")
        }
        // No message quotes an argument, which may be a part of a password.
        guard variables.allSatisfy({ Self.pair($0) != nil }) else {
            throw ValidationError(
                "write NAME=VALUE, in quotes if the value has spaces; --from-file NAME=- reads it from standard input")
        }
        guard fromFile.allSatisfy({ Self.pair($0) != nil }) else {
            throw ValidationError("--from-file takes NAME=FILE; --env-file reads a file with several variables")
        }
        let paths: [String] = envFile + fromFile.compactMap { Self.pair($0)?.value }
        if paths.count(where: { $0 == "-" }) > 1 { throw ValidationError("standard input can be read only once") }
    }

    func run(_ engine: EngineClient) async throws {
        let found = try EnvFiles.variables(in: envFile)
        if let place = found.warnings.first?.place {
            throw CommandFailure(
                "no variable was changed: \(place.lineDescription) uses a variable that the file does not set; single "
                    + "quotes keep a $ as it is")
        }
        var values = found.variables
        for key in StackVariableChange.reservedNames where values.removeValue(forKey: key) != nil {
            Console.warning("\(key) is left out, because it is read before the stack is known: keep it in .env")
        }
        for (key, path) in fromFile.compactMap(Self.pair) { values[key] = try Self.value(of: key, in: path) }
        for (key, value) in variables.compactMap(Self.pair) { values[key] = value }
        guard !values.isEmpty else { throw CommandFailure("no variable was changed: the input has no NAME=VALUE") }
        let kept: KeptDeployment?
        if deploy, let turn = try await EarlyTurn(ofStack: name, engine) {
            let recorder: DeploymentRecorder = turn.recorder
            let interruption = await CommandInterruption(
                farewell: { _ = await recorder.interrupt() }, { "nothing was deployed" })
            defer { interruption.end() }
            kept = try await turn.take(try wait.value()) { try await store(values, engine) }
        } else {
            kept = try await store(values, engine)
        }
        if let kept { try await kept.deployment.runInterruptibly { await kept.run() } }
    }

    /// - Returns: the deployment that is due.
    private func store(_ values: [String: String], _ engine: EngineClient) async throws -> KeptDeployment? {
        let (lines, next) = try await engine.storeVariables(ofStack: name, setting: values)
        for line in lines { Console.line(line) }
        if deploy, next == nil || next == .deploy { return try await deployment(changing: Set(values.keys), engine) }
        if let advice = next?.advice(forStack: name) {
            if deploy, next != .wait {
                throw CommandFailure("nothing was deployed, because the stack comes from git. \(advice)")
            }
            Console.line(advice)
        }
        let filters = try EngineClient.filters([EngineClient.stackFilter(name)])
        if try await engine.get(["services"], filters, as: [Docker.Service].self).isEmpty {
            Console.error("Stack \(name) has no services yet. If you meant another, `swarmctl stack ls` lists them")
        }
        return nil
    }

    private func deployment(changing changed: Set<String>, _ engine: EngineClient) async throws -> KeptDeployment {
        let stack = try await KeptStack(name, engine)
        guard stack.exportNotes == nil else {
            throw CommandFailure(
                "nothing was deployed, because \(stack.view.lack(inStack: name)): run `swarmctl stack deploy \(name)` "
                    + "with its compose files")
        }
        let waiting = try wait.value()
        let kept = try await KeptDeployment(stack, engine) { policy in
            policy.wait = waiting
            policy.overrides = consent.overrides
            policy.keepsStopped = true
            policy.deploysEditedFiles = false
        }
        HiddenValues.hide(kept.hidden)
        let review = try await kept.review()
        for line in review.lines where !wait.quiet { Console.line(line) }
        let others = try await kept.changes(in: review.preview, besidesThoseOf: changed)
        guard others.isEmpty else {
            throw CommandFailure(
                "nothing was deployed, because more would change than the variables' settings: "
                    + "\(others.joined(separator: ", ")). `swarmctl stack edit \(name)` shows all, and deploys it")
        }
        try review.preview.losses.confirm()
        try review.askQuestions()
        return kept.accepting(review.preview.losses)
    }

    private static func pair(_ text: String) -> (name: String, value: String)? {
        let parts = text.utf8.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        return parts.count == 2 ? (parts[0], parts[1]) : nil
    }

    private static func value(of key: String, in path: String) throws -> String {
        guard var text = FileText.decoded(try ComposeOptions.file(path).bytes) else {
            throw CommandFailure("the value of \(key) is not UTF-8 text: store it with `swarmctl secret create`")
        }
        if text.last?.isNewline == true, !text.dropLast().contains(where: \.isNewline) { text.removeLast() }
        // The command before the pipe has probably failed.
        guard !text.isEmpty else {
            throw CommandFailure("the value of \(key) is empty: write \(key)= if you mean that")
        }
        return text
    }
}

struct StackEnvList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List the names of a stack's stored variables",
        discussion: "EXAMPLE: swarmctl stack env ls shop", aliases: ["list"])

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var stack: StackArgument

    func run(_ engine: EngineClient) async throws {
        let list = try await engine.variableList(ofStack: try await stack.resolved(engine))
        let rows: [[String: String]] = list.Names.map {
            ["Name": $0, "Note": list.Overridden.contains($0) ? "commits get the value of git follow" : ""]
        }
        var listing = Listing(columns: [("NAME", "Name")], rows: rows, key: "Name")
        if !list.Overridden.isEmpty { listing.columns.append(("NOTE", "Note")) }
        try listing.print(output)
    }
}

struct StackEnvRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove stored variables of a stack",
        discussion: """
            A stack that follows a branch is deployed again without them.

            EXAMPLES
              swarmctl stack env rm shop LEVEL
              swarmctl stack env rm --all shop
            """, aliases: ["unset"])

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Remove all variables of the stack, and the files that `stack rm` has left") var all = false
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String
    @Argument(help: "Names of the variables") var variables: [String] = []

    func validate() throws {
        if all != variables.isEmpty {
            throw ValidationError("after the stack, give either names of variables or --all")
        }
    }

    func run(_ engine: EngineClient) async throws {
        let names = all ? try await engine.variableList(ofStack: name).Names : variables
        for line in try await engine.changeVariables(ofStack: name, removing: names) { Console.line(line) }
        if all, try await engine.removeLastFiles(ofStack: name) {
            Console.line("Removed the kept files of stack \(name)")
        }
    }
}

/// Reads env files whose variables the managers are to store.
enum EnvFiles {
    static func variables(in paths: [String]) throws -> (variables: [String: String], warnings: [ComposeWarning]) {
        let files = try paths.map(ComposeOptions.file)
        if let file = files.first(where: { (try? SOPSFile($0.bytes, name: $0.name)) != nil }) {
            throw CommandFailure(
                "\(file.name) is encrypted by SOPS: commit it, or give --env-file <(sops decrypt FILE)")
        }
        do { return try ComposeLoader.variables(inEnvironmentFiles: files) } catch { throw CommandFailure("\(error)") }
    }
}
