import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import ImageStore
import ManagerCore
import Orchestration
import Placing
import Primitives

/// Handles nodes' requests to leave, to attach plain containers, to locate images and to prune, and managers'
/// queries for what only the leader knows.
struct ControlService: RegistrableRPCService {
    let slot: ManagerSlot

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.answer(NodeCalls.leave) { request, caller in try await leave(request, try caller.member()) }
        router.answer(NodeCalls.findNetwork) { name, _ in
            ValueMessage(try await slot.require().attachableNetwork(name.value))
        }
        router.answer(NodeCalls.attach) { wanted, caller in
            ListMessage(try await slot.require().attach(wanted.elements, on: try caller.member()))
        }
        router.answer(NodeCalls.findImage) { name, caller in
            try await slot.require().findImage(name.value, for: try caller.member())
        }
        router.answer(NodeCalls.neededImages) { keys, caller in
            let tables = try await slot.require().freshTables()
            return ValueMessage(ImageNeed.of(keys.elements, on: try caller.member(), in: tables).map(\.rawValue))
        }
        router.answer(NodeCalls.stoppedUsers) { request, caller in
            let tables = try await slot.require().freshTables()
            return ListMessage(tables.stoppedUsers(ofVolume: request.value, on: try caller.member()))
        }
        router.answer(NodeCalls.namedVolumes) { _, caller in
            ListMessage(try await namedVolumes(of: try caller.member()))
        }
        router.answer(NodeCalls.leases) { request, caller in
            ListMessage(try await slot.require().renewLeases(request, of: try caller.member()))
        }
        router.answer(NodeCalls.outdatedDoors) { _, _ in
            guard let leader = try slot.require().leader else {
                throw RPCError(code: .unavailable, message: "this manager does not lead")
            }
            return ListMessage(await leader.outdatedDoors)
        }
        router.answer(NodeCalls.activeManagers) { _, _ in
            guard let members = try slot.require().activeMembers else {
                throw RPCError(code: .unavailable, message: "this manager does not lead")
            }
            return ActiveManagers(members: members.sorted())
        }
    }

    /// The node's volumes that a service names or may have to continue with, or that are being sent to another node.
    private func namedVolumes(of id: NodeID) async throws -> [String] {
        let tables = try await slot.require().freshTables()
        guard let node = tables.nodes[id] else {
            throw Failure(.notFound, "node \(id) is not a member of this cluster")
        }
        let sent = Set(tables.transfers.filter { $0.source == id && $0.phase.isSending }.flatMap(\.volumes))
        return ((node.description?.volumes ?? []) + node.oldCopies)
            .filter {
                sent.contains($0.name) || !tables.services(naming: $0, on: node).isEmpty || tables.isLastResort($0)
                    || tables.isBound($0.name, on: id)
            }.map(\.name)
    }

    private func leave(_ request: LeaveRequest, _ node: NodeID) async throws -> LeaveAnswer {
        let manager = try slot.require()
        guard let leader = manager.leader else { return LeaveAnswer(leader: manager.leaderAddress ?? "") }
        let marks = SessionMarks(shown: request.mark, earlier: request.earlierMarks)
        guard let isCopy = await leader.isCopy(node, marks) else { return LeaveAnswer() }
        if isCopy { return LeaveAnswer(isCopy: true) }
        let isGone = try await manager.release(node, leader)
        if isGone, request.takesBack { try await manager.forget(node) }
        return LeaveAnswer(isGone: isGone, isTakenBack: isGone && request.takesBack)
    }
}
