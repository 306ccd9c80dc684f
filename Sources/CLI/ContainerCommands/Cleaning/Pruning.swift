import DockerSchema
import SwarmClient

/// Removes unused objects, and lists them as Docker does.
struct Pruning {
    private let engine: EngineClient
    private let filter: [String]
    private var bytes: Int64 = 0

    init(_ engine: EngineClient, filter: [String]) {
        self.engine = engine
        self.filter = filter
    }

    private func list(_ names: [String], _ what: String) {
        if !names.isEmpty { Console.line("Deleted \(what):\n" + names.joined(separator: "\n") + "\n") }
    }

    mutating func containers() async throws {
        let query = try EngineClient.filters(parsing: filter)
        let answer = try await engine.post(["containers", "prune"], query, as: Docker.ContainersPruned.self)
        list(answer.ContainersDeleted, "Containers")
        bytes += answer.SpaceReclaimed
    }

    func networks() async throws {
        let query = try EngineClient.filters(parsing: filter)
        let answer = try await engine.post(["networks", "prune"], query, as: Docker.NetworksPruned.self)
        for warning in answer.Warnings ?? [] { Console.error(warning) }
        list(answer.NetworksDeleted ?? [], "Networks")
    }

    /// Removes only anonymous volumes.
    mutating func volumes() async throws {
        let query = try EngineClient.filters(parsing: filter)
        let answer = try await engine.post(["volumes", "prune"], query, as: Docker.VolumesPruned.self)
        for warning in answer.Warnings ?? [] { Console.error(warning) }
        list(answer.VolumesDeleted, "Volumes")
        bytes += answer.SpaceReclaimed
    }

    /// - Parameter all: whether to remove tagged images too.
    mutating func images(all: Bool) async throws {
        let query = try EngineClient.filters(parsing: filter, adding: [("dangling", all ? "false" : "true")])
        let answer = try await engine.post(["images", "prune"], query, as: Docker.ImagesPruned.self)
        let lines = answer.ImagesDeleted.map { image in
            image.Untagged.map { "untagged: \($0)" } ?? "deleted: \(image.Deleted ?? "")"
        }
        list(lines, "Images")
        bytes += answer.SpaceReclaimed
    }

    /// - Parameters:
    ///   - all: whether to remove steps whose layers belong to images too.
    ///   - keeping: bytes of the most recently used cache to keep.
    mutating func builds(all: Bool, keeping: Int64? = nil) async throws {
        var query = try EngineClient.filters(parsing: filter)
        if all { query.append(("all", "1")) }
        if let keeping { query.append(("keep-storage", "\(keeping)")) }
        let answer = try await engine.post(["build", "prune"], query, as: Docker.BuildCachePruned.self)
        list(answer.CachesDeleted ?? [], "build cache objects")
        bytes += answer.SpaceReclaimed
    }

    func printTotal() { Console.line("Total reclaimed space: \(Humanize.size(bytes))") }
}
