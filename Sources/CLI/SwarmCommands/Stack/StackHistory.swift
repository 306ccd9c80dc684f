import AccessSchema
import ArgumentParser
import CommandSupport
import Compose
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct StackHistory: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "Show the last ten revisions of a stack",
        discussion: """
            Each deployment that changes something creates a revision. Changes by other commands become part of the next one.

            EXAMPLES
              swarmctl stack history shop
              swarmctl stack history --diff 4 shop   # what 4 changed in the files
              swarmctl stack history --diff 2..4 shop
              swarmctl stack rollback --to 3 shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(
        help: ArgumentHelp(
            "Show how the kept files of a revision differ from those of the one before, or of FROM",
            valueName: "[from..]revision"))
    var diff: String?
    @OptionGroup var stack: StackArgument

    func validate() throws {
        guard diff != nil else { return }
        _ = try comparedRevisions()
        if output.format != nil || output.quiet {
            throw ValidationError("--diff prints text: leave out --format and --quiet")
        }
    }

    private func comparedRevisions() throws -> (from: UInt64, to: UInt64) {
        let numbers: [UInt64] = (diff ?? "").split(separator: "..", omittingEmptySubsequences: false)
            .map { UInt64($0) ?? 0 }
        guard let last = numbers.last, numbers.count <= 2, !numbers.contains(0) else {
            throw ValidationError("--diff \(diff ?? ""): name a revision, such as 4, or two, such as 2..4")
        }
        return (numbers.count == 2 ? numbers[0] : last - 1, last)
    }

    private func files(of name: String, at revision: UInt64, _ engine: EngineClient) async throws -> KeptProject {
        if revision == 0 { return KeptProject(folder: "/") }
        let view = try await engine.keptFiles(ofStack: name, revision: revision)
        if let files = view.Files { return try KeptProject(files) }
        let reason = view.Withheld ? "has files that only an administrator gets" : "has no kept files"
        throw CommandFailure(
            "revision \(revision) of stack \(name) \(reason): `swarmctl stack history \(name)` shows the changed settings"
        )
    }

    func run(_ engine: EngineClient) async throws {
        let name = try await stack.resolved(engine)
        if diff != nil {
            let (from, to) = try comparedRevisions()
            let new = try await files(of: name, at: to, engine)
            let lines = TextDifference.lines(from: try await files(of: name, at: from, engine), to: new)
            if lines.isEmpty { Console.error("Revisions \(from) and \(to) have the same files") }
            for line in lines { Console.line(line) }
            return
        }
        try await RevisionListing.print(
            try await engine.get(["stacks", name, "revisions"]), engine, output)
    }
}

struct ServiceHistory: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "Show the last ten revisions of a service",
        discussion: """
            Each change of the service creates a revision.

            EXAMPLES
              swarmctl service history web
              swarmctl service rollback --to 3 web
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Argument(help: "Name or ID of the service", transform: Pasted.name) var service: String

    func run(_ engine: EngineClient) async throws {
        let revisions: [AccessJSON.Revision] = try await engine.reading(service: service) { name in
            try await engine.get(["services", name, "revisions"])
        }
        try await RevisionListing.print(revisions, engine, output)
    }
}

struct StackRollbackCommand: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback", abstract: "Return a whole stack to an earlier revision",
        discussion: """
            All services return together, or none: removed ones are created again, and newer ones are removed. Without --to, the \
            stack returns to the last revision that differs from the current one and is neither failed nor partial. Networks, \
            secrets and configs are not changed.

            If a service that would be removed writes to a volume that another one gets, scale it to 0 first.

            EXAMPLES
              swarmctl stack rollback shop
              swarmctl stack rollback --to 3 shop      # see `stack history`
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Option(help: ArgumentHelp("Return to this revision", valueName: "revision"), transform: FlagValue.count) var to:
        UInt64?
    @Flag(help: "Roll back even if that stops a new image which may be migrating the stack's database")
    var allowLoss: Bool = false
    @Argument(help: "Name of the stack", transform: Pasted.name) var name: String

    func validate() throws {
        if to == 0 { throw ValidationError("--to 0: revisions begin with 1; `swarmctl stack rm` removes a stack") }
    }

    func run(_ engine: EngineClient) async throws {
        try await engine.checkWriters(ofStack: name, returningTo: to, allowsLoss: allowLoss, try wait.value())
        let number = try await engine.rollBackStack(name, to: to)
        if !wait.quiet { Console.line("Rolling back stack \(name) to revision \(number)") }
        guard !wait.detach else { return }
        try await engine.awaitStack(name, try wait.value())
    }
}

extension RevisionListing {
    static func print(_ revisions: [AccessJSON.Revision], _ engine: EngineClient, _ output: OutputOptions) async throws
    {
        var table = listing(revisions, networks: try await engine.networkNames(), isForTerminal: output.isForTerminal)
        for index in table.rows.indices where output.isForTerminal {
            table.rows[index]["Changes"]?.replace(/(sha256:[0-9a-f]{12})[0-9a-f]{52}/) { $0.output.1 }
        }
        try table.print(output)
    }

    /// - Parameter names: those of networks, by ID.
    static func listing(_ revisions: [AccessJSON.Revision], networks names: [String: String], isForTerminal: Bool)
        -> Listing
    {
        let now = LocalTime.now
        let rows = revisions.enumerated().map { index, revision in
            let before = index + 1 < revisions.count ? revisions[index + 1] : nil
            let failed = revision.Failed?.joined(separator: ", ")
            let status = failed.map { "failed: " + $0 } ?? (revision.Partial == true ? "partial" : "")
            let text: String? = before.map { changes(from: $0.plain, to: revision.plain) { names[$0] ?? $0 } }
            let shown: String = isForTerminal && text == "" ? noVisibleChange : text ?? ""
            return [
                "Failed": failed ?? "", "Status": status,
                "Revision": String(revision.Number), "Since": Humanize.ago(revision.Since, now: now),
                "CreatedAt": revision.Since, "Services": String(revision.Services.count),
                "Changes": shown,
                "Author": revision.Author ?? "", "Commit": revision.Commit.map(short) ?? "",
            ]
        }
        var listing = Listing(
            columns: [("REVISION", "Revision"), ("SINCE", "Since"), ("SERVICES", "Services"), ("CHANGES", "Changes")],
            rows: rows, key: "Revision")
        if rows.contains(where: { $0["Status"] != "" }) { listing.columns.append(("STATUS", "Status")) }
        let authors = [("AUTHOR", "Author"), ("COMMIT", "Commit")].filter { _, field in
            rows.contains { $0[field] != "" }
        }
        // Scripts find the other columns where they have always been.
        listing.columns.insert(contentsOf: authors, at: isForTerminal ? 2 : listing.columns.count)
        return listing
    }
}
