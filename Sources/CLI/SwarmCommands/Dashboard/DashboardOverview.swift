import AccessSchema
import ClusterModel
import DockerSchema
import Primitives

/// The cluster as the page shows it: rows of text, keyed by the field names of the listings. Pure.
struct DashboardOverview: Codable, Hashable {
    var nodes: [[String: String]]
    var services: [[String: String]]
    /// The nodes whose usage figures are missing, and why.
    var gaps: [String]
    /// Failures first.
    var troubles: [DashboardTrouble]
    /// The IDs of the nodes in the picture, if the cluster has too many tasks to show all.
    var pictured: [String]?
    /// Whether the dashboard has a login, so that users can log out.
    var hasLogin = false
    /// The page offers only what these rights allow. The daemon enforces them.
    var caller = AccessJSON.Identity()

    /// - Parameters:
    ///   - ended: the number of completed tasks by service ID.
    ///   - inside: the tasks of services that are in trouble, by service ID.
    ///   - problems: nil for an older daemon, whose troubles are derived from `inside` and `volumes`.
    init(
        nodes: [Docker.Node], services: [Docker.Service], ended: [String: Int] = [:],
        inside: [String: DashboardTasksOfService] = [:], usage: ClusterUsage, volumes: [Docker.ClusterVolume] = [],
        problems: [Docker.ClusterProblem]? = nil
    ) throws {
        let output = try OutputOptions.with()
        let machines = DashboardOverview.byKey("ID", usage.machines(by: .name))
        self.nodes = nodes.map { node in
            var row = NodeList.row(node, own: "", tls: nil, forQuiet: true)
            let disk = usage.disk(of: node.ID)
            row["DiskPerc"] = disk.map { "\(NodeDisks.usedPercent(of: $0))%" }
            if let trouble = NodeList.trouble(of: node, among: nodes, disk: disk.flatMap(NodeDisks.trouble)) {
                row["StatusText", default: ""] += " (\(trouble))"
            }
            row.merge(machines[node.ID] ?? [:]) { own, _ in own }
            if !usage.hasRates(of: node.ID) { (row["CPUPerc"], row["NetRate"]) = (nil, nil) }
            return row
        }.sorted { ($0["Hostname"] ?? "", $0["ID"] ?? "") < ($1["Hostname"] ?? "", $1["ID"] ?? "") }
        let used = DashboardOverview.byKey("Name", usage.services(by: .name))
        let byName = { (a: DashboardTrouble, b: DashboardTrouble) in a.name < b.name }
        var found: [DashboardTrouble]
        let atRisk: Set<String>
        if let problems {
            found = problems.map { DashboardTrouble($0) }
            found += nodes.compactMap { node -> DashboardTrouble? in
                if node.Status.Conditions?.contains(where: \.isOfRoom) == true { return nil }
                guard let disk = usage.disk(of: node.ID), let reason = NodeDisks.trouble(of: disk) else { return nil }
                return DashboardTrouble(
                    kind: .node, id: node.ID, name: node.Description?.Hostname ?? node.ID, reasons: [reason])
            }.sorted(by: byName)
            let all = problems + problems.flatMap(\.Consequences)
            atRisk = Set(all.filter { $0.Object == "volume" }.flatMap(\.Services))
        } else {
            let states = DashboardOverview.byKey("ID", self.nodes)
            found = nodes.compactMap { DashboardTrouble($0, state: states[$0.ID]?["StatusText"] ?? "") }.sorted(
                by: byName)
            found += services.filter { $0.needsAttention(ended: ended[$0.ID] ?? 0) }
                .compactMap { DashboardTrouble($0, inside[$0.ID]) }.sorted(by: byName)
            found += volumes.filter { !$0.Problems.isEmpty }.map { DashboardTrouble($0) }
            atRisk = Set(volumes.filter { !$0.Problems.isEmpty }.flatMap(\.Services))
        }
        troubles = found.filter(\.isFailure) + found.filter { !$0.isFailure }
        self.services = services.map { service in
            var row = DashboardOverview.row(of: service, ended: ended[service.ID] ?? 0, output)
            if atRisk.contains(service.Spec.Name ?? "") { row["AtRisk"] = "yes" }
            return row.merging(used[service.Spec.Name ?? ""] ?? [:]) { own, _ in own }
        }.sorted { ($0["Stack"] ?? "", $0["Name"] ?? "") < ($1["Stack"] ?? "", $1["Name"] ?? "") }
        gaps = usage.gaps
        pictured = DashboardOverview.pictured(
            among: self.nodes.compactMap { $0["ID"] }, troubled: Set(found.filter { $0.kind == .node }.map(\.id)),
            tasks: services.reduce(0) { $0 + Double($1.expectedTasks) })
    }

