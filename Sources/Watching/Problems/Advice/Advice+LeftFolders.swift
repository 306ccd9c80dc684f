import ClusterModel
import ClusterState
import Placing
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

    /// Services that have moved to another node's files of the same path, which may be a mirror or a share.
    static func otherFolders(in tables: ClusterTables) -> [Advice] {
        let records = tables.storedVolumes { record in
            guard let folder = record.folder, !folder.cameFrom.isEmpty else { return false }
            return folder.use == .started && !folder.isSuperseded && tables.nodes[record.binding.node] != nil
        }
        let groups = Dictionary(grouping: records) { BoundFolder.adviceSubject(service: $0.service, path: $0.name) }
        return groups.compactMap { subject, own -> Advice? in
            let (name, path) = (own[0].service, own[0].name)
            guard let service = tables.service(named: name) else { return nil }
            let sources = service.spec.task.container.mounts.compactMap(\.hostPath)
            guard sources.contains(where: { $0.plainPath == path || $0.contains("{{") }) else { return nil }
            var advice = Advice(
                kind: .otherFolder, subject: subject, summary: "Service \(name) has moved to another node's \(path)")
            let moves = own.map { record in
                "The files on \(record.hostname) may be older than those that it has left on \(record.folder?.cameFrom ?? "")."
            }
            advice.details =
                Set(moves).sorted() + [
                    "If they are, stop the service, copy the files, and keep it on one node with a constraint.",
                    "It is intended if the nodes share or mirror the files.",
                ]
            (advice.remedies, advice.stack) = ([service.tasksRemedy], service.spec.stack)
            return advice
        }
    }
}
