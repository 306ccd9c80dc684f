import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient

struct GitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "git", abstract: "Deploy stacks from git repositories",
        subcommands: [
            GitFollow.self, GitList.self, GitInspect.self, GitSync.self, GitPause.self, GitResume.self, GitKey.self,
            GitUnfollow.self,
        ])
}

struct GitList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List the stacks that are deployed from git",
        discussion: """
            COMMIT and AUTHOR are those of the commit that runs. WHY names a newer one that is being deployed, waits, is \
            held or has failed, or else the warnings of the one that runs. `swarmctl git inspect` has the whole messages.

            EXAMPLES
              swarmctl git ls
              swarmctl git ls --format '{{.Stack}} {{.State}} {{.Cause}}'
            """, aliases: ["list"])

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    private static let commitDigits = 7

    func run(_ engine: EngineClient) async throws {
        let views = try await engine.get(["sources"], SourceView.query, as: [SourceView].self)
        let now = LocalTime.now
        let columns = [
            ("STACK", "Stack"), ("BRANCH", "Branch"), ("COMMIT", "Commit"), ("AUTHOR", "Author"),
            ("DEPLOYED", "Deployed"), ("STATE", "State"), ("WHY", "Why"),
        ]
        let rows = views.map { GitList.row($0, isWhole: output.isWhole, now: now) }
        try Listing(columns: columns, rows: rows, key: "Stack", whole: "Why").print(output)
    }

    static func row(_ view: SourceView, isWhole: Bool, now: Timestamp) -> [String: String] {
        func short(_ commit: String?) -> String { String((commit ?? "").prefix(isWhole ? .max : commitDigits)) }
        let lines = (view.Why ?? "").split(whereSeparator: \.isNewline)
        // A line that ends with a colon only announces the reason.
        let count = isWhole ? lines.count : lines.first?.hasSuffix(":") == true ? 2 : 1
        var why = lines.prefix(count).joined(separator: " ")
        if let attempt = view.Attempt, [.deploying, .waiting, .failed, .held].contains(view.State) {
            let commit = short(attempt.Commit) + (attempt.Author.isEmpty ? "" : " by \(attempt.Author)")
            why = why.isEmpty ? commit : "\(commit): \(why)"
            if view.State != .deploying, !view.Drift.isEmpty {
                why += "; not as \(short(view.Deployed?.Commit)) left it: \(view.Drift.joined(separator: ", "))"
            }
        } else if let attempt = view.Attempt, view.State != .pending {
            why += (why.isEmpty ? "" : "; ") + "\(short(attempt.Commit)) is not deployed"
        } else if let count = view.Deployed?.WarningCount {
            let warnings = (view.Deployed?.Warnings ?? []).prefix(isWhole ? .max : 1).map {
                $0.replacing("\n", with: " ")
            }
            why += (why.isEmpty ? "" : "; ") + (count == 1 ? "1 warning" : "\(count) warnings")
            if !warnings.isEmpty { why += ": " + warnings.joined(separator: "; ") }
        }
        let running = view.Restored ?? view.Deployed
        return [
            "Warnings": String(view.Deployed?.WarningCount ?? 0),
            "Stack": view.Stack, "Kind": view.Kind.rawValue, "URL": view.URL ?? "", "Branch": view.Branch,
            "Commit": short(running?.Commit), "Author": running?.Author ?? "",
            "Subject": running?.Subject ?? "", "Attempt": short(view.Attempt?.Commit),
            "Deployed": running.map { Humanize.ago($0.Time, now: now) } ?? "",
            "Address": view.Deployed?.Addresses.first ?? "", "PreviewOf": view.PreviewOf ?? "",
            "State": view.State.rawValue, "Cause": view.Cause ?? "", "Why": why,
        ]
    }
}

struct GitInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Show the source, state and last deployments of stacks",
        discussion: """
            EXAMPLES
              swarmctl git inspect shop
              swarmctl git inspect --format '{{.Why}}' shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Output format: json, or a template such as {{.State}}") var format: String?
    @Argument(help: "Names of the stacks", transform: Pasted.name) var names: [String]

    func run(_ engine: EngineClient) async throws {
        var found: [JSONValue] = []
        for name in names {
            found.append(try await engine.get(["stacks", name, "source"], SourceView.query))
        }
        try Inspection.print(found, format: format)
    }
}

struct GitKey: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "key", abstract: "Print the public half of a stack's deploy key",
        discussion: """
            Add it to the repository as a key that can only read. The private half never leaves the managers.

            EXAMPLE: swarmctl git key shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        let view = try await engine.get(["stacks", name, "source"], as: SourceView.self)
        guard let key = view.DeployKey else {
            throw CommandFailure("stack \(name) has no deploy key, because it follows no SSH URL of its own")
        }
        Console.data(key)
    }
}

struct GitSync: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "sync", abstract: "Poll a stack's repository now",
        discussion: """
            Returns at once; `swarmctl stack wait` waits for the outcome.

            EXAMPLES
              swarmctl git sync shop
              swarmctl git sync --deploy shop    # after a failure, or a change by hand
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Deploy the branch's head even if it is deployed or has failed") var deploy = false
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        if deploy, try await engine.gitSource(ofStack: name)?.State == .held {
            Console.warning("a held commit stays held until `swarmctl stack approve`, unless its cause is gone")
        }
        let query = deploy ? [("deploy", "1")] : []
        try await engine.send("POST", ["stacks", name, "source", "sync"], query)
        Console.line(deploy ? "Stack \(name) is deployed again" : "The repository of stack \(name) is polled now")
    }
}

struct GitPause: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause", abstract: "Deploy no further commits of a stack",
        discussion: """
            A deployment that is under way is completed. The stack's previews go on.

            EXAMPLE: swarmctl git pause shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("POST", ["stacks", name, "source", "pause"])
        Console.line("Stack \(name) is paused")
    }
}

struct GitResume: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume", abstract: "Deploy a paused stack's commits again",
        discussion: """
            After a rollback by hand, the branch's head is deployed again: revert the bad commit first.

            EXAMPLE: swarmctl git resume shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("POST", ["stacks", name, "source", "resume"])
        Console.line("Stack \(name) follows its branch")
    }
}

struct GitUnfollow: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "unfollow", abstract: "Forget a stack's source",
        discussion: """
            The stack keeps running. Its previews are removed, and its deploy key and webhook end.

            EXAMPLE: swarmctl git unfollow shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("DELETE", ["stacks", name, "source"])
        Console.line("Stack \(name) is no longer deployed from git")
    }
}
