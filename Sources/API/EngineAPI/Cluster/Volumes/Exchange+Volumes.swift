import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The volumes of a service that a request creates or updates.
extension Exchange {
    func rivals(in tables: ClusterTables, now: Timestamp) -> VolumeRivals {
        VolumeRivals(tables, now: now, isReviewed: isFromSwarmctl, givers: query.all("volumesFrom"))
    }

    func volumeWarnings(for service: Service, in tables: ClusterTables, now: Timestamp) -> [String] {
        let spec = service.spec
        var warnings = tables.protectionWarnings(for: spec) + rivals(in: tables, now: now).warnings(for: service)
        warnings += tables.warnings(ofLostVolumesOf: spec)
        guard spec.standbyInterval != nil || !spec.backupLabels.isEmpty else { return warnings }
        for entry in VolumeEntry.all(in: tables, now: now, isForProblems: true) where !entry.problems.isEmpty {
            guard tables.services(naming: entry.volume, on: entry.node).contains(where: { $0.id == service.id })
            else { continue }
            // The new spec decides whether there is a place for a copy.
            warnings += entry.problems.filter { $0.kind != .standbyUnplaced }.map {
                "volume \(entry.volume.name): \($0.text)"
            }
        }
        return warnings
    }
}
