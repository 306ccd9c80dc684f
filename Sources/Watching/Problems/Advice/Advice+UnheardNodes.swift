import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives

extension Advice {
    /// Services that have started after a restore without the report of a node that is removed by now.
    static func unheardNodes(in tables: ClusterTables, now: Timestamp) -> [Advice] {
        Dictionary(grouping: tables.servicesResumedWithoutRemovedNodes(at: now), by: \.service.id).values.map { own in
            let (service, nodes) = (own[0].service, own.map(\.hostname).joined(separator: " or "))
            var advice = Advice(
                kind: .unheardNode, subject: service.spec.name,
                summary: "Service \(service.spec.name) may run on older or empty data")
            advice.details = [
                "Its volumes may have gone to \(nodes) after the cluster's backup. That node was removed before it had "
                    + "reported to the restored cluster.",
                "If data is missing, join that machine again, and choose its volume.",
            ]
            advice.remedies = [
                Docker.Remedy("See the data that is left", .useVolume, service.spec.name)
            ]
            advice.stack = service.spec.stack
            return advice
        }
    }
}
