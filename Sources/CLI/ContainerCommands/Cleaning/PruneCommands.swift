package import ArgumentParser
package import CommandSupport
import DockerSchema
import StackClient
package import SwarmClient

/// Options common to all `prune` commands.
struct PruneOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @Flag(name: [.customShort("f"), .customLong("force"), .customLong("yes")], help: "Do not ask for confirmation")
    var force = false
    @Option(help: "Remove only what matches: until=24h, label=NAME[=VALUE] or label!=NAME[=VALUE]; repeatable")
    var filter: [String] = []

    func isWanted(_ warning: String) throws -> Bool {
        if force { return true }
        return try Console.agrees("WARNING! This will remove \(warning)\nAre you sure you want to continue? [y/N] ")
    }
}

struct PruneCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove all stopped containers",
        discussion: "EXAMPLE: swarmctl container prune --filter until=24h")

    @OptionGroup var options: PruneOptions
    var connection: ConnectionOptions { options.connection }

    func run(_ engine: EngineClient) async throws {
        guard try options.isWanted("all stopped containers.") else { return }
        var pruning = Pruning(engine, filter: options.filter)
        try await pruning.containers()
        pruning.printTotal()
    }
}

struct ImagePrune: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove unused images",
        discussion:
            "Without --all, only images without a name are removed.\n\nEXAMPLE: swarmctl image prune --all --filter until=240h"
    )

    @Flag(name: .shortAndLong, help: "Remove all unused images, including those with a name") var all = false
    @OptionGroup var options: PruneOptions
    var connection: ConnectionOptions { options.connection }

    func run(_ engine: EngineClient) async throws {
        let warning = all ? "all images without at least one container associated to them." : "all dangling images."
        guard try options.isWanted(warning) else { return }
        var pruning = Pruning(engine, filter: options.filter)
        try await pruning.images(all: all)
        pruning.printTotal()
    }
}

package struct NetworkPrune: EngineCommand {
    package static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove all unused networks",
        discussion: "EXAMPLE: swarmctl network prune --force")

    @OptionGroup var options: PruneOptions

    package init() {}

    package var connection: ConnectionOptions { options.connection }

    package func run(_ engine: EngineClient) async throws {
        guard try options.isWanted("all networks not used by at least one container.") else { return }
        try await Pruning(engine, filter: options.filter).networks()
    }
}

package struct SystemPrune: EngineCommand {
    package static let configuration = CommandConfiguration(
        commandName: "prune",
        abstract: "Remove unused containers, networks, images and build cache of this node",
        discussion: "EXAMPLE: swarmctl system prune --all --volumes --force")

    @Flag(name: .shortAndLong, help: "Remove all unused images, including those with a name") var all = false
    @Flag(help: "Remove unused anonymous volumes too, with their data") var volumes = false
    @OptionGroup var options: PruneOptions

    package init() {}

    package var connection: ConnectionOptions { options.connection }

    /// The build cache has no labels, so a label filter excludes it.
    private var prunesBuilds: Bool { options.filter.allSatisfy { $0.hasPrefix("until=") } }

    private var warning: String {
        var lines = ["all stopped containers", "all networks not used by at least one container"]
        if volumes { lines.append("all anonymous volumes not used by at least one container") }
        lines.append(all ? "all images without at least one container associated to them" : "all dangling images")
        if prunesBuilds { lines.append("unused build cache") }
        let filters = options.filter.isEmpty ? [] : ["of these only what has " + options.filter.joined(separator: ", ")]
        return "\n" + (lines + filters).map { "  - \($0)\n" }.joined()
    }

    package func run(_ engine: EngineClient) async throws {
        if volumes, options.filter.contains(where: { $0.hasPrefix("until=") }) {
            throw CommandFailure("the \"until\" filter is not supported with \"--volumes\"")
        }
        guard try options.isWanted(warning) else { return }
        // Containers come first, because removing them leaves networks, volumes and images unused.
        var pruning = Pruning(engine, filter: options.filter)
        try await pruning.containers()
        try await pruning.networks()
        if volumes { try await pruning.volumes() }
        try await pruning.images(all: all)
        if prunesBuilds { try await pruning.builds(all: all) }
        pruning.printTotal()
    }
}
