import ArgumentParser
import ClusterModel
import DockerSchema
import SourceSchema

struct GitFollow: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "follow", abstract: "Deploy each new commit of a branch as a stack",
        discussion: """
            The managers poll the repository, build what has changed, and roll a commit back if it fails. The repository \
            has the rights of a deployer of the stack: `swarmctl stack allow` extends them.

            Run the command again to change settings. It replaces all of them, except for the token, the known hosts and \
            the authorities of an unchanged URL.

            EXAMPLES
              swarmctl git follow shop git@git.example:acme/shop.git
              swarmctl git follow shop https://git.example/shop.git \\
                --branch main --previews 'feature/*'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Branch to deploy") var branch = "main"
    @Option(name: .shortAndLong, help: "Compose file in the repository; repeatable (default: the usual names)")
    var composeFile: [String] = []
    @Option(name: .shortAndLong, help: "Variable of the compose files, not for previews: KEY=VALUE; repeatable")
    var env: [String] = []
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
    @Flag(help: "Replace the deploy key and the webhook's secret") var rotate = false
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String
    @Argument(help: "URL of the repository") var url: String

    func run(_ engine: EngineClient) async throws {
        let body = try settings()
        let answer = try await engine.newer { try await engine.send("PUT", ["stacks", name, "source"], [], body) }
        let view = try DockerJSON.decode(SourceView.self, from: answer)
        Console.line("Stack \(name) follows the branch \(branch) of \(url)")
        if let key = view.DeployKey { Console.line("The repository must let this deploy key read:\n  \(key)") }
        if let path = view.Webhook { Console.line("Webhook, at the --webhook-address of a manager:\n  \(path)") }
        Console.line(
            view.State == .paused
                ? "The stack is paused: `swarmctl git resume \(name)` deploys it" : "`swarmctl git ls` shows its state")
    }

    private func settings() throws -> SourceSettings {
        func text(of path: String) throws -> String {
            do {
                return String(decoding: try InputFile.bytes(path, limit: ModelLimits.secretBytes), as: UTF8.self)
            } catch { throw CommandFailure("cannot read \(path): \(error)") }
        }
        var settings = SourceSettings(URL: url, Branch: branch)
        (settings.Files, settings.Host, settings.Interval) = (composeFile, hostName, interval)
        (settings.Username, settings.Notify, settings.Rotate) = (username, notify, rotate)
        (settings.Previews, settings.PreviewDomain, settings.PreviewLimit) = (previews, previewDomain, previewLimit)
        (settings.KnownHosts, settings.Authorities) = (try knownHosts.map(text), try caFile.map(text))
        var variables: [String: String] = [:]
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
            if !token.isEmpty, url.hasPrefix("http://") {
                Console.error("WARNING: each poll sends the token unencrypted: use an https:// URL")
            }
        }
        return settings
    }
}
