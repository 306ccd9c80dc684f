import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

/// The steps on services that every source needs. Each function looks at what is there, so it can be repeated.
extension Migration {
    // MARK: Stopping

    func stop(_ source: some MigrationSource, _ journal: inout MigrationJournal) async throws {
        try await source.stop(&journal)
        try await awaitRelease(of: journal.record.copies.map { ($0.place.docker, $0.dockerName) }, on: docker)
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
    func awaitEnd(of services: Set<String>, on side: MigrationSide) async throws {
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

    /// Tasks stay when their constraints are relaxed, and from now on they stay with their volumes.
    ///
    /// - Parameter labels: those that repeat the constraints, and go with them.
    func unpin(_ services: [String], removingLabels labels: [String] = [], where isPin: (String) -> Bool) async throws {
        for id in services {
            try await here.manager.changeService(try await here.manager.get(["services", id])) { service in
                var spec = service.Spec
                let constraints = spec.TaskTemplate?.Placement?.Constraints ?? []
                let kept = constraints.filter { !isPin($0) }
                guard kept != constraints else { return }
                spec.TaskTemplate?.Placement?.Constraints = kept
                for label in labels { spec.Labels?[label] = nil }
                try await here.manager.send(
                    "POST", ["services", id, "update"], [("version", String(service.Version.Index))], spec)
            }
        }
    }
}
