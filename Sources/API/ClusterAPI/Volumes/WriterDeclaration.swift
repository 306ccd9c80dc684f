import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import Placing
import Primitives
import Problems

/// A request's statements about the other writers of the volumes of a service that it creates or updates.
struct WriterDeclaration {
    let isReviewed: Bool
    let givers: [String]

    init(_ exchange: Exchange) {
        isReviewed = exchange.query.flag("writersReviewed")
        givers = exchange.query.all("volumesFrom")
    }

    private func rivals(in tables: ClusterTables) -> VolumeRivals {
        VolumeRivals(tables, isReviewed: isReviewed, givers: givers)
    }

    /// The warnings about the service's volumes.
    func warnings(for service: Service, in tables: ClusterTables, now: Timestamp) -> [String] {
        let spec = service.spec
        var warnings = tables.protectionWarnings(for: spec) + rivals(in: tables).warnings(for: service)
        warnings += tables.warnings(ofLostVolumesOf: spec) + tables.recentLosses(of: service, at: now).data.map(\.text)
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
