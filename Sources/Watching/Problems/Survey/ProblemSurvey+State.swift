import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension ProblemSurvey {
    /// The problem of saving the cluster's state for its recovery kit.
    func ofSavedState() -> [Problem] {
        guard let cluster = tables.cluster, let kit = cluster.kit, !cluster.isDrill else { return [] }
        let status = kit.status
        let last = status.savedAt.map { "it was last saved at \($0.rfc3339.prefix(19))Z" } ?? "it was never saved"
        let found: (kind: VolumeProblem.Kind, predicate: String, detail: String)
        if !status.fault.isEmpty {
            found = (.backupFailing, "cannot be saved", status.fault)
        } else if status.isOverdue(at: now) {
            found = (.backupOverdue, "has no current backup", last)
        } else if let image = kit.missingImages.first {
            let rest = kit.missingImages.count > 1 ? " and \(kit.missingImages.count - 1) more" : ""
            found = (
                .backupIncomplete, "is saved without some images",
                "no node has given \(image)\(rest): start the node that has it, or deploy its stack again"
            )
        } else if !status.keepFault.isEmpty {
            found = (.keepFailing, "keeps too many backups", status.keepFault)
        } else {
            return []
        }
        var problem = Problem(
            .volume(found.kind), found.kind == .keepFailing ? .warning : .failure, of: .cluster, name: "cluster",
            "The cluster's state \(found.predicate)", since: status.dueAt.flatMap { $0 <= now ? $0 : nil })
        problem.details = [.init(text: found.detail, outline: last)]
        problem.remedies = [Docker.Remedy("Back up everything now", .backUpKit)]
        return [problem]
    }
}
