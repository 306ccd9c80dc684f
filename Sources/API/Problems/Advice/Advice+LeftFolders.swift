import ClusterModel
import ClusterState
import Orchestration
import Primitives

extension Advice {
    /// Services that have moved away from the files of a bind, which may be meant.
    static func leftFolders(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        var found: [Advice] = []
        tables.services.forEachUnordered { service in
            let (left, name) = (tables.recentLosses(of: service, at: now).leftFolders, service.spec.name)
            if left.isEmpty { return }
            var advice = Advice(
                kind: .leftFolder, subject: name, summary: "Service \(name) has left a folder behind on another node")
            advice.details = left + ["If it needs these files, copy them, and keep them in a volume, which can move."]
            (advice.remedies, advice.stack) = ([service.tasksRemedy], service.spec.stack)
            found.append(advice)
        }
        return found
    }
}
