import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import ManagerCore
import Primitives

/// Handles nodes' requests to leave, to attach plain containers and to locate images, and managers' queries for the
/// reachable managers.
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
        router.answer(NodeCalls.activeManagers) { _, _ in
            guard let members = try slot.require().activeMembers else {
                throw RPCError(code: .unavailable, message: "this manager does not lead")
            }
            return ActiveManagers(members: members.sorted())
        }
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
