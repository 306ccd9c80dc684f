import ClusterModel
import Compose
import DockerSchema
import Glibc
import Primitives
import SwarmClient

/// A plan to which ``DataFolders`` is applied: each relative bind is a volume, a folder of a node, or to be shipped.
struct PlacedFolders {
    var plan: StackPlan
    /// The binds whose new source is missing or empty, while the former one has files.
    let emptiedBinds: [DeploymentLoss]
    /// The written volumes that give way to an empty one, because a relative path has changed.
    let losses: [DeploymentLoss]
    /// The paths of the stack's binds before the deployment; nil if the managers do not tell.
    let known: Set<String>?

    init(_ files: StackPlan, _ policy: DeploymentPolicy, _ engine: EngineClient) async throws {
        var plan = files
        var folders = try await DataFolders(for: plan, engine)
        folders.startsEmpty = policy.overrides.newVolumes
        var hints: [ComposeWarning] = []
        // A commit that would replace data is held instead.
        if plan.shipsFiles, plan.checkout == nil, !plan.isFromKeptFiles, !folders.sources.isEmpty {
            let tasks = try await Self.tasksWithBinds(folders, engine)
            // The managers' records lack some paths, such as those in `/etc`.
            let used = Set(folders.holders.keys).union(tasks.flatMap(\.writableBinds).map(\.dataSource))
            let texts = used.isEmpty ? [] : try await Self.unwrittenTexts(of: plan, folders, tasks, engine)
            hints = folders.keepLiveBinds(in: &plan, used: used, textFiles: texts)
        }
        hints += folders.chooseVolumes(in: &plan)
        engine.output.warn(of: hints)
        let replaced: [ReplacedFolder] = folders.replacedFolders(in: plan, prunes: policy.prunes)
        losses = try await folders.losses(among: replaced, inStack: plan.name, engine)
        plan.replacedVolumes = Set(replaced.map(\.former.volume))
        let (refusals, notices) = folders.markBinds(in: &plan)
        notices.forEach(engine.output.warning)
        plan.labelGroups()
        self.plan = plan
        emptiedBinds = refusals.map {
            DeploymentLoss(summary: $0, remedy: "Move the files there, mount the former source", consent: .newVolumes)
        }
        known = folders.recorded == nil ? nil : Set(folders.holders.keys)
    }

    private static func tasksWithBinds(_ folders: DataFolders, _ engine: EngineClient) async throws -> [Docker.Task] {
        let names = folders.running.filter { $0.value.contains { $0.boundPath != nil } }.keys.sorted()
        if names.isEmpty { return [] }
        let filters = try EngineClient.filters(names.map { ("service", $0) })
        return try await engine.get(["tasks"], filters, as: [Docker.Task].self).filter { $0.Status.State == "running" }
    }

    /// The text files among the sources that are known to be unchanged on the nodes since the stack's creation.
    private static func unwrittenTexts(
        of plan: StackPlan, _ folders: DataFolders, _ tasks: [Docker.Task], _ engine: EngineClient
    ) async throws -> Set<String> {
        let texts = folders.sources.keys.filter(DataFolders.isText)
        if texts.isEmpty { return [] }
        let services = try await engine.services(ofStack: plan.name)
        guard let creation = services.compactMap({ Timestamp(rfc3339: $0.CreatedAt) }).min() else { return [] }
        var isOld: [String: Bool] = [:]
        for path in texts where !folders.isRemote {
            var status = stat()
            isOld[path] = stat(path, &status) == 0 && Duration(status.st_mtim) <= creation - Timestamp.zero
        }
        for task in tasks {
            let name = services.first { $0.ID == task.ServiceID }?.Spec.Name
            for bind in plan.service(named: name ?? "")?.relativeBinds ?? [] where texts.contains(bind.path) {
                guard isOld[bind.path] != false, plan.ships(bind),
                    task.writableBinds.contains(where: { $0.dataTarget == bind.target })
                else { continue }
                isOld[bind.path] = await modification(of: bind.target, in: task, engine).map { $0 <= creation } ?? false
            }
        }
        return Set(texts.filter { isOld[$0] == true })
    }

    /// - Returns: nil if the task's node does not tell.
    private static func modification(of path: String, in task: Docker.Task, _ engine: EngineClient) async -> Timestamp?
    {
        guard let status = try? await engine.status(of: path, in: task.ID) else { return nil }
        return Timestamp(rfc3339: status.mtime)
    }
}

extension Docker.Task {
    fileprivate var writableBinds: [Docker.Mount] {
        (Spec.ContainerSpec?.Mounts ?? []).filter { $0.mountType == "bind" && $0.ReadOnly != true }
    }
}
