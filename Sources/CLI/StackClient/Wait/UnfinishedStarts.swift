import ClusterModel
import Deploying
import DockerSchema
import SourceSchema
import SwarmClient

/// The new tasks of a stack that have not finished their start. With a new image, such a task may be migrating the
/// stack's database, which it does not mount. Pure.
struct UnfinishedStarts {
    private let services: [Docker.Service]
    private let hasDatabase: Bool
    private let all: [Docker.Task]
    /// They run, but are not ready or complete yet.
    private var running: [Docker.Task] = []

    /// - Parameters:
    ///   - current: IDs of the tasks of their service's newest spec.
    ///   - awaited: the names of services that are meant to complete, even if none of their tasks has so far.
    init(_ services: [Docker.Service], tasks: [Docker.Task], current: Set<String>, awaited: Set<String> = []) {
        self.services = services
        all = tasks
        hasDatabase = services.contains(where: \.isDatabase)
        let byService: [String?: [Docker.Task]] = Dictionary(grouping: tasks) { $0.ServiceID }
        // A hook runs to its end in any case.
        for service in services.sorted(by: { $0.shownName < $1.shownName }) where !service.isPreDeploy {
            let own: [Docker.Task] = byService[service.ID] ?? []
            let isMeantToEnd: Bool =
                service.isJob || awaited.contains(service.shownName) || own.contains { $0.Status.State == "complete" }
            let mustComplete: Bool =
                isMeantToEnd && !service.isDatabase && StackObjects().present(service).spec.isSetUp
            // After an update, a task that is not ready has been so before. A scheduled run is no start.
            let isChanging: Bool = !service.isJob && [nil, "updating", "paused"].contains(service.UpdateStatus?.State)
            running += own.sortedByPlace.filter { task in
                guard current.contains(task.ID), task.isWanted, ["starting", "running"].contains(task.Status.State)
                else { return false }
                return mustComplete || isChanging && task.mayBePreparing
            }
        }
    }

    /// The line that follows a timeout; nil if no task of these services is still at work.
    func notice(about ids: Set<String>) -> String? {
        let tasks: [Docker.Task] = running.filter { ids.contains($0.ServiceID ?? "") }
        guard let first = tasks.first else { return nil }
        let subject: String = tasks.count == 1 ? "is" : "and \(tasks.count - 1) more are"
        return "\(first.place) \(subject) still running. To keep waiting, deploy again, if need be with a longer "
            + "--timeout. To watch it, run `swarmctl service logs --follow \(name(of: first))`"
    }

    /// The names of the services whose possible migration a return to these specs would stop.
    func migrations(stoppedBy target: [Docker.ServiceSpec]) -> [String] {
        names(withNewImageAmong: running, unlike: target)
    }

    /// The line about the tasks of a new image that their health check has killed; nil without any, or without a database.
    ///
    /// - Parameter former: the services before the deployment.
    func killNotice(since former: [Docker.Service]) -> String? {
        let killed: [Docker.Task] = all.filter { task in
            guard task.Status.cause == .unhealthy, task.hasEnded else { return false }
            let version: UInt64 = former.first { $0.ID == task.ServiceID }?.Version.Index ?? 0
            return task.Version.Index > version && services.contains { $0.ID == task.ServiceID && !$0.isDatabase }
        }
        let names: [String] = names(withNewImageAmong: killed, unlike: former.map(\.Spec))
        if names.isEmpty { return nil }
        return "The health check has killed the new image of \(names.joined(separator: ", ")). If that was migrating "
            + "the stack's database, the database may be half migrated: check it before you deploy again, with a "
            + "longer start_period."
    }

    /// The names of the services whose completion others wait for.
    static func awaited(by procedures: [ServiceProcedure], inStack stack: String) -> Set<String> {
        let all: [ServiceProcedure.Dependency] = procedures.flatMap(\.dependencies)
        return Set(all.filter { $0.condition == .completed }.map { "\(stack)_\($0.service)" })
    }

    /// The reason not to roll back now.
    static func caution(about migrations: [String]) -> String {
        "\(migrations.joined(separator: ", ")) has a new image that may be migrating the stack's database. "
            + "A rollback would stop that halfway, and does not undo it"
    }

    private func names(withNewImageAmong tasks: [Docker.Task], unlike specs: [Docker.ServiceSpec]) -> [String] {
        guard hasDatabase else { return [] }
        let new: [Docker.Task] = tasks.filter { task in
            let other: Docker.ServiceSpec? = specs.first { $0.Name == name(of: task) }
            return task.Spec.ContainerSpec?.Image != other?.TaskTemplate?.ContainerSpec?.Image
        }
        return Set(new.map { name(of: $0) }).sorted()
    }

    private func name(of task: Docker.Task) -> String { services.first { $0.ID == task.ServiceID }?.shownName ?? "" }
}

extension Docker.Service {
    fileprivate var shownName: String { Spec.Name ?? ID }
    fileprivate var isDatabase: Bool { RunningImage(self, hasOwnVolumes: false).isDatabase }
}

extension Docker.Task {
    /// Whether it is not ready, and has not shown by a wrong answer or address that its start is over.
    fileprivate var mayBePreparing: Bool {
        if [.badAnswer, .refusal, .loopback].contains(Status.knownCause?.listenerFault) { return false }
        return Status.cause != .wrongAnswer && (!isRunningAndReady || Status.cause == .portClosed)
    }
}

extension EngineClient {
    /// - Throws: ``CommandFailure`` if a return to the revision would stop a possible migration.
    func checkMigrations(ofStack name: String, returningTo target: Docker.Revision) async throws {
        let look = try await StackSnapshot(at: name, self)
        guard look.services.contains(where: \.isDatabase) else { return }
        var added: Set<String> = Set(look.services.map(\.shownName)).subtracting(target.Services.compactMap(\.Name))
        // A deployment that has succeeded awaits none of them. The conditions of a running one are not stored yet.
        if let last = try? await deployments(ofStack: name).first, last.isFinished {
            let known: [ServiceProcedure] = last.cause == nil ? [] : try await procedures(ofStack: name)
            added.formIntersection(UnfinishedStarts.awaited(by: known, inStack: name))
        }
        let migrations: [String] = look.starts(awaited: added).migrations(stoppedBy: target.Services)
        guard let first = migrations.first else { return }
        throw CommandFailure(
            "nothing was rolled back: \(UnfinishedStarts.caution(about: migrations)).\n"
                + "Let it finish, and watch it with `swarmctl service logs --follow \(first)`. If it hangs, run "
                + "`swarmctl stack rollback --allow-loss --to \(target.Number) \(name)`")
    }
}
