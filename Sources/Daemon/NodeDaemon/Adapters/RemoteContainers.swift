import ClusterModel
import ClusterState
import ClusterWire
import EngineCore
import EnginePorts
import ManagerNode
import NIOCore
import Primitives

/// Locates task containers on other nodes, for commands sent to a manager such as `docker exec web.2 sh`.
struct RemoteContainers: RemoteContainerPort {
    let daemon: Daemon
    /// This node's containers. The plain ones take precedence.
    let own: any ContainerPort

    func place(of name: String) async -> ContainerPlace? {
        guard let runtime = daemon.runtime, let tables = runtime.manager?.tables,
            let task = tables.task(calledFor: name), let id = task.nodeID, id != runtime.id,
            let container = task.status.container?.containerID, let node = tables.nodes[id],
            let address = node.agentAddress
        else { return nil }
        // A task of this node with that name is the slot's former one, which may still drain after an update.
        if (try? await own.container(name))?.isTask == false { return nil }
        // A container that is inspected by its task's id also shows the task's fields.
        let called = task.id.description.hasPrefix(name) ? task.id.description : container
        var place = ContainerPlace(containerID: called, address: address, node: id.description)
        place.standing = ContainerStanding(task)
        return place
    }

    func place(ofNode id: String) -> ContainerPlace? {
        guard let runtime = daemon.runtime, id != runtime.id.description,
            let node = NodeID(id).flatMap({ runtime.manager?.tables.nodes[$0] }), let address = node.agentAddress
        else { return nil }
        return ContainerPlace(containerID: nil, address: address, node: id)
    }

    func connect(to place: ContainerPlace, on loop: any EventLoop) async throws(Failure) -> any Channel {
        guard let runtime = daemon.runtime, let node = NodeID(place.node) else {
            throw Failure(.unavailable, "this node is no longer a manager")
        }
        let contact = runtime.manager?.tables.nodes[node]?.contact ?? NodeContact(node: node, address: place.address)
        return try await runtime.connections.tunnel(to: contact, on: loop)
    }
}
