import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct BuilderCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "builder", abstract: "Build images and manage this node's build cache",
        subcommands: [BuildCommand.self, BuilderPrune.self, BuilderUsage.self])
}

struct BuilderPrune: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove the build cache",
        discussion: """
            Without --all, results that images still use stay in the cache. Images themselves are never removed.

            EXAMPLE: swarmctl builder prune --filter until=240h --keep-storage 5g
            """)

    @Flag(name: .shortAndLong, help: "Remove all of the cache, including what images use") var all = false
    @Option(help: "Keep this much of the most recently used cache, such as 5g") var keepStorage: String?
    @OptionGroup var options: PruneOptions
    var connection: ConnectionOptions { options.connection }

    func run(_ engine: EngineClient) async throws {
        guard try options.isWanted(all ? "all build cache." : "all dangling build cache.") else { return }
        var pruning = Pruning(engine, filter: options.filter)
        try await pruning.builds(all: all, keeping: try keepStorage.map { try FlagValue.bytes($0) })
        pruning.printTotal()
    }
}

struct BuilderUsage: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "du", abstract: "List the build cache, most recently used first",
        discussion: "EXAMPLE: swarmctl builder du")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let usage = try await engine.get(["system", "df"], [("type", "build-cache")], as: Docker.DiskUsage.self)
        let rows = (usage.BuildCache ?? []).map { record in
            [
                "ID": output.isWhole ? record.ID : record.ID.shortID(false), "Type": record.kind,
                "Size": Humanize.size(record.Size), "LastUsedAt": String((record.LastUsedAt ?? "").prefix(19)),
                "InUse": "\(record.InUse)", "Shared": "\(record.Shared)",
                "Description": output.isWhole ? record.Description : String(record.Description.prefix(60)),
            ]
        }
        try Listing(
            columns: [
                ("ID", "ID"), ("SIZE", "Size"), ("LAST USED", "LastUsedAt"), ("SHARED", "Shared"),
                ("DESCRIPTION", "Description"),
            ], rows: rows
        ).print(output)
    }
}
