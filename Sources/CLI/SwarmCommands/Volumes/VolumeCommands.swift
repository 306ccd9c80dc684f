import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct VolumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "volume", abstract: "Manage volumes, their backups and their moves between nodes",
        subcommands: [
            VolumeList.self, VolumeCreate.self, VolumeInspect.self, VolumeRemove.self, VolumePrune.self,
            VolumeFilesCommand.self, VolumeCopyCommand.self, VolumeMoveCommand.self, VolumeUseCommand.self,
            VolumeBackupCommand.self, VolumeRestoreCommand.self,
            VolumeReleaseCommand.self, RepositoryCommand.self,
        ])
}

struct VolumeList: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List volumes",
        discussion:
            "Without --cluster or --backups, the volumes of this node are listed.\n\nEXAMPLE: swarmctl volume ls --filter dangling=true"
    )

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(
        name: .shortAndLong,
        help: "Filter by KEY=VALUE: name, label, driver, dangling; with --cluster: name, node, problems; repeatable")
    var filter: [String] = []
    @Flag(help: "List the volumes of all nodes, with their sizes, users, last backups and copies") var cluster = false
    @Flag(help: "List the backups of volumes") var backups = false

    var commandScope: CommandScope { cluster || backups ? .cluster : .node }

    func validate() throws {
        if cluster, backups { throw ValidationError("--cluster and --backups are different lists: choose one") }
    }

    func run(_ engine: EngineClient) async throws {
        if cluster { return try await ClusterVolumeListing.print(filter: filter, output, engine) }
        if backups { return try await BackupListing.print(filter: filter, output, engine) }
        let list = try await engine.get(
            ["volumes"], try EngineClient.filters(parsing: filter), as: Docker.VolumeList.self)
        for warning in list.Warnings ?? [] { Console.error("WARNING: \(warning)") }
        let rows = list.Volumes.map { volume in
            [
                "Name": volume.Name, "Driver": volume.Driver, "Scope": volume.Scope,
                "Mountpoint": volume.Mountpoint, "Labels": LabelText.text(volume.Labels),
            ]
        }
        try Listing(columns: [("DRIVER", "Driver"), ("VOLUME NAME", "Name")], rows: rows, key: "Name").print(output)
        guard Console.isTerminal, Console.isErrorTerminal, output.isTable, !output.quiet else { return }
        if let hint = await ClusterVolumeListing.hint(engine) { Console.error(hint) }
    }
}

struct VolumeCreate: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a volume on this node",
        discussion: "EXAMPLE: swarmctl volume create data")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the volume (default: a random one)") var name: String?
    @Option(help: "Add a label: KEY=VALUE; repeatable") var label: [String] = []
    @Option(name: .shortAndLong, help: "Volume driver: local or the name of a plugin (default: local)") var driver:
        String?
    @Option(name: .shortAndLong, help: "Driver option: KEY=VALUE, with local: type, device, o or size; repeatable")
    var opt: [String] = []

    func run(_ engine: EngineClient) async throws {
        let options = opt.isEmpty ? nil : try FlagValue.pairs(opt)
        let request = Docker.VolumeCreate(
            Name: name, Driver: driver, DriverOpts: options, Labels: try FlagValue.pairs(label))
        Console.line(try await engine.post(["volumes", "create"], [], request, as: Docker.Volume.self).Name)
    }
}

struct VolumeInspect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on volumes",
        discussion: "EXAMPLE: swarmctl volume inspect data")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of volumes") var volumes: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    func run(_ engine: EngineClient) async throws {
        try await Inspection.show("volumes", volumes, format: format, engine)
    }
}

struct VolumePrune: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove unused volumes of this node",
        discussion:
            "Without --all, only anonymous volumes are removed. Volumes that a service names always stay.\n\nEXAMPLE: swarmctl volume prune --all"
    )

    @OptionGroup var connection: ConnectionOptions
    @Flag(name: .shortAndLong, help: "Remove all unused volumes, including those with a name") var all = false
    @Option(help: "Remove only what matches: label=NAME[=VALUE] or label!=NAME[=VALUE]; repeatable") var filter:
        [String] = []
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation") var force = false

    func run(_ engine: EngineClient) async throws {
        let what =
            all ? "all unused volumes" : "all unused anonymous volumes"
        guard
            try force
                || Console.agrees(
                    "WARNING! This will remove \(what) of this node, with their data.\nAre you sure you want to continue? [y/N] "
                )
        else { return }
        let filters = try EngineClient.filters(parsing: filter, adding: all ? [("all", "true")] : [])
        let pruned = try await engine.post(["volumes", "prune"], filters, as: Docker.VolumesPruned.self)
        for warning in pruned.Warnings ?? [] { Console.error(warning) }
        for name in pruned.VolumesDeleted { Console.line(name) }
        Console.line("Total reclaimed space: \(Humanize.size(pruned.SpaceReclaimed))")
    }
}

extension ClusterVolumeListing {
    static func print(filter: [String], _ output: OutputOptions, _ engine: EngineClient) async throws {
        let list = try await engine.clusterVolumes(
            output.quiet ? .stored : .size, try EngineClient.filters(parsing: filter) + [("old-copies", "1")])
        for warning in list.Warnings { Console.error("WARNING: \(warning)") }
        try Listing(
            columns: [
                ("NODE", "Node"), ("NAME", "Name"), ("SIZE", "Size"), ("USED BY", "UsedBy"),
                ("LAST BACKUP", "LastBackup"), ("COPY", "Copy"), ("PROBLEMS", "Problems"),
            ], rows: rows(of: list, now: LocalTime.now), key: "Reference", whole: "Problems"
        ).print(output)
    }
}
