public import ClusterModel
import ClusterState
import Consensus
import LinuxSystem
import Orchestration
import Placing
public import Primitives

extension Manager {
    /// Renews a node's leases. A majority confirms the leader first: its successor would not know of the renewal.
    func renewLeases(_ request: LeaseRequest, of node: NodeID) async throws -> [LeaseOrder] {
        let deposed = Failure(.unavailable, "this manager does not lead")
        guard let leader else { throw deposed }
        try await waitUntilFresh()
        guard isLeader, view.status.term == leader.term else { throw deposed }
        return await leader.leases(request, from: node)
    }

    /// The nodes behind NAT that grant leases.
    public var hiddenGrantors: [NodeID] {
        replica.look { tables in
            (tables.cluster?.leases ?? []).filter { $0.phase == .granted }.compactMap(\.grantor)
                .filter { tables.nodes[$0]?.contact?.isBehindNAT == true }
        }
    }

    /// Waits for the successors of the node's tasks, if no leader remains without it. Call after the node's farewell.
    public func awaitSuccessors(of node: NodeID) async {
        let deadline = Clock.now + ManagerLimits.successorTimeout
        while Clock.now < deadline, !replica.tables.servicesNeedingLeader(after: node, now: Clock.wallTime).isEmpty {
            guard (try? await Clock.sleep(for: ManagerLimits.successorInterval)) != nil else { return }
        }
    }

    /// Waits until the leases that depend on this manager last through its reboot. Call after the node's farewell.
    ///
    /// - Returns: a warning for each task that the reboot will stop.
    public func awaitRebootLeases(of node: NodeID) async -> [String] {
        let deadline = Clock.now + LeaseLimits.farewellTimeout
        while true {
            let slots = replica.look { $0.slotsStopped(byRebootOf: node) }
            guard !slots.isEmpty, Clock.now < deadline, (try? await Clock.sleep(for: LeaseLimits.reviewInterval)) != nil
            else {
                return slots.map {
                    "\($0) may be stopped until this manager is back: its node has not confirmed a longer lease "
                        + "within \(LeaseLimits.farewellTimeout.inWords)"
                }
            }
        }
    }
}
