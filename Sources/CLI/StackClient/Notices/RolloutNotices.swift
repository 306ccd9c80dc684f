import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Prints what the nodes find only once a deployment's tasks run.
struct RolloutNotices {
    let plan: StackPlan
    let engine: EngineClient

    /// `status` keeps the shortfalls, so the request may fail.
    func reportShortfalls() async {
        let isConcerned = plan.services.map(\.spec.task.container).contains { container in
            container.userNamespace != .host || container.mounts.contains { $0.boundPath != nil }
        }
        guard isConcerned, let list = try? await engine.get(["swarm", "problems"], as: Docker.ProblemList.self) else {
            return
        }
        for item in list.Problems where item.Stack == plan.name && item.Kind == "mount-missing" {
            engine.output.warning("\(item.Summary). \(item.Details.joined(separator: " "))")
        }
        for item in list.Advice ?? [] where item.Stack == plan.name && item.Kind == "task-shortfall" && !item.Dismissed
        {
            engine.output.warning("\(item.Summary). \(item.Details.joined(separator: " "))")
        }
    }

    /// Names the data that `x-auto-update` does not protect. It is only a hint, so the request may fail.
    func reportUnsavedData() async {
        guard plan.services.contains(where: { $0.spec.labels[ImageUpdates.label] != nil }),
            let check = try? await engine.imageCheck(ofStack: plan.name, asks: false),
            check.Services.contains(where: { $0.AutoUpdate != nil }), let hint = check.hintOnUnsavedData
        else { return }
        engine.output.warning(hint)
    }

    /// Names the folders that the deployment has created, and the new ones that a recovery kit lacks.
    ///
    /// - Parameter knownFolders: see ``PlacedFolders/known``.
    func reportFolders(besides knownFolders: Set<String>?, of attempted: Set<String>, _ reporter: DeploymentReporter)
        async
    {
        let mayCreate = knownFolders != nil && plan.services.contains { !$0.spec.createdBindTargets.isEmpty }
        let changed = plan.services.map(\.spec).filter { attempted.contains($0.name) }
        let binds: [Mount] = changed.flatMap(\.task.container.mounts).filter { $0.boundPath != nil }
        let added = Set(binds.compactMap { $0.dataPath?.plainPath }).subtracting(knownFolders ?? [])
        guard mayCreate || !added.isEmpty else { return }
        do {
            let all = try await engine.get(
                ["swarm", "volumes", "folders"], [("stack", plan.name), ("unsaved", "\(!added.isEmpty)")],
                as: Docker.StackFolders.self)
            let new = all.Records.filter { mayCreate && $0.Created && knownFolders?.contains($0.Path ?? "") == false }
            for line in Set(new.map { "Created folder \($0.Path ?? "") on node \($0.Node)" }).sorted() {
                reporter.say(line)
            }
            for path in added.sorted() { if let hint = all.Unsaved?[path] { engine.output.warning(hint) } }
        } catch let failure as CommandFailure where !mayCreate && failure.isForbidden {
            // Only a hint is lost.
        } catch { engine.output.warning("cannot list the stack's folders: \(error)") }
    }
}
