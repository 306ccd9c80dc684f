import ClusterModel
import Compose
import DockerSchema
import Primitives
import SwarmClient

/// Fails a deployment once no node has the source of a relative bind, and none may create it. Pure.
struct MissingBindWatch {
    /// The names of the watched services.
    let services: Set<String>
    /// The number of the cluster's nodes.
    var nodes = Int.max
    /// IDs of the tasks that are counted, or had ended before the deployment.
    var known: Set<String> = []
    /// The nodes of rejected tasks, by service and replica. The managers keep only the last few tasks.
    private var rejections: [[String]: [String]] = [:]

    /// Leaves out a service if another one may still create the source of its relative bind.
    init(of plans: [ServicePlan] = []) {
        let watched = plans.filter { service in
            if service.relativeBinds.isEmpty { return false }
            let others = plans.filter { $0.key != service.key }.flatMap(\.spec.task.container.mounts)
            return !service.spec.task.container.mounts.contains { own in
                guard case .bind(let path, _, _) = own.source else { return false }
                return others.contains { $0.mayCreate(path) }
            }
        }
        services = Set(watched.map(\.spec.name))
    }

    /// - Parameter tasks: the tasks of the service's newest spec.
    /// - Returns: why the service cannot start; nil while another node may have the source.
    mutating func verdict(on service: String, _ tasks: [Docker.Task]) -> String? {
        for task in tasks where task.Status.cause == .bindMissing && known.insert(task.ID).inserted {
            let replica = [service, ServiceProgress.placeKey(task)]
            rejections[replica, default: []].append(task.NodeID ?? "")
            let tried = rejections[replica, default: []]
            // The scheduler returns to a node that has rejected a task only if no other is left.
            if task.Status.State == "pending" || tried.count >= nodes || Set(tried).count < tried.count {
                return "\(task.place): \(TerminalText.line(task.Status.Err ?? ""))"
            }
        }
        return nil
    }

    /// Leaves a service that is being updated to the managers, which pause the update or roll it back.
    mutating func failure(in look: StackSnapshot, among ids: [String]) -> CommandFailure? {
        for service in look.services {
            guard let name = service.Spec.Name, services.contains(name), ids.contains(service.ID) else { continue }
            let (tasks, current) = look.tasks(of: service)
            guard tasks.allSatisfy({ $0.hasEnded || current.contains($0.ID) && $0.Status.State != "running" }),
                let reason = verdict(on: name, tasks.filter { current.contains($0.ID) })
            else { continue }
            return CommandFailure(reason, status: .notReached)
        }
        return nil
    }
}

extension MissingBindWatch {
    /// - Parameter plan: that of ``PlacedFolders``, because packing consumes the relative binds.
    init(for plan: StackPlan, _ wait: Waiting, _ engine: EngineClient) async throws {
        self.init(of: wait.detach ? [] : plan.servicesWithoutShippedBinds)
        if services.isEmpty { return }
        nodes = try await engine.nodeNames().count
        let tasks = try await StackSnapshot(at: plan.name, engine).tasks
        // A waiting task may not have noticed yet that its folder is back.
        known = Set(tasks.filter { $0.hasEnded || $0.Status.cause == .bindMissing }.map(\.ID))
    }
}
