import Deploying
import DockerSchema
import Primitives
import StackClient
import SwarmClient

/// Something that needs attention: what, since when, and why. Pure.
package struct ClusterTrouble: Codable, Hashable {
    package enum Kind: String, Codable {
        case node, service, volume, stack, other
    }

    package var kind: Kind
    package var id: String
    var name: String
    /// In RFC 3339; nil if the API does not tell.
    var since: String?
    var reasons: [String]
    /// False for a warning, and for what may pass by itself, such as tasks that are starting.
    var isFailure = true
    /// The ID of the task whose log may explain it.
    var task: String?
    /// The names of the services in whose views it belongs.
    var services: [String] = []
    /// The daemon's entry; nil for a trouble that the client has found.
    var problem: Docker.ClusterProblem?
}

extension ClusterTrouble {
    init(_ problem: Docker.ClusterProblem) {
        let all = [problem] + problem.Consequences
        var reasons = problem.Details
        for consequence in problem.Consequences {
            reasons += [consequence.Summary] + consequence.Details.filter { !problem.Details.contains($0) }
        }
        let task = all.filter { $0.ObjectID == problem.ObjectID }.compactMap(\.TaskID).first
        self.init(
            kind: Kind(rawValue: problem.Object) ?? .other, id: problem.ObjectID, name: problem.Name,
            since: problem.Since,
            reasons: reasons, isFailure: problem.isFailure, task: task, services: Set(all.flatMap(\.Services)).sorted(),
            problem: problem)
    }
}

/// The client's own findings: nodes' disks, and everything for daemons before 0.6.0, which have no list of problems.
extension ClusterTrouble {
    /// Nil if the node is well.
    ///
    /// - Parameter state: its state as `node ls` shows it.
    init?(_ node: Docker.Node, state: String) {
        var reasons =
            state == "Ready" ? [] : [[state, node.Status.Message ?? ""].filter { !$0.isEmpty }.joined(separator: ": ")]
        if node.ManagerStatus?.Reachability == "unreachable" { reasons.append("The other managers do not reach it.") }
        guard !reasons.isEmpty else { return nil }
        self.init(
            kind: .node, id: node.ID, name: node.Description?.Hostname ?? node.ID,
            since: node.Status.Since, reasons: reasons)
    }

    init(_ volume: Docker.ClusterVolume) {
        let name = "\(volume.Node)/\(volume.Name)"
        self.init(kind: .volume, id: name, name: name, reasons: volume.Problems, services: volume.Services)
    }

    /// Nil if the service is well, or if its update goes on without errors.
    ///
    /// - Parameter inside: nil if its tasks were not fetched.
    init?(_ service: Docker.Service, _ inside: TasksOfService?) {
        let name = service.Spec.Name ?? ""
        let counts =
            "\(service.ServiceStatus?.RunningTasks ?? 0) of \(service.ServiceStatus?.DesiredTasks ?? 0) tasks run."
        self.init(kind: .service, id: service.ID, name: name, reasons: [], services: [name])
        if service.isPaused {
            reasons = [service.UpdateStatus?.Message ?? "The update is paused."]
            since = service.UpdateStatus?.StartedAt
        }
        let isUpdating = ["updating", "rollback_started"].contains(service.UpdateStatus?.State)
        guard let inside else {
            if reasons.isEmpty { (reasons, isFailure) = ([counts], !isUpdating) }
            return
        }
        var progress = ServiceProgress(service, tasks: inside.tasks, current: inside.current)
        progress.waitForReplicas(of: service, tasks: inside.tasks)
        guard service.isPaused || progress.verdict != .converged else { return nil }
        reasons += progress.problems.prefix(CommandLimits.troubleReasons).map(\.description)
        if reasons.isEmpty {
            if isUpdating { return nil }
            (reasons, isFailure) = ([counts], false)
        }
        let served = Set(progress.state.running.map(\.name))
        let lacking = inside.tasks.filter {
            inside.current.contains($0.ID) && (service.isPaused || !served.contains($0.place))
        }.sorted { ($0.CreatedAt, $0.ID) > ($1.CreatedAt, $1.ID) }
        task = lacking.first { $0.Status.State == "failed" }?.ID
        since = since ?? Dictionary(grouping: lacking, by: \.place).values.compactMap(Self.beginning).min()
    }

    /// When a slot last had a task that served. The managers keep few ended tasks, so it may have been earlier.
    ///
    /// - Parameter tasks: the slot's tasks, newest first.
    static func beginning(of tasks: [Docker.Task]) -> String? {
        let lasting = tasks.first { task in
            // A task on a lost node keeps its state. Its last change is the order to stop.
            if task.Status.State == "running", task.DesiredState != "running" { return true }
            guard task.hasEnded, let created = Timestamp(rfc3339: task.CreatedAt),
                let ended = task.Status.Timestamp.flatMap({ Timestamp(rfc3339: $0) })
            else { return false }
            // A task is created before its restart delay.
            let delay = Duration.nanoseconds(task.Spec.RestartPolicy?.Delay ?? 0)
            return ended - created - delay > .seconds(CommandLimits.servingSeconds)
        }
        return lasting.flatMap { $0.hasEnded ? $0.Status.Timestamp : $0.UpdatedAt } ?? tasks.last?.CreatedAt
    }
}
