public import ClusterModel
import ContainerRuntime
import LinuxSystem
import Logging
import NodeNetwork
import Primitives

extension ContainerTasks {
    /// Resolves the node-specific parts of a spec: the host's address in its hosts entries, and placeholders in its
    /// mounts.
    public func asOnThisNode(_ task: ClusterTask) -> ClusterTask {
        var own = task.withOwnMounts(on: identity)
        own.spec.container = own.spec.container.withHostGateway(NodeNetwork.hostAddress.description)
        return own
    }

    /// Logs the limits that this node's kernel does not support. They are ignored, as for plain containers.
    func reportMissing(_ limits: CgroupLimits, of task: ClusterTask) async {
        guard task.spec.container.hasHostSettings else { return }
        do {
            for option in try await runtime.missing(limits) {
                log.warning("task \(task.name) is without \(option): this node's kernel does not support it")
            }
        } catch { log.error("limits of task \(task.name): \(error)") }
    }
}