    /// Chooses as many nodes as have ``CommandLimits/dashboardPicturedTasks`` on average, those in trouble first.
    ///
    /// - Returns: nil if all tasks fit.
    static func pictured(among nodes: [String], troubled: Set<String>, tasks: Double) -> [String]? {
        let share = Double(CommandLimits.dashboardPicturedTasks) / tasks
        guard share < 1 else { return nil }
        let count = min(max(1, Int(share * Double(nodes.count))), CommandLimits.namedNodes)
        return Array((nodes.filter(troubled.contains) + nodes.filter { !troubled.contains($0) }).prefix(count))
    }

    private static func byKey(_ key: String, _ rows: [[String: String]]) -> [String: [String: String]] {
        Dictionary(rows.map { ($0[key] ?? "", $0) }) { first, _ in first }
    }

    private static func row(
        of service: Docker.Service, ended: Int, _ output: OutputOptions
    ) -> [String: String] {
        var row = ServiceListing.row(service, output)
        row["ID"] = service.ID
        row["Stack"] = service.stackName
        row["Scale"] = (service.Spec.Mode?.Replicated.map { $0.Replicas ?? 1 }).map { "\($0)" }
        row["UpdateState"] = service.UpdateStatus?.State
        row["UpdateMessage"] = service.UpdateStatus?.Message
        row["Former"] = service.PreviousSpec.map {
            TaskListing.withoutDigest($0.TaskTemplate?.ContainerSpec?.Image ?? "")
        }
        row["Pace"] = service.paceOfUpdates
        if service.isTestingCanary { row["Canary"] = "yes" }
        if ended > 0, row["Replicas"]?.contains("completed") != true {
            row["Replicas", default: ""] += " (\(ended) completed)"
        }
        if service.lacksTasks(ended: ended) { row["Short"] = "yes" }
        return row
    }
}

extension Docker.Service {
    fileprivate var missingTasks: Int {
        Int(clamping: ServiceStatus?.DesiredTasks ?? 0) - Int(clamping: ServiceStatus?.RunningTasks ?? 0)
    }

    var isShortOfTasks: Bool { JobStatus == nil && missingTasks > 0 }

    /// The API reports a job that failed permanently as a paused update.
    ///
    /// - Parameter ended: the number of its completed tasks.
    fileprivate func lacksTasks(ended: Int) -> Bool { JobStatus == nil ? missingTasks > ended : isPaused }

    func needsAttention(ended: Int) -> Bool { isPaused || lacksTasks(ended: ended) }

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

    /// Whether completed tasks are not restarted.
    var isDoneOnce: Bool { Spec.TaskTemplate?.RestartPolicy?.Condition ?? "any" != "any" }
}

/// One service with its tasks, and what its update is doing. Pure.
struct DashboardService: Codable, Hashable {
    /// As in progress lines, see ``TaskCounts``.
    var summary: String
    var tasks: [[String: String]]
    var settings: [DashboardSetting]
    var awaitsData = false

    /// - Parameters:
    ///   - nodes: the host names by ID.
    ///   - networks: the names by ID.
    init(
        _ service: Docker.Service, _ inside: DashboardTasksOfService, nodes: [String: String],
        networks: [String: String] = [:], now: Timestamp
    ) throws {
        settings = DashboardSetting.all(of: service.Spec.TaskTemplate, networks: networks)
        let (tasks, current) = (inside.tasks, inside.current)
        summary = ServiceProgress(service, tasks: tasks, current: current).summary
        let output = try OutputOptions.with(format: "json", isWhole: true)
        let notes = Dictionary(tasks.map { ($0.ID, $0.activity ?? TaskListing.dataNote($0, now: now)) }) { first, _ in
            first
        }
        self.tasks = TaskListing.rows(of: tasks, nodes: nodes, now: now, output).map { row in
            var row = row
            row["Image"] = row["Image"].map(TaskListing.withoutDigest)
            row["Note"] = notes[row["ID"] ?? ""] ?? nil
            if !current.contains(row["ID"] ?? "") { row["Outdated"] = "yes" }
            return row
        }
    }
}
