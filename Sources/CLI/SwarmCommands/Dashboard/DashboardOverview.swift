import DockerSchema
import Primitives

/// The cluster as the page shows it: rows of text, keyed by the field names of the listings. Pure.
struct DashboardOverview: Codable, Hashable {
    var nodes: [[String: String]]
    var services: [[String: String]]
    /// The nodes whose usage figures are missing, and why.
    var gaps: [String]
    /// Overdue or failing backups; missing, stale or failing copies of volumes.
    var troubles: [String]
    /// Whether the dashboard has a login, so that users can log out.
    var hasLogin = false

    /// - Parameter ended: the number of completed tasks by service ID.
    init(
        nodes: [Docker.Node], services: [Docker.Service], ended: [String: Int] = [:], usage: ClusterUsage,
        volumes: [Docker.ClusterVolume] = []
    ) throws {
        let output = try OutputOptions.with()
        let machines = DashboardOverview.byKey("ID", usage.machines(by: .name))
        self.nodes = nodes.map { node in
            NodeList.row(node, own: "", tls: nil, forQuiet: true).merging(machines[node.ID] ?? [:]) { own, _ in own }
        }.sorted { ($0["Hostname"] ?? "", $0["ID"] ?? "") < ($1["Hostname"] ?? "", $1["ID"] ?? "") }
        let used = DashboardOverview.byKey("Name", usage.services(by: .name))
        troubles = volumes.flatMap { volume in volume.Problems.map { "Volume \(volume.Node)/\(volume.Name): \($0)" } }
        let atRisk = Set(volumes.filter { !$0.Problems.isEmpty }.flatMap(\.Services))
        self.services = services.map { service in
            var row = DashboardOverview.row(of: service, ended: ended[service.ID] ?? 0, output)
            if atRisk.contains(service.Spec.Name ?? "") { row["AtRisk"] = "yes" }
            return row.merging(used[service.Spec.Name ?? ""] ?? [:]) { own, _ in own }
        }.sorted { ($0["Stack"] ?? "", $0["Name"] ?? "") < ($1["Stack"] ?? "", $1["Name"] ?? "") }
        gaps = usage.gaps
    }

    private static func byKey(_ key: String, _ rows: [[String: String]]) -> [String: [String: String]] {
        Dictionary(rows.map { ($0[key] ?? "", $0) }) { first, _ in first }
    }

    private static func row(
        of service: Docker.Service, ended: Int, _ output: OutputOptions
    ) -> [String: String] {
        var row = ServiceListing.row(service, output)
        row["ID"] = service.ID
        row["Stack"] = service.Spec.Labels?["com.docker.stack.namespace"] ?? ""
        row["Scale"] = (service.Spec.Mode?.Replicated.map { $0.Replicas ?? 1 }).map { "\($0)" }
        row["UpdateState"] = service.UpdateStatus?.State
        row["UpdateMessage"] = service.UpdateStatus?.Message
        if service.PreviousSpec != nil { row["Former"] = "yes" }
        if ended > 0, row["Replicas"]?.contains("completed") != true {
            row["Replicas", default: ""] += " (\(ended) completed)"
        }
        if service.isShortOfTasks && service.missingTasks > ended || service.isFailedJob { row["Short"] = "yes" }
        return row
    }
}

extension Docker.Service {
    fileprivate var missingTasks: Int {
        Int(clamping: ServiceStatus?.DesiredTasks ?? 0) - Int(clamping: ServiceStatus?.RunningTasks ?? 0)
    }

    var isShortOfTasks: Bool { JobStatus == nil && missingTasks > 0 }

    /// Whether it is a job that failed permanently, which the API reports as a paused update.
    fileprivate var isFailedJob: Bool { JobStatus != nil && UpdateStatus?.State == "paused" }

    /// Whether completed tasks are not restarted.
    var isDoneOnce: Bool { Spec.TaskTemplate?.RestartPolicy?.Condition ?? "any" != "any" }
}

/// One service with its tasks, and what its update is doing. Pure.
struct DashboardService: Codable, Hashable {
    /// As in progress lines, see ``TaskCounts``.
    var summary: String
    var problems: [String]
    var tasks: [[String: String]]

    /// - Parameter current: IDs of the tasks created from the newest spec.
    init(
        _ service: Docker.Service, tasks: [Docker.Task], current: Set<String>, nodes: [String: String], now: Timestamp
    ) throws {
        let progress = ServiceProgress(service, tasks: tasks, current: current)
        (summary, problems) = (progress.summary, progress.problems)
        let output = try OutputOptions.with(format: "json", isWhole: true)
        let notes = Dictionary(tasks.map { ($0.ID, TaskListing.dataNote($0, now: now)) }) { first, _ in first }
        self.tasks = TaskListing.rows(of: tasks, nodes: nodes, now: now, output).map { row in
            var row = row
            row["Image"] = row["Image"].map(TaskListing.withoutDigest)
            row["Note"] = notes[row["ID"] ?? ""] ?? nil
            if !current.contains(row["ID"] ?? "") { row["Outdated"] = "yes" }
            return row
        }
    }
}
