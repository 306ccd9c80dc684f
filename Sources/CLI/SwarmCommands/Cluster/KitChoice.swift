import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct KitInclude: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "include", abstract: "Back up a bound folder or file, now and from now on",
        discussion: "EXAMPLE: swarmctl kit include /srv/photos")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Path or volume, as `swarmctl kit check` lists it") var path: [String]

    func run(_ engine: EngineClient) async throws {
        let names = try await KitCoverage.choose(path, "include", engine)
        let repositories = try await engine.get(["swarm", "repositories"], as: [Docker.Repository].self)
        guard repositories.contains(where: { $0.IsOfKit == true }) else {
            return Console.line("The choice is stored. The backups begin with `swarmctl kit create`.")
        }
        let items = try await engine.get(KitCoverage.path, as: Docker.Coverage.self).Items.filter {
            names.contains($0.Name)
        }
        let lacking = items.filter { $0.IsCovered != true }.map { "\($0.Name) is not backed up: \($0.Note ?? "")" }
        for name in names where !items.contains(where: { $0.Name == name }) {
            Console.warning("no node has files of \(name) yet; they are backed up once a container uses them")
        }
        for item in items where item.IsCovered == true && item.SavedBy == nil {
            Console.line(BackupText.printable("\(item.Name) is \(item.Note ?? "")"))
        }
        try await KitCoverage.backUp(items.filter { $0.SavedBy != nil }, engine)
        guard lacking.isEmpty else { throw CommandFailure(lacking.map(BackupText.printable).joined(separator: "\n")) }
    }
}

struct KitExclude: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "exclude", abstract: "Leave a bound folder, file or volume out of the kit's backups",
        discussion: "EXAMPLE: swarmctl kit exclude /srv/cache")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Path or volume, as `swarmctl kit check` lists it") var path: [String]

    func run(_ engine: EngineClient) async throws {
        let names = try await KitCoverage.choose(path, "exclude", engine)
        let items = try await engine.get(KitCoverage.path, as: Docker.Coverage.self).Items
        for name in names {
            let own = items.filter { $0.Name == name }
            if let saved = own.first(where: { $0.IsCovered == true }) {
                Console.warning("\(name) is \(saved.Note ?? "still backed up by its x-backup")")
            } else {
                Console.line("The kit leaves out \(name)\(own.isEmpty ? ", which no container writes to now" : "")")
            }
        }
    }
}
