import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import Orchestration
import Primitives

/// Updates by Docker's clients that change nothing, or not the image that their user meant to change.
extension ClusterAPI {
    /// Stores that the service has had such an update. That is no change by the caller: it keeps the service's version
    /// and tasks, and concerns neither the stack's policy, nor its deployments, nor the audit log.
    func noteUnchanged(_ write: ServiceWrite, of id: ServiceID, at version: UInt64) async throws {
        guard write.sentForm != nil else { return }
        for attempt in 1...EngineLimits.writeAttempts {
            guard let former = try await managerTables().services[id], former.meta.specVersion == version else {
                return
            }
            let noted = write.noted(in: former, replacing: former.spec)
            if noted == former { return }
            do {
                _ = try await cluster.propose(
                    Transaction([.update(.service(noted), bySpec: false)], time: cluster.now()))
                return
            } catch let failure as Failure where failure.code == .conflict && attempt < EngineLimits.writeAttempts {
                continue
            }
        }
    }
}
