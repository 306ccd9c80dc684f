import ClusterModel
import DockerSchema
import StackClient
import SwarmClient
import SwarmCommands

/// Stops and starts the services of a journal. Each function looks at what is there, so it can be repeated.
extension Migration {
    // MARK: Stopping

    /// Stops the services with data last, so that the others can finish their writes.
    func stopOnDocker(_ journal: inout MigrationJournal) async throws {
        let record = journal.record
        if let compose = record.compose {
            try await stop(compose, &journal)
            return try await awaitRelease(of: record.copies.map { ($0.place.docker, $0.dockerName) }, on: docker)
        }
        let existing = Set(try await docker.manager.get(["services"], as: [Docker.Service].self).map(\.ID))
        let entries = record.services.filter { !$0.isFinished && existing.contains($0.id) }
        for wave in [entries.filter(\.homes.isEmpty), entries.filter { !$0.homes.isEmpty }] where !wave.isEmpty {
            try await journal.confirm(here.manager)
            for entry in wave { try await docker.edit(service: entry.id, entry.stopped) }
            try await awaitEnd(of: Set(wave.map(\.id)), on: docker)
        }
        try await awaitRelease(of: record.volumes.map { ($0.place.docker, $0.dockerName) }, on: docker)
    }

    func removeHere(_ journal: inout MigrationJournal) async throws {
        let record = journal.record
        try await cancelDeployments(of: record)
        let services = try await here.manager.get(["services"], as: [Docker.Service].self)
            .filter { record.stacks.contains($0.migrationStack) }
        let keepers = Set(record.services.filter { !$0.homes.isEmpty }.map(\.name))
        for wave in [services.filter { !keepers.contains($0.name) }, services.filter { keepers.contains($0.name) }] {
            try await journal.confirm(here.manager)
            for service in wave { try await here.manager.removeIfPresent(["services", service.ID]) }
            try await awaitEnd(of: Set(wave.map(\.ID)), on: here)
        }
        try await awaitRemoved(record.services)
        try await awaitRelease(of: record.copies.map { ($0.place.here, $0.name) }, on: here)
    }

    /// The managers continue the deployment of a killed command, and would create the services again.
    func cancelDeployments(of record: MigrationRecord) async throws {
        let removal = StackRemoval(of: record.stacks, Waiting(), here.manager)
        for stack in record.stacks { try await removal.cancelDeployments(of: stack) }
    }

    /// Waits for the tasks of services that an interrupted command has removed here.
    func awaitRemoved(_ services: [MigrationRecord.Service]) async throws {
        let names = Set(services.map(\.name))
        try await wait.until("tasks have not stopped here") {
            try await runningContainers(here)
                .filter { names.contains($0.Labels["com.docker.swarm.service.name"] ?? "") }.map(\.shownName)
        }
    }

    private func runningContainers(_ side: MigrationSide) async throws -> [Docker.ContainerSummary] {
        var found: [Docker.ContainerSummary] = []
        for engine in side.reachedEngines {
            found += try await engine.get(["containers", "json"], as: [Docker.ContainerSummary].self)
        }
        return found
    }

    /// Asks the managers and the nodes, because Docker's managers may forget a task before its container has ended.
    private func awaitEnd(of services: Set<String>, on side: MigrationSide) async throws {
        if services.isEmpty { return }
        let members = Set(try await side.manager.get(["nodes"], as: [Docker.Node].self).map(\.ID))
        try await wait.until("tasks have not stopped \(side.title)") {
            let tasks = try await side.manager.get(["tasks"], as: [Docker.Task].self).filter {
                services.contains($0.ServiceID ?? "") && !$0.hasEnded && members.contains($0.NodeID ?? "")
            }
            let containers = try await runningContainers(side).filter { services.contains($0.serviceID ?? "") }
            return containers.isEmpty
                ? tasks.map { "task \($0.ID) is \($0.Status.State)" } : containers.map(\.shownName)
        }
    }

