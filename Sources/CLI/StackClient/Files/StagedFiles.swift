import ClusterModel
import Compose
import SwarmClient

/// The first phase of a deployment: the sources of the plan's relative binds have their places, or are packed.
struct StagedFiles {
    let plan: StackPlan
    /// See ``PlacedFolders``.
    let knownFolders: Set<String>?
    private(set) var folders: PlacedFolders?
    /// Nil if no files are shipped.
    private(set) var shipment: Shipment?
}

extension StagedFiles {
    /// Packs the files without changing the cluster, or else warns about the binds that nodes will miss.
    init(packing folders: PlacedFolders, _ engine: EngineClient) async throws {
        var plan = folders.plan
        var shipment: Shipment?
        let hasBinds = plan.services.contains { !$0.relativeBinds.isEmpty }
        if plan.isFromKeptFiles {
            try plan.checkNothingToShip()
        } else if hasBinds, plan.shipsFiles {
            var packed = try Shipment(packing: &plan)
            engine.output.warn(of: packed.hints)
            plan = try await packed.setTimes(in: plan, engine)
            shipment = packed
        } else if hasBinds {
            engine.output.warn(of: await Self.missingSources(of: plan, engine))
        }
        if !plan.shipsFiles { for index in plan.services.indices { plan.services[index].relativeBinds = [] } }
        self.init(plan: plan, knownFolders: folders.known, folders: folders, shipment: shipment)
    }

    private static func missingSources(of plan: StackPlan, _ engine: EngineClient) async -> [ComposeWarning] {
        let isLocal = if case .socket = engine.endpoint { true } else { false }
        if isLocal, ((try? await engine.nodeNames())?.count ?? 0) < 2 { return [] }
        let services = plan.services.filter { !isLocal || !$0.spec.task.placement.namesNode }
        return services.flatMap { service -> [ComposeWarning] in
            // Data cannot be shipped.
            let binds = service.relativeBinds.filter {
                !$0.asksToWrite && !service.spec.createdBindTargets.contains($0.target)
                    && !service.spec.task.container.servesDatabase(at: $0.target)
                    && [.file, .folder].contains(DataFolders.source(at: $0.path, in: nil))
            }
            let readOnly = service.spec.task.container.mounts.filter(\.readOnly).map(\.target)
            return binds.map { bind in
                let step = readOnly.contains(bind.target) ? "" : "if the service only reads it, mount it with :ro, and "
                return ComposeWarning(
                    "a relative bind is a path on this machine, which other nodes may not have: \(step)add "
                        + "--ship-files to copy it to them", at: bind.place, cause: .hint)
            }
        }
    }
}

extension Placement {
    /// Whether a constraint holds the tasks on one node.
    fileprivate var namesNode: Bool {
        constraints.contains { constraint in
            guard case .equal = constraint.condition else { return false }
            return constraint.key == .hostname || constraint.key == .nodeID
        }
    }
}
