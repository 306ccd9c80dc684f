import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension Advice {
    static func localRepositories(in tables: ClusterTables) -> [Advice] {
        (tables.cluster?.repositories ?? []).compactMap { repository in
            let nodes = tables.nodes.sorted.filter {
                $0.description?.backups?.localRepositories.contains(repository.name) == true
            }
            if nodes.isEmpty { return nil }
            let names = nodes.map(\.hostname).sorted().joined(separator: ", ")
            var advice = Advice(
                kind: .localRepository, subject: repository.name,
                summary: "Repository \(repository.name) is on the same disk as the data of \(names)")
            advice.details = [
                "The backups would be lost with the data. Move the repository to another disk or a share, and mount that at "
                    + "its path; or back up to another machine."
            ]
            advice.remedies = [Docker.Remedy("See the repositories", .listRepositories)]
            return advice
        }
    }
}
