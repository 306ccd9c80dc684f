import ClusterModel
package import DockerSchema
import LinuxSystem
package import SwarmClient

/// Ends a command's wait for tasks that need a user's choice of their data.
package struct DataWait {
    /// By task ID.
    private var since: [String: ContinuousClock.Instant] = [:]
    /// Whether a failure is rolled back. That undoes a rename, so the offered commands would act on the running task, and
    /// `--empty` would take its data away.
    private let isUndone: Bool

    package init(isUndone: Bool = false) { self.isUndone = isUndone }

    /// The tasks that have waited for longer than the nodes' reports may lag.
    mutating func overdue(among tasks: [Docker.Task], at now: ContinuousClock.Instant) -> [Docker.Task] {
        let waiting = tasks.filter(\.awaitsChoice)
        since = Dictionary(waiting.map { ($0.ID, since[$0.ID] ?? now) }) { first, _ in first }
        return waiting.filter { now - (since[$0.ID] ?? now) >= .seconds(CommandLimits.missingDataSeconds) }
    }

    /// - Returns: a failure that lists the choices; nil if the wait goes on.
    package mutating func failure(among tasks: [Docker.Task], _ engine: EngineClient) async -> CommandFailure? {
        let waiting = overdue(among: tasks, at: .now)
        if waiting.isEmpty { return nil }
        let reasons = waiting.map { "\($0.place): \(TerminalText.line($0.Status.Err ?? ""))" }.sorted()
        let offer =
            isUndone && waiting.contains { $0.Status.cause == .volumeRenamed }
            ? ["To choose its data, run `stack deploy` without --on-failure, which leaves the new task waiting."]
            : await engine.offerLines(for: waiting)
        var failure = CommandFailure((reasons + offer).joined(separator: "\n"), status: .notReached)
        failure.awaitsChoice = true
        return failure
    }
}

extension EngineClient {
    /// - Parameter services: names or IDs; empty for all.
    package func slotVolumes(of services: [String] = [], measures: Bool = false) async throws -> [Docker.SlotVolume] {
        let query = try EngineClient.filters(services.map { ("service", $0) }) + (measures ? [("size", "1")] : [])
        return try await get(["swarm", "volumes", "slots"], query)
    }

    /// - Parameter all: all mounts of their services.
    package func offers(for mounts: [Docker.SlotVolume], among all: [Docker.SlotVolume]) async -> [DataOffer] {
        if mounts.isEmpty { return [] }
        let backups = await backups(of: Set(mounts.map(\.Volume)).sorted())
        return mounts.map { mount in
            DataOffer(mount, backups: backups, namesMount: all.count { $0.slotName == mount.slotName } > 1)
        }
    }

    /// - Parameter known: the tasks' nodes, if they were just fetched.
    package func awaitingData(among tasks: [Docker.Task], on known: [Docker.Node]? = nil) async throws -> [Docker.Task]
    {
        let nodes = if let known { known } else { try await nodes(of: tasks) }
        let lost = Set(nodes.filter { $0.Status.State == "down" }.map(\.ID))
        return tasks.filter { $0.mayAwaitData(lost: lost) }
    }

    /// The offers for those of the tasks that wait for their data.
    package func offers(for tasks: [Docker.Task], on nodes: [Docker.Node]? = nil) async throws -> [DataOffer] {
        let waiting = try await awaitingData(among: tasks, on: nodes)
        if waiting.isEmpty { return [] }
        let services = Set(waiting.compactMap(\.ServiceID)).sorted().prefix(CommandLimits.explainedServices)
        let all = try await slotVolumes(of: Array(services), measures: true)
        return await offers(for: all.filter { $0.Missing && waiting.contains(where: $0.isOfSlot) }, among: all)
    }

    package func offerLines(for tasks: [Docker.Task], on nodes: [Docker.Node]? = nil) async -> [String] {
        do {
            return try await offers(for: tasks, on: nodes).flatMap(\.lines)
        } catch { return ["cannot list the data that waiting tasks can continue with: \(error)"] }
    }

    /// A repository may be out of reach together with a node, so faults and a timeout become warnings.
    func backups(of volumes: [String]) async -> Docker.VolumeBackupList {
        let late = Docker.VolumeBackupList(
            Backups: [], Warnings: ["a repository is slow; `swarmctl volume ls --backups` waits for it"])
        do {
            let filters = try EngineClient.filters(volumes.map { ("name", $0) })
            return try await withTimeout(
                .seconds(CommandLimits.offeredBackupsSeconds), { try await get(["swarm", "backups"], filters) },
                otherwise: { late })
        } catch { return Docker.VolumeBackupList(Backups: [], Warnings: ["\(error)"]) }
    }
}
