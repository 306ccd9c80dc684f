import ClusterModel
import CommandSupport
import DockerSchema
import Primitives
import StackClient
import SwarmClient

/// The services of Docker's swarm, which are created here from their specs.
struct SwarmSource: MigrationSource {
    let migration: Migration

    var isLocal: Bool { false }

    func removeLeftovers() async throws {
        let filter = try EngineClient.filters([("label", MigrationHelpers.label)])
        for service in try await docker.manager.get(["services"], filter, as: [Docker.Service].self) {
            try await docker.manager.removeIfPresent(["services", service.ID])
        }
        try await migration.removeHelpers()
    }

    // MARK: Taking over

    /// Docker's stopped services still have their specs, so the start reads them itself.
    func prepareStart(_ sides: SpecTranslation) {}

    /// Stops the services with data last, so that the others can finish their writes.
    func stop(_ journal: inout MigrationJournal) async throws {
        let existing = Set(try await docker.manager.get(["services"], as: [Docker.Service].self).map(\.ID))
        let entries = journal.record.services.filter { !$0.isFinished && existing.contains($0.id) }
        for wave in [entries.filter(\.homes.isEmpty), entries.filter { !$0.homes.isEmpty }] where !wave.isEmpty {
            try await journal.confirm(here.manager)
            for entry in wave { try await docker.edit(service: entry.id, entry.stopped) }
            try await migration.awaitEnd(of: Set(wave.map(\.id)), on: docker)
        }
    }

    /// The stop is a part of each service's spec, so no restart undoes it.
    func requireStopped(since time: Timestamp) {}

    func startHere(_: Void, _ journal: inout MigrationJournal, _: SpecTranslation) async throws
        -> ContinuousClock.Instant
    {
        var sides = try await migration.read(images: false)
        sides.renamedNodes = journal.record.renamedNodes
        var started: [String: MigrationRecord.Service] = [:]
        var pending = journal.record
        pending.services = []
        for entry in journal.record.services {
            if let existing = sides.here.services.first(where: { $0.name == entry.name }) {
                started[existing.ID] = entry
            } else {
                pending.services.append(entry)
            }
        }
        try await migration.awaitRemoved(pending.services)
        let specs = try Migration.specs(pending, sides, placeholder: Migration.missing)
        for (entry, spec) in specs.filter({ !$0.entry.homes.isEmpty }) + specs.filter(\.entry.homes.isEmpty) {
            try await journal.confirm(here.manager)
            let created = try await here.manager.post(
                ["services", "create"], [("writersReviewed", "true")], spec,
                headers: try migration.registry.headers(for: spec.imageName),
                as: Docker.Created.self)
            for warning in created.Warnings ?? [] { Console.error("WARNING: service \(entry.name): \(warning)") }
            started[created.ID] = entry
        }
        let moment = try await awaitStart(of: started, on: here)
        try await migration.unpin(started.filter { !$0.value.homes.isEmpty }.keys.sorted()) { text in
            // The translation turns the user's own constraints on IDs into ones on host names.
            sides.here.nodes.contains { text.hasPrefix("node.id") && text.hasSuffix($0.ID) }
        }
        return moment
    }

    // MARK: Returning

    /// Docker's managers follow the latest spec, whatever came before.
    func settleStop(_ journal: inout MigrationJournal) {}

    func startAgain(_ journal: inout MigrationJournal) async throws -> ContinuousClock.Instant {
        let nodes = try await docker.manager.get(["nodes"], as: [Docker.Node].self)
        let existing = try await docker.manager.get(["services"], as: [Docker.Service].self)
        var started: [String: MigrationRecord.Service] = [:]
        let entries = journal.record.services.filter { !$0.isFinished }
        for entry in entries.filter({ !$0.homes.isEmpty }) + entries.filter(\.homes.isEmpty) {
            guard let service = existing.first(where: { $0.ID == entry.id }) else {
                Console.error("WARNING: Docker's service \(entry.name) was removed, and cannot be started")
                continue
            }
            started[entry.id] = entry
            // A service that was never stopped keeps its spec and its tasks.
            let constraints = service.Spec.TaskTemplate?.Placement?.Constraints ?? []
            guard constraints.contains(MigrationRecord.Service.stopConstraint) else { continue }
            try await journal.confirm(here.manager)
            // Docker would start a task on any node, even without its volumes.
            let pins = MigrationRecord.Service.pins(to: entry.homes.map(\.docker), among: nodes)
            try await docker.edit(service: entry.id) { try entry.resumed($0, pins: pins) }
        }
        let moment = try await awaitStart(of: started, on: docker)
        for (id, entry) in started.sorted(by: { $0.key < $1.key }) where !entry.homes.isEmpty {
            let constraints = try await docker.manager.get(["services", id], as: Docker.Service.self)
                .Spec.TaskTemplate?.Placement?.Constraints
            if constraints ?? [] != entry.constraints {
                try await docker.edit(service: id) { try entry.resumed($0, pins: []) }
            }
        }
        return moment
    }

    /// The user decides between `--take-over` and `--back`.
    func giveBackUnused(_ journal: inout MigrationJournal) -> Bool { false }

    /// - Parameter services: by their IDs on this side.
    private func awaitStart(
        of services: [String: MigrationRecord.Service], on side: MigrationSide
    ) async throws -> ContinuousClock.Instant {
        var steady = (tasks: Set<String>(), since: ContinuousClock.now)
        let filter = try EngineClient.filters(services.keys.sorted().map { ("service", $0) })
        try await wait.until("services have not started \(side.title)") {
            let tasks = try await side.manager.get(["tasks"], filter, as: [Docker.Task].self)
            var open: [String] = []
            var running: Set<String> = []
            for (id, entry) in services where entry.running > 0 {
                let own = tasks.filter { $0.ServiceID == id }
                running.formUnion(own.filter { $0.isWanted && $0.Status.State == "running" }.map(\.ID))
                if let problem = entry.startProblem(own) { open.append(problem) }
            }
            if !open.isEmpty || running != steady.tasks { steady = (running, .now) }
            if !open.isEmpty { return open.sorted() }
            return ContinuousClock.now - steady.since < .seconds(MigrationLimits.steadySeconds)
                ? ["tasks keep ending"] : []
        }
        return steady.since
    }
}

extension MigrationRecord.Service {
    /// Says why the service does not count as started with these tasks; nil if it does.
    func startProblem(_ tasks: [Docker.Task]) -> String? {
        let wanted = tasks.filter(\.isWanted)
        // A global service may have fewer nodes on this side.
        let expected = replicas.map { min(running, Int(clamping: $0)) } ?? min(running, max(1, wanted.count))
        let count = wanted.count { $0.Status.State == "running" }
        if count >= expected { return nil }
        let error = tasks.sorted { $0.CreatedAt > $1.CreatedAt }.compactMap(\.Status.Err).first { !$0.isEmpty }
        return "\(name) has \(count) of \(expected) tasks" + (error.map { " (\($0))" } ?? "")
    }
}
