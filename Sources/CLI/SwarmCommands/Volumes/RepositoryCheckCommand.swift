import ArgumentParser
import AsyncHTTPClient
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct RepositoryCheckCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Read all data of repositories, and report damage",
        discussion: """
            Backups continue meanwhile. The cluster checks a part of each repository every day by itself.

            EXAMPLE: swarmctl volume repository check /mnt/backup
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Locations of the repositories (default: all)") var locations: [String] = []

    func run(_ engine: EngineClient) async throws {
        var names = locations.map(BackupRepository.name(of:))
        if names.isEmpty { names = try await BackupRepositories.all(engine).map(\.Name) }
        if names.isEmpty {
            throw CommandFailure("the cluster has no repository: run `swarmctl volume repository add LOCATION`")
        }
        var faults: [String] = []
        for name in names {
            do {
                let body = try await engine.stream("POST", BackupRepositories.path + ["check"], [("repository", name)])
                _ = try await BackupAnswer.follow(body, of: name)
                Console.line("No damage in \(name)")
            } catch let failure as CommandFailure { faults.append(failure.message) }
        }
        if !faults.isEmpty { throw CommandFailure(faults.joined(separator: "\n")) }
    }
}
