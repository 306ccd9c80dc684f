import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import ContainerCommands
import DockerSchema
import Operations
import SourceSchema
import StackClient
import SwarmClient

struct GitFollow: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "follow", abstract: "Deploy each new commit of a branch as a stack",
        discussion: """
            The managers poll the repository, build what has changed, and roll a commit back if it fails. The repository \
            has the rights of a deployer of the stack: `swarmctl stack allow` extends them.

            Run the command again to change settings. It keeps and prints those that you do not give; --unset removes \
            one. The token, the deploy key, the known hosts and the authorities are kept only for an unchanged URL.

            EXAMPLES
              swarmctl git follow shop git@git.example:acme/shop.git
              swarmctl git follow shop https://git.example/shop.git \\
                --branch main --previews 'feature/*'
              swarmctl git follow shop --env-file .env --preview-env SMTP_HOST
              swarmctl git follow shop --rotate
              swarmctl git follow shop --unset previews --env-rm DEBUG
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Branch to deploy (default: main)") var branch: String?
    @Option(name: .shortAndLong, help: "Compose file in the repository; repeatable (default: the usual names)")
    var composeFile: [String] = []
    @Option(help: Edition.help, transform: Edition.option) var edition: Edition?
    @Option(
        name: .shortAndLong,
        help:
            "Variable of the compose files, or of the service of a Dockerfile; not for previews: KEY=VALUE; repeatable")
    var env: [String] = []
    @Option(help: "Store the variables of this local file, such as a .env that is not in git; repeatable")
    var envFile: [String] = []
    @Option(help: "Remove the variable of this name; repeatable") var envRm: [String] = []
    @Option(help: "Host name of a repository that has only a Dockerfile") var hostName: String?
    @Option(help: "Time between polls, such as 5m (default: 1m, longer with many repositories)") var interval: String?
    @Option(help: "User name for the token (default: git)") var username: String?
    @Flag(help: "Read a token or password for HTTP from standard input; an empty one removes it") var tokenStdin = false
    @Option(help: "File with the SSH server's keys, as ssh-keyscan prints them (default: trust the first ones)")
    var knownHosts: String?
    @Option(help: "File with the authorities that HTTPS trusts (default: those of the managers)") var caFile: String?
    @Option(help: "URL that gets a POST when a commit fails or the repository cannot be read") var notify: String?
    @Option(help: "Deploy a preview of each branch that matches, such as 'feature/*'; repeatable")
    var previews: [String] = []
    @Option(help: "Domain below which previews get their host names (default: the stack's shortest host name)")
    var previewDomain: String?
    @Option(help: "Most previews at a time (default: 5)", transform: FlagValue.count) var previewLimit: UInt64?
    @Option(help: "Variable of previews: KEY=VALUE, or KEY to copy the stack's value; repeatable")
    var previewEnv: [String] = []
    @Option(help: "Remove the previews' variable of this name; repeatable") var previewEnvRm: [String] = []
    @Option(help: "External secret that previews may mount; repeatable") var previewSecret: [String] = []
    @Option(help: "Return a setting to its default; repeatable") var unset: [SourceSetting] = []
    @Flag(help: "Replace the deploy key and the webhook's secret") var rotate = false
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String
    @Argument(help: "URL of the repository (default: the one that the stack follows)") var url: String?

    func run(_ engine: EngineClient) async throws {
        // Standard input may take long, so the stored settings are read after it.
        var given = try settings()
        let former = try await engine.storedSource(ofStack: name)
        guard let url = url ?? former?.URL else {
            throw CommandFailure("stack \(name) follows no repository yet: give its URL after the name")
        }
        given.URL = url
        var change = try SourceChange(given, branch: branch, unset: unset, removedVariables: envRm, over: former)
        let stored = previewEnv.allSatisfy { $0.contains("=") } ? [:] : try await engine.variables(ofStack: name).values
        try change.mergePreviewVariables(previewEnv, removing: previewEnvRm, ofStack: stored)
        let view = try await engine.store(change, ofStack: name)
        Console.line("Stack \(name) follows the branch \(view.Branch) of \(url)")
        report(change, former: former)
        if let key = view.DeployKey { Console.line("The repository must let this deploy key read:\n  \(key)") }
        if let path = view.Webhook { Console.line("Webhook, at the --webhook-address of a manager:\n  \(path)") }
        Console.line(
            view.State == .paused
                ? "The stack is paused: `swarmctl git resume \(name)` deploys it" : "`swarmctl git ls` shows its state")
    }

    private func report(_ change: SourceChange, former: SourceView?) {
        if !change.kept.isEmpty {
            Console.line((["Kept settings, which --unset removes:"] + change.kept).joined(separator: "\n  "))
        }
        change.warnOfDropped(to: .standard)
        for name in envRm where former?.Settings?.Variables?[name] == nil {
            Console.error("WARNING: --env-rm: the stack had no variable \(name)")
        }
        for name in previewEnvRm where former?.Settings?.PreviewVariables?[name] == nil {
            Console.warning("--preview-env-rm: the previews had no variable \(name)")
        }
    }

    /// The settings of the options, without the URL and the branch.
    private func settings() throws -> SourceSettings {
        func text(of path: String) throws -> String {
            do {
                return String(decoding: try InputFile.bytes(path, limit: ModelLimits.secretBytes), as: UTF8.self)
            } catch { throw CommandFailure("cannot read \(path): \(error)") }
        }
        var settings = SourceSettings(URL: "", Branch: "")
        (settings.Files, settings.Host, settings.Interval) = (
            composeFile.isEmpty ? nil : composeFile, hostName, interval
        )
        (settings.Username, settings.Notify, settings.Rotate) = (username, notify, rotate)
        settings.Edition = edition?.rawValue
        settings.Previews = previews.isEmpty ? nil : previews
        (settings.PreviewDomain, settings.PreviewLimit) = (previewDomain, previewLimit)
        (settings.KnownHosts, settings.Authorities) = (try knownHosts.map(text), try caFile.map(text))
        settings.PreviewSecrets = previewSecret.isEmpty ? nil : previewSecret
        if tokenStdin, envFile.contains("-") { throw CommandFailure("standard input can be read only once") }
        let found = try EnvFiles.variables(in: envFile)
        CommandOutput.standard.warn(of: found.warnings)
        var variables = found.variables
        for pair in env {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, !parts[0].isEmpty else {
                throw CommandFailure("--env: \(pair.debugDescription) is not KEY=VALUE")
            }
            variables[String(parts[0])] = String(parts[1])
        }
        settings.Variables = variables
        if tokenStdin {
            var token = String(decoding: try InputFile.input(limit: ModelLimits.secretBytes), as: UTF8.self)
            while token.last?.isNewline == true { token.removeLast() }
            settings.Token = token
        }
        return settings
    }
}

extension SourceSetting: ExpressibleByArgument {}
