import Deploying
package import DockerSchema
import StackClient
package import SwarmClient

/// The notes of `service ls` on services that are being updated, whose update has failed, or that lack tasks.
package enum ServiceTrouble {
    /// Returns the notes by service ID. If the tasks cannot be fetched, the notes have only the update's state.
    package static func notes(on services: [Docker.Service], _ engine: EngineClient) async -> [String: String] {
        let troubled = services.filter { update(of: $0) != nil || lacksTasks($0) }
        let chosen = explained(among: troubled.filter { $0.JobStatus == nil })
        let progress = (try? await progress(of: chosen, engine)) ?? [:]
        var notes: [String: String] = [:]
        for service in troubled { notes[service.ID] = note(on: service, progress[service.ID]) }
        return notes
    }

    /// The first services whose tasks fit into ``CommandLimits/explainedTasks`` together.
    private static func explained(among services: [Docker.Service]) -> [Docker.Service] {
        var room = CommandLimits.explainedTasks
        var chosen: [Docker.Service] = []
        for service in services where chosen.count < CommandLimits.explainedServices && service.expectedTasks <= room {
            room -= service.expectedTasks
            chosen.append(service)
        }
        return chosen
    }

    /// `update paused: 4 running, 1 of 4 updated; web.2: task: non-zero exit (1)`; nil if there is nothing to add to the
    /// replica count.
    static func note(on service: Docker.Service, _ progress: ServiceProgress?) -> String? {
        var update = update(of: service)
        // A canary's summary begins with that word, and the counts after a rollback are those of the list.
        if let progress, let state = update, service.UpdateStatus?.State != "rollback_completed" {
            update = service.isTestingCanary ? progress.summary : "\(state): \(progress.summary)"
        }
        let parts = [update, progress?.problems.first?.description].compactMap { $0 }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// The note of `stack ls`: `shop_db: updating; shop_web: update paused`. Nil if no update is worth a note.
    package static func note(onStack services: [Docker.Service]) -> String? {
        if services.contains(where: \.isStopped) { return "stopped" }
        let updates: [TaskProblem] = services.compactMap { service in
            // A job's message may be long.
            guard service.JobStatus == nil, let state = update(of: service) else { return nil }
            return TaskProblem(service.Spec.Name ?? service.ID, service.isTestingCanary ? "canary" : state)
        }
        return updates.isEmpty ? nil : updates.sorted { $0.place < $1.place }.grouped.joined(separator: "; ")
    }

    private static func update(of service: Docker.Service) -> String? {
        guard let status = service.UpdateStatus, !service.isStopped else { return nil }
        // The message of a paused job says why its run has failed.
        if service.JobStatus != nil { return status.State == "paused" ? status.Message : nil }
        switch status.State {
        case "updating": return "updating"
        case "paused": return "update paused"
        case "rollback_started": return "rolling back"
        case "rollback_paused": return "rollback paused"
        // A manual rollback leaves a previous spec.
        case "rollback_completed" where service.PreviousSpec == nil: return "the last update was rolled back"
        default: return nil
        }
    }

    private static func lacksTasks(_ service: Docker.Service) -> Bool {
        guard let status = service.ServiceStatus else { return false }
        return status.RunningTasks + (service.isDoneOnce ? status.CompletedTasks : 0) < status.DesiredTasks
    }

    private static func progress(
        of services: [Docker.Service], _ engine: EngineClient
    ) async throws -> [String: ServiceProgress] {
        if services.isEmpty { return [:] }
        let filters = services.map { ("service", $0.ID) }
        let tasks = try await engine.get(["tasks"], try EngineClient.filters(filters), as: [Docker.Task].self)
        let current = try await engine.upToDateTasks(filters)
        var progress: [String: ServiceProgress] = [:]
        for service in services {
            let own = tasks.filter { $0.ServiceID == service.ID }
            progress[service.ID] = ServiceProgress(service, tasks: own, current: current)
        }
        return progress
    }
}

extension Docker.Service {
    /// The number of its tasks that run or should run.
    package var expectedTasks: UInt64 { max(ServiceStatus?.DesiredTasks ?? 0, ServiceStatus?.RunningTasks ?? 0) }
}
