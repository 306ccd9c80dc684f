import AccessSchema
import ArgumentParser
import CommandSupport
import FoundationEssentials
import Operations
import StackClient
import SwarmClient

struct AuditCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit", abstract: "Show who changed what, entered a container or was refused",
        discussion: """
            The log begins with the cluster's first user. Administrators see all entries, others those of their stacks. The \
            newest entry comes last.

            EXAMPLES
              swarmctl audit --stack shop --since 24h
              swarmctl audit --user ci --refused
              swarmctl audit --format json
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(help: "Show only the entries of this stack", transform: Pasted.name) var stack: String?
    @Option(help: "Show only what this user did", transform: Pasted.name) var user: String?
    @Option(help: "Show entries since this time: RFC 3339, or 10m for ten minutes ago") var since: String?
    @Flag(help: "Show only refused requests") var refused = false
    @Option(name: [.customShort("n"), .long], help: "Show only this many of the newest", transform: FlagValue.count)
    var tail: UInt64?

    func validate() throws {
        if stack == "" || user == "" { throw ValidationError("--stack and --user need a name") }
    }

    func run(_ engine: EngineClient) async throws {
        let query: [(String, String?)] = [
            ("stack", stack), ("user", user), ("since", try since.map { try TaskLogOptions.time($0, now: Date()) }),
            ("refused", refused ? "1" : nil), ("tail", tail.map { String(Int(clamping: $0)) }),
        ]
        let log = try await engine.auditLog(query.compactMap { name, value in value.map { (name, $0) } })
        if !log.IsKept { Console.error("The cluster keeps no audit log yet: it begins with `swarmctl user add`.") }
        try Listing(
            columns: [
                ("TIME", "When"), ("USER", "User"), ("FROM", "Origin"), ("ACTION", "Action"),
                ("SUBJECT", "Subject"), ("DETAILS", "Summary"),
            ], rows: log.Entries.map(AuditListing.row), whole: "Summary"
        ).print(output)
    }
}
