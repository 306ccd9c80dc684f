import AccessSchema
import ClusterModel
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

/// The cluster as the page shows it: rows of text, keyed by the field names of the listings. Pure.
struct DashboardOverview: Codable, Hashable {
    var nodes: [[String: String]]
    var services: [[String: String]]
    /// The nodes whose usage figures are missing, and why.
    var gaps: [String]
    /// Failures first.
    var troubles: [ClusterTrouble]
    var advice: [Docker.ClusterAdvice]
    /// The names of stacks.
    var inMaintenance: [String]
    /// The IDs of the nodes in the picture, if the cluster has too many tasks to show all.
    var pictured: [String]?
    /// Whether the dashboard has a login, so that users can log out.
    var hasLogin = false
    /// The page offers only what these rights allow. The daemon enforces them.
    var caller = AccessJSON.Identity()

    init(_ survey: ClusterSurvey) throws {
        let (nodes, services, ended, usage) = (survey.nodes, survey.services, survey.ended, survey.usage)
        let style = RowStyle(isTable: true)
        let machines = DashboardOverview.byKey("ID", usage.machines(by: .name))
        self.nodes = nodes.map { node in
            var row = survey.row(of: node)
            row.merge(machines[node.ID] ?? [:]) { own, _ in own }
            if !usage.hasRates(of: node.ID) { (row["CPUPerc"], row["NetRate"]) = (nil, nil) }
            return row
        }.sorted { ($0["Hostname"] ?? "", $0["ID"] ?? "") < ($1["Hostname"] ?? "", $1["ID"] ?? "") }
        let used = DashboardOverview.byKey("Name", usage.services(by: .name))
        let found = survey.troubles
        troubles = found
        advice = survey.advice
        inMaintenance = survey.stacksInMaintenance
        self.services = services.map { service in
            let row = DashboardOverview.row(of: service, ended: ended[service.ID] ?? 0, style)
            return row.merging(used[service.Spec.Name ?? ""] ?? [:]) { own, _ in own }
        }.sorted { ($0["Stack"] ?? "", $0["Name"] ?? "") < ($1["Stack"] ?? "", $1["Name"] ?? "") }
        gaps = usage.gaps
        pictured = DashboardOverview.pictured(
            among: self.nodes.compactMap { $0["ID"] }, troubled: Set(found.filter { $0.kind == .node }.map(\.id)),
            tasks: services.reduce(0) { $0 + Double($1.expectedTasks) })
    }

    /// Chooses as many nodes as have ``DashboardLimits/picturedTasks`` on average, those in trouble first.
    ///
    /// - Returns: nil if all tasks fit.
    static func pictured(among nodes: [String], troubled: Set<String>, tasks: Double) -> [String]? {
        let share = Double(DashboardLimits.picturedTasks) / tasks
        guard share < 1 else { return nil }
        let count = min(max(1, Int(share * Double(nodes.count))), CommandLimits.namedNodes)
        return Array((nodes.filter(troubled.contains) + nodes.filter { !troubled.contains($0) }).prefix(count))
    }

    private static func byKey(_ key: String, _ rows: [[String: String]]) -> [String: [String: String]] {
        Dictionary(rows.map { ($0[key] ?? "", $0) }) { first, _ in first }
    }

    private static func row(
        of service: Docker.Service, ended: Int, _ style: RowStyle
    ) -> [String: String] {
        var row = ServiceListing.row(service, style)
        row["ID"] = service.ID
        row["Stack"] = service.stackName
        row["Scale"] = (service.Spec.Mode?.Replicated.map { $0.Replicas ?? 1 }).map { "\($0)" }
        row["UpdateState"] = service.UpdateStatus?.State
        row["UpdateMessage"] = service.UpdateStatus?.Message
        row["Former"] = service.PreviousSpec.map {
            ImageText.withoutDigest($0.TaskTemplate?.ContainerSpec?.Image ?? "")
        }
        row["Pace"] = service.paceOfUpdates
        if service.isStopped { row["Stopped"] = "yes" }
        if service.isTestingCanary { row["Canary"] = "yes" }
        if ended > 0, row["Replicas"]?.contains("completed") != true {
            row["Replicas", default: ""] += " (\(ended) completed)"
        }
        if service.lacksTasks(ended: ended) { row["Short"] = "yes" }
        return row
    }
}

extension Docker.Service {
    /// Empty outside of stacks.
    var stackName: String { Spec.Labels?[ClusterTask.stackLabel] ?? "" }

    /// The cost of replacing the service's tasks, as sentences.
    var paceOfUpdates: String {
        if JobStatus != nil {
            return Spec.Labels?.keys.contains(where: JobSchedule.isLabel) == true ? "" : "The job runs again."
        }
        let hasCanary = !isTestingCanary && Spec.Labels?.keys.contains(where: CanaryRule.isLabel) == true
        let canary = hasCanary ? "A canary is tried first. " : ""
        let atOnce = Spec.UpdateConfig?.Parallelism ?? 1
        let isAll = atOnce == 0 || atOnce >= ServiceStatus?.DesiredTasks ?? 0
        guard Spec.UpdateConfig?.Order == "start-first" else {
            return canary
                + (isAll
                    ? "The service is away until the new ones have started."
                    : "It stops \(atOnce) at a time, while the others serve.")
        }
        return canary + (isAll ? "" : "It replaces \(atOnce) at a time. ")
            + "New tasks start before old ones stop, unless a volume, a host port or a limit per node prevents it."
    }

}

/// One service with its tasks, and what its update is doing. Pure.
struct DashboardService: Codable, Hashable {
    /// As in progress lines.
    var summary: String
    var tasks: [[String: String]]
    var settings: [DashboardSetting]
    var awaitsData = false

    /// - Parameters:
    ///   - nodes: the host names by ID.
    ///   - networks: the names by ID.
    init(
        _ service: Docker.Service, _ inside: TasksOfService, nodes: [String: String],
        networks: [String: String] = [:], now: Timestamp
    ) throws {
        settings = DashboardSetting.all(of: service.Spec.TaskTemplate, networks: networks)
        let (tasks, current) = (inside.tasks, inside.current)
        summary = ServiceProgress(service, tasks: tasks, current: current).summary
        let style = RowStyle(isTable: false, isWhole: true)
        let notes = Dictionary(tasks.map { ($0.ID, $0.activity ?? TaskListing.dataNote($0, now: now)) }) { first, _ in
            first
        }
        self.tasks = TaskListing.rows(of: tasks, nodes: nodes, now: now, style).map { row in
            var row = row
            row["Image"] = row["Image"].map(ImageText.withoutDigest)
            row["Note"] = notes[row["ID"] ?? ""] ?? nil
            if !current.contains(row["ID"] ?? "") { row["Outdated"] = "yes" }
            return row
        }
    }
}
