import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// A deployment's hook starts at most once. Its task is told to run only after its node has prepared it. Until then
/// another task may replace it; afterwards it keeps its slot, whatever happens to the node.
extension ClusterTables {
    func isStartedHook(_ task: ClusterTask) -> Bool {
        task.isOfJob && task.desiredState == .running && !task.isUnassigned
            && services[task.serviceID]?.spec.isHook == true && !isMutant("HOOK_REPLACED")
    }
}

extension ServiceSpec {
    /// Whether the job's task must not be told to run yet.
    func awaitsPreparation(of task: ClusterTask) -> Bool { isHook && task.status.state < .ready }
}

extension ClusterTask {
    /// Fails a started hook whose node will never report its end.
    mutating func abandonHook() {
        desiredState = .running
        status.error =
            "its node is gone, and the command may have run in whole or in part: check that, and deploy again"
    }
}
