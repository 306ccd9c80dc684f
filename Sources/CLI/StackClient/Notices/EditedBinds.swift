import ClusterModel
import Compose
import DockerSchema
import LinuxSystem
import Primitives
import SwarmClient

/// Names the bound files that have changed since their tasks started. A deployment does not restart those tasks.
struct EditedBinds {
    /// The hint is left out if a node is this late, and only this many tasks are asked.
    private static let timeout = Duration.seconds(3)
    private static let tasksMax = 64
    /// The machine's own files, which change while it runs.
    private static let systemPaths = ["/proc", "/sys", "/dev", "/run", "/var/run", "/var/log", "/etc/localtime"]
    private static let dataEndings: Set<Substring> = ["log", "db", "sqlite", "sqlite3", "mmdb"]
    private static let settingEndings: Set<Substring> = [
        "cfg", "cnf", "conf", "env", "hcl", "ini", "properties", "toml", "xml", "yaml", "yml",
    ]

    let plan: StackPlan

    /// Nil if all changes may be a program's own work.
    func hint(for spec: ServiceSpec, _ changes: Set<Docker.ChangedBind>) -> String? {
        let others = plan.services.map(\.spec).filter { $0.name != spec.name }.flatMap(\.task.container.mounts)
        let written = others.filter { !$0.readOnly }.compactMap(\.boundPath)
        var (paths, isCertain): ([String], Bool) = ([], false)
        for mount in spec.task.container.mounts {
            let own = changes.filter { $0.Destination.plainPath == mount.target.plainPath }
            guard let path = mount.boundPath, !own.isEmpty, !Self.isPath(path, inAnyOf: Self.systemPaths) else {
                continue
            }
            let ending = path.pathNames.last?.split(separator: ".", omittingEmptySubsequences: false).dropFirst().last
            let isReplaced = own.contains(where: \.Replaced)
            // No node knows who has written to a file, so a writable one counts only if it is named like settings.
            let isSettings = ending.map(Self.settingEndings.contains) ?? mount.target.hasPrefix("/etc/")
            let isForeign = mount.readOnly && !Self.isPath(path, inAnyOf: written)
            guard isReplaced || isSettings || isForeign && !Self.dataEndings.contains(ending ?? "") else { continue }
            paths.append(path)
            isCertain = isCertain || isReplaced || mount.readOnly
        }
        if paths.isEmpty { return nil }
        return "service \(spec.name) has not restarted since \(paths.joined(separator: ", ")) changed: "
            + (isCertain ? "" : "unless that was its own doing, ")
            + "apply the change with `swarmctl service update --force \(spec.name)`"
    }

    private static func isPath(_ path: String, inAnyOf folders: [String]) -> Bool {
        folders.contains { path.pathNames.starts(with: $0.pathNames) }
    }

    /// Asks the nodes, and prints the hints. A request may fail, as it does at a node before 0.9.0.
    ///
    /// - Parameter deployed: the stack's services before the deployment.
    func report(among deployed: [Docker.Service], _ engine: EngineClient) async {
        var specs: [String: ServiceSpec] = [:]
        for service in deployed {
            guard let spec = plan.service(named: service.Spec.Name ?? "")?.spec, !spec.mode.isJob else { continue }
            if spec.task.container.mounts.contains(where: { $0.boundPath != nil }) { specs[service.ID] = spec }
        }
        guard !specs.isEmpty, let snapshot = try? await StackSnapshot(at: plan.name, engine) else { return }
        let tasks = snapshot.services.filter { specs[$0.ID] != nil }.flatMap { service in
            let (all, current) = snapshot.tasks(of: service)
            return all.filter { current.contains($0.ID) && $0.Status.State == "running" }
        }
        let requests = tasks.prefix(Self.tasksMax).map { task in
            let path = ["containers", task.ID, "binds"]
            // Unlike `get`, `answer` does not wait for a daemon that restarts.
            return Task {
                try await withCutoff(Self.timeout) {
                    try await engine.decoded(engine.answer("GET", path), as: [Docker.ChangedBind].self)
                }
            }
        }
        var changes: [String: Set<Docker.ChangedBind>] = [:]
        for (task, request) in zip(tasks, requests) {
            changes[task.ServiceID ?? "", default: []].formUnion((try? await request.value) ?? [])
        }
        for (id, spec) in specs.sorted(by: { $0.value.name < $1.value.name }) {
            if let hint = hint(for: spec, changes[id] ?? []) { engine.output.warning(hint) }
        }
    }
}
