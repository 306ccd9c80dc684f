import ClusterModel
import NodeNetwork
import Primitives

extension ContainerTasks {
    /// Closes the node's way out before a task of a drill is prepared, and refuses a task that would have another.
    func enclose(_ task: ClusterTask, in networks: [Network]) async throws {
        func refuse(_ way: String) -> Failure {
            Failure(.failedPrecondition, "a drill starts no task with \(way), which could reach other machines")
        }
        if task.spec.predefinedNetwork == .host { throw refuse("the host's network") }
        if let lan = networks.first(where: { !$0.spec.isOverlay }) { throw refuse("the network \(lan.spec.name)") }
        for case .volume(let name, _, let definition) in task.spec.container.mounts.map(\.source)
        where !definition.driver.isEmpty || !["none", "bind", "tmpfs"].contains(definition.options["type"] ?? "none") {
            throw refuse("the volume \(name)")
        }
        try await network.closeExits()
    }
}
