import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct VolumeRemove: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove volumes and their data",
        discussion: """
            A plain name means a volume of this node. On a manager, NODE/NAME means the volume of any node, as \
            `volume ls --cluster --quiet` prints it.

            EXAMPLES
              swarmctl volume rm data
              swarmctl volume rm n2/shop_uploads
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Volumes: NAME or NODE/NAME") var volumes: [String]
    @Flag(name: .shortAndLong, help: "Remove a stopped stack's volume too, and ignore missing volumes") var force =
        false

    var commandScope: CommandScope { volumes.allSatisfy { $0.contains("/") } ? .cluster : .node }

    func run(_ engine: EngineClient) async throws {
        var refusals: [CommandFailure] = []
        for volume in volumes {
            do {
                try await remove(volume, engine)
                Console.line(volume)
            } catch let failure as CommandFailure {
                refusals.append(failure)
                // As in Docker's client, a volume that is refused does not keep the others.
                if failure.httpStatus == nil, failure.status != .refused { break }
            }
        }
        guard var failure = refusals.last else { return }
        var seen: Set<String> = []
        failure.message = refusals.map(\.message).filter { seen.insert($0).inserted }.joined(separator: "\n")
        throw failure
    }

    private func remove(_ volume: String, _ engine: EngineClient) async throws {
        let parts: [String] = volume.split(separator: "/").map(String.init)
        if parts.count == 2 { return try await engine.removeVolume(parts[1], onNode: parts[0], force: force) }
        guard let missing = try await removeHere(volume, engine) else { return }
        let others: [Docker.ClusterVolume] = await ClusterVolumeListing.onOtherNodes(engine, named: volume)
        guard let advice = Self.advice(on: others) else {
            if force { return }
            throw missing
        }
        if others.count == 1, LocalTerminal.isInput, Console.isErrorTerminal,
            try Console.confirms("Volume \(volume) is on node \(others[0].Node). Delete its data there? [y/N] ")
        {
            return try await engine.removeVolume(volume, onNode: others[0].NodeID, force: force)
        }
        var failure: CommandFailure = missing
        failure.message = advice
        throw failure
    }

    /// - Returns: the daemon's error if this node has no such volume.
    private func removeHere(_ volume: String, _ engine: EngineClient) async throws -> CommandFailure? {
        func missing(_ method: String, _ query: [(String, String)] = []) async throws -> CommandFailure? {
            do {
                try await engine.send(method, ["volumes", volume], query)
                return nil
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                return failure
            }
        }
        guard force else { return try await missing("DELETE") }
        // With --force, the daemon is silent about a missing volume. It also removes a damaged one, whose GET fails.
        let absence: CommandFailure? = try? await missing("GET")
        return try await missing("DELETE", [("force", "true")]) ?? absence
    }

    private static func advice(on others: [Docker.ClusterVolume]) -> String? {
        guard let name = others.first?.Name else { return nil }
        return "volume \(name) is not on this node, but on \(others.map(\.Node).joined(separator: ", ")): "
            + "`swarmctl volume rm \(others.map(\.reference).joined(separator: " "))` deletes it there"
    }
}
