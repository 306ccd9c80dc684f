import DockerSchema
import StackClient
import SwarmClient

/// A task as a box in the picture of the cluster. It is small, because the page asks for thousands. Pure.
struct DashboardTask: Codable, Hashable {
    var id: String
    /// Such as `shop_web.2`.
    var name: String
    var service: String
    var stack: String
    var node: String?
    var image: String
    /// The task's state; `unhealthy` or `not ready` if it runs but gets no clients.
    var state: String
    var error: String?
    /// The task's activity while it prepares.
    var message: String?

    /// In the order of stacks, services and slots.
    ///
    /// - Parameter stacks: the stack of each service, by the service's ID.
    static func list(_ tasks: [Docker.Task], stacks: [String: String]) -> [DashboardTask] {
        var rows = tasks.map { task in
            let key = "\(task.Name?.prefix { $0 != "." } ?? "") \(task.paddedSlot ?? "") \(task.CreatedAt)"
            return (key: key, task: DashboardTask(task, stack: stacks[task.ServiceID ?? ""] ?? ""))
        }
        rows.sort { ($0.task.stack, $0.key, $0.task.id) < ($1.task.stack, $1.key, $1.task.id) }
        return rows.map(\.task)
    }

    private init(_ task: Docker.Task, stack: String) {
        let status = task.Status
        (id, service, node) = (task.ID, task.ServiceID ?? "", task.NodeID)
        self.stack = stack
        // The name of a global service's task ends with its node's ID, which its column already tells.
        name = task.Slot == nil ? String(task.place.prefix { $0 != "." }) : task.place
        image = ImageText.withoutDigest(task.Spec.ContainerSpec?.Image ?? "")
        state = status.State
        if state == "running", !task.isRunningAndReady { state = "not ready" }
        if status.State == "running", status.ContainerStatus?.Health == "unhealthy" { state = "unhealthy" }
        error = status.Err
        message = task.activity
    }
}
