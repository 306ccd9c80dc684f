package import DockerSchema
package import SwarmClient

extension Docker.ClusterVolumeList {
    package var sortedVolumes: [Docker.ClusterVolume] { Volumes.sorted { ($0.Node, $0.Name) < ($1.Node, $1.Name) } }
}

extension EngineClient {
    /// How much the manager asks the nodes for.
    package enum VolumeDetail: String {
        case stored, users, size
    }

    package func clusterVolumes(
        _ detail: VolumeDetail, _ filters: [(String, String)] = []
    ) async throws -> Docker.ClusterVolumeList {
        try await get(["swarm", "volumes"], [("detail", detail.rawValue)] + filters)
    }

    @discardableResult
    package func useVolume(_ query: [(String, String)]) async throws -> Docker.VolumeChosen {
        try await post(["swarm", "volumes", "use"], query)
    }
}

extension EngineClient {
    /// Asks all nodes about the paths.
    func presence(of paths: [String], forStack stack: String) async throws -> [Docker.StackFolders.Presence] {
        var answers: [Docker.StackFolders.Presence] = []
        for start in stride(from: 0, to: paths.count, by: CommandLimits.pathsAtOnce) {
            let part: String = try DockerJSON.text(Array(paths[start...].prefix(CommandLimits.pathsAtOnce)))
            let query: [(String, String)] = [("stack", stack), ("paths", part)]
            answers += try await get(["swarm", "volumes", "folders"], query, as: Docker.StackFolders.self).Paths
        }
        return answers
    }
}
