package import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
import Orchestration
package import Primitives

extension Docker.ProblemList {
    /// Adds all that had not ended before that time, as far as the caller may see it.
    package mutating func addHistory(since: Timestamp, for rights: Rights, in tables: ClusterTables) {
        var all = tables.history.sorted
        all += tables.deployments.sorted.map { HistoryEntry($0) }.filter { tables.history[$0.id] == nil }
        let kinds = [HistoryEntry.deploymentKind, HistoryEntry.rollbackKind]
        let deployments = Dictionary(grouping: all.filter { kinds.contains($0.kind) }, by: \.stack)
        for service in tables.services.sorted where service.meta.updatedAt >= since && !service.spec.isHook {
            all += HistoryEntry.changes(of: service, in: tables).filter { change in
                !deployments[change.stack, default: []].contains { $0.overlaps(change) }
            }
        }
        all.removeAll { $0.ended ?? since < since }
        let own = all.filter { rights.mayView($0.stack) }
        // As in the list of problems, users of some stacks see a lost node if it has affected one of those.
        let losses = all.filter { loss in
            loss.kind == Problem.Kind.nodeDown.name && !rights.mayView(loss.stack)
                && own.contains { $0.cause == loss.subject && $0.overlaps(loss) }
        }
        History = (own + losses).sorted {
            ($0.began, $0.cause, $0.meta.specVersion) < ($1.began, $1.cause, $1.meta.specVersion)
        }
        .map { Docker.PastEvent($0, isWhole: rights.mayDeploy($0.stack)) }
    }
}

extension HistoryEntry {
    fileprivate static let rollbackKind = "rollback"

    /// A rollback that a user has asked for. That of a failed deployment is part of the deployment's entry.
    package init(_ id: HistoryID, rollbackOf stack: String, to revision: UInt64, by author: Author?, at now: Timestamp)
    {
        self.init()
        (self.id, subject, severity) = (id, "\(Self.rollbackKind)/\(id)", "info")
        (name, self.stack, began, ended) = (stack, stack, now, now)
        summary = "Stack \(stack) was rolled back to revision \(revision)"
        if let user = author?.name, !user.isEmpty { summary += " by \(user)" }
    }

    fileprivate func overlaps(_ other: HistoryEntry) -> Bool {
        began <= other.ended ?? began && other.began <= ended ?? other.began
    }

    /// A service's revisions, which are the only record of `service update` and of Docker's `stack deploy`.
    fileprivate static func changes(of service: Service, in tables: ClusterTables) -> [HistoryEntry] {
        RevisionHistory(of: service, in: tables).entries.map { revision in
            var entry = HistoryEntry()
            (entry.subject, entry.severity) = ("service-change/\(service.id)/\(revision.number)", "info")
            (entry.name, entry.stack) = (service.spec.name, service.spec.stack ?? "")
            (entry.began, entry.ended) = (revision.since, revision.since)
            entry.summary =
                "Service \(entry.name) was "
                + (revision.number > 1 ? "changed to revision \(revision.number)" : "created")
            if let author = revision.author?.name, !author.isEmpty { entry.summary += " by \(author)" }
            return entry
        }
    }
}
