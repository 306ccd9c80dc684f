import ClusterModel
import ClusterState
import Primitives

/// The nodes' health for the tasks of one scheduling round. It is empty while all nodes are well.
struct HealthSurvey {
    /// The nodes that have a condition.
    private var handicaps: [NodeID: (plain: Handicap, usingOverlay: Handicap)] = [:]
    private(set) var cutOff: Set<NodeID> = []
    private let rejections: RejectionMemory
    private var needs: [ServiceVersion: (usesOverlay: Bool, isJob: Bool)] = [:]

    init(_ loads: LoadTable, _ rejections: RejectionMemory, for tasks: [ClusterTask], _ tables: ClusterTables) {
        self.rejections = rejections
        for index in loads.indices where loads[index].hasConditions {
            let node = loads[index].node
            handicaps[node.id] = (
                tables.handicap(of: node, usingOverlay: false), tables.handicap(of: node, usingOverlay: true)
            )
            if tables.isCutOff(node) { cutOff.insert(node.id) }
        }
        if handicaps.isEmpty, rejections.isEmpty { return }
        for task in tasks where needs[ServiceVersion(of: task)] == nil {
            needs[ServiceVersion(of: task)] = (
                tables.usesOverlay(task.spec, ports: task.ports), task.isOfJob || task.spec.restart.condition == .none
            )
        }
    }

    func verdict(
        on node: NodeID, for version: ServiceVersion, now: Timestamp
    ) -> (handicap: Handicap, suspicion: RejectionMemory.Suspicion) {
        if handicaps.isEmpty, needs.isEmpty { return (.healthy, .clear) }
        let need = needs[version] ?? (usesOverlay: true, isJob: false)
        let reported = handicaps[node].map { need.usesOverlay ? $0.usingOverlay : $0.plain } ?? .healthy
        guard need.isJob else { return (reported, .clear) }
        let seen = rejections.verdict(on: node, for: version.service, now: now)
        return (max(reported, seen.handicap), seen.suspicion)
    }
}
