import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import LinuxSystem
import Placing
import Primitives

extension ClusterAPI {
    /// How long the removal of a node waits for its tasks to end and for their last writes to be copied.
    private static let vacatingTimeout = Duration.seconds(90)

    /// Moves the volumes of a worker that is up to their standby copies, before it is removed.
    func vacate(_ name: String) async throws {
        let node = try Lookup.node(name, in: try await managerTables())
        guard node.manager == nil, node.spec.role == .worker else { return }
        try await write { tables in
            guard let moving = VolumeMoves.vacate(node.id, in: tables, now: cluster.now()) else { return [] }
            return [.update(.cluster(moving), bySpec: false)]
        }
        try await wait(atMost: Self.vacatingTimeout) { !$0.isVacating(node.id) }
    }
}