    private func awaitRelease(of volumes: [(node: String, name: String)], on side: MigrationSide) async throws {
        try await wait.until("volumes are still in use \(side.title)") {
            var open: [String] = []
            for (node, names) in Dictionary(grouping: volumes, by: \.node).sorted(by: { $0.key < $1.key }) {
                for container in try await side.engine(node).get(
                    ["containers", "json"], as: [Docker.ContainerSummary].self)
                {
                    open += names.filter { container.mounts(volume: $0.name) }.map {
                        "\($0.name) by \(container.shownName)"
                    }
                }
            }
            return open
        }
    }

    // MARK: Starting

    /// Returns the specs for this cluster, each confined to the nodes with its data.
    static func specs(
        _ record: MigrationRecord, _ sides: SpecTranslation, placeholder: (String, String) throws -> String
    ) throws -> [(entry: MigrationRecord.Service, spec: Docker.ServiceSpec)] {
        try record.services.filter(\.existsHere).map { entry in
            guard let original = sides.docker.services.first(where: { $0.ID == entry.id }) else {
                throw CommandFailure("Docker's service \(entry.name) was removed, so its settings are unknown")
            }
            var spec = try sides.spec(original.Spec, entry, placeholder: placeholder)
            spec.TaskTemplate?.Placement?.Constraints? += MigrationRecord.Service.pins(
                to: entry.homes.map(\.here), among: sides.here.nodes)
            return (entry, spec)
        }
    }

    static func missing(_ kind: String, _ name: String) throws -> String {
        throw CommandFailure("\(kind) \(name) was removed here: `swarmctl migrate docker` copies it again")
    }

    /// - Returns: the moment at which all tasks ran.
    func startHere(_ journal: inout MigrationJournal) async throws -> ContinuousClock.Instant {
        var sides = try await read(images: false)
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
        try await awaitRemoved(pending.services)
        let specs = try Self.specs(pending, sides, placeholder: Self.missing)
        for (entry, spec) in specs.filter({ !$0.entry.homes.isEmpty }) + specs.filter(\.entry.homes.isEmpty) {
            try await journal.confirm(here.manager)
            let created = try await here.manager.post(
                ["services", "create"], [("writersReviewed", "true")], spec,
                headers: try registry.headers(for: spec.imageName),
                as: Docker.Created.self)
            for warning in created.Warnings ?? [] { Console.error("WARNING: service \(entry.name): \(warning)") }
            started[created.ID] = entry
        }
        let moment = try await awaitStart(of: started, on: here)
        try await unpin(started.filter { !$0.value.homes.isEmpty }.keys.sorted()) { text in
            // The translation turns the user's own constraints on IDs into ones on host names.
            sides.here.nodes.contains { text.hasPrefix("node.id") && text.hasSuffix($0.ID) }
        }
        return moment
    }

    /// Tasks stay when their constraints are relaxed, and from now on they stay with their volumes.
    func unpin(_ services: [String], where isPin: (String) -> Bool) async throws {
        for id in services {
            try await here.manager.changeService(try await here.manager.get(["services", id])) { service in
                var spec = service.Spec
                let constraints = spec.TaskTemplate?.Placement?.Constraints ?? []
                let kept = constraints.filter { !isPin($0) }
                guard kept != constraints else { return }
                spec.TaskTemplate?.Placement?.Constraints = kept
                // The label repeats the constraints of its group.
                if isOfCompose { spec.Labels?[SharingGroup.label] = nil }
                try await here.manager.send(
                    "POST", ["services", id, "update"], [("version", String(service.Version.Index))], spec)
            }
        }
    }

    /// - Returns: the moment at which all tasks ran.
    func startOnDocker(_ journal: inout MigrationJournal) async throws -> ContinuousClock.Instant {
        if let compose = journal.record.compose { return try await start(compose, &journal) }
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
