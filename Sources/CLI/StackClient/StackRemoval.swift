import ClusterModel
import Compose
package import DockerSchema
import SourceSchema
package import SwarmClient

/// Removes stacks, except for their volumes and stored variables.
package struct StackRemoval {
    /// How long it waits for tasks before it looks for nodes that are down.
    private static let nodeCheckDelay = Duration.seconds(5)

    private let names: [String]
    private let wait: Waiting
    private let engine: EngineClient

    package init(of names: [String], _ wait: Waiting, _ engine: EngineClient) {
        (self.names, self.wait, self.engine) = (names, wait, engine)
    }

    package func run() async throws {
        var found: Set<String> = []
        var services: [Docker.Service] = []
        for name in names {
            try await cancelDeployments(of: name)
            let own: [Docker.Service] = try await engine.services(ofStack: name)
            services += own.sorted { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") }
            if !own.isEmpty { found.insert(name) }
        }
        try await remove(services)
        for name in names {
            // Removing the last service deletes the stack's history. An aborted deployment may leave a history without
            // services, so delete that explicitly.
            if !found.contains(name) { try await removeHistory(of: name) }
            // The removal goes on if this request fails. A maintenance that is left shows in `status`.
            if (try? await engine.maintenance(ofStack: name))?.On == true {
                try await engine.endMaintenance(ofStack: name)
                say("Ending the maintenance of \(name)")
                found.insert(name)
            }
            let count = try await removeObjects(of: name)
            if !found.contains(name), count == 0 { engine.output.error("Nothing found in stack: \(name)") }
            if !wait.quiet, (try? await engine.variableList(ofStack: name))?.Names.isEmpty == false {
                engine.output.error("The stored variables are kept: `swarmctl stack env rm --all \(name)` removes them")
            }
            if (try? await engine.get(["stacks", name, "source"], as: SourceView.self))?.Kind == .followed {
                engine.output.error(
                    "WARNING: the next commit deploys stack \(name) again: `swarmctl git unfollow \(name)`")
            }
        }
    }

    /// Removes each service after the tasks of its dependants have stopped, so that they can still save their work. With
    /// `--detach`, and once a wait has failed, the rest go at once.
    private func remove(_ services: [Docker.Service]) async throws {
        let start: ContinuousClock.Instant = .now
        var failure: CommandFailure?
        for round in wait.detach ? [services] : Self.rounds(of: services) {
            var removed: [String: String] = [:]
            for service in round {
                try await engine.send("DELETE", ["services", service.ID])
                say("Removing service \(service.Spec.Name ?? service.ID)")
                removed[service.ID] = service.Spec.Name ?? ""
            }
            guard !wait.detach, failure == nil else { continue }
            do { try await waitForTasks(of: removed, since: start) } catch let error as CommandFailure
                where error.status == .timedOut
            {
                failure = error
            }
        }
        if let failure { throw failure }
    }

    /// Groups the services so that each comes before those in its `depends_on`.
    package static func rounds(of services: [Docker.Service]) -> [[Docker.Service]] {
        var rounds: [[Docker.Service]] = []
        var rest: [Docker.Service] = services
        while !rest.isEmpty {
            let needed: [String] = rest.flatMap { service -> [String] in
                let stack: String = service.Spec.Labels?[StackLabels.namespace] ?? ""
                return ServiceSpec(routesOf: service.Spec).dependencyKeys.map { "\(stack)_\($0)" }
            }
            let free: [Docker.Service] = rest.filter { !needed.contains($0.Spec.Name ?? "") }
            // Labels that were set by hand can form a cycle.
            rounds.append(free.isEmpty ? rest : free)
            rest = free.isEmpty ? [] : rest.filter { needed.contains($0.Spec.Name ?? "") }
        }
        return rounds
    }

    private func say(_ text: String) {
        if !wait.quiet { engine.output.line(text) }
    }

    /// A running deployment, or its rollback, would create services again.
    package func cancelDeployments(of name: String) async throws {
        do {
            for deployment in try await engine.deployments(ofStack: name) where !deployment.isFinished {
                do {
                    try await engine.send("POST", ["stacks", name, "deployments", deployment.ID, "cancel"])
                } catch let failure as CommandFailure where [404, 409].contains(failure.httpStatus) {
                    // It has ended meanwhile.
                }
            }
        } catch let failure as CommandFailure where failure.isForbidden {
            // The removal's own requests report a lack of rights.
        }
    }

    /// Fails only for a lack of rights, because such a user may see no service of a stack that runs.
    private func removeHistory(of name: String) async throws {
        do { try await engine.send("DELETE", ["stacks", name, "revisions"]) } catch let failure as CommandFailure {
            if failure.isForbidden { throw failure }
        }
    }

    private func removeObjects(of name: String) async throws -> Int {
        var objects = StackObjects()
        try await objects.look(engine)
        var failures: [String] = []
        let all = objects.all(of: name)
        for object in all {
            do {
                try await engine.send("DELETE", [object.kind, object.id])
                say("Removing \(object.kind.dropLast()) \(object.name)")
            } catch let failure as CommandFailure where failure.status == .refused {
                // Another stack may use it; continue with the other objects.
                failures.append(failure.message)
            }
        }
        guard failures.isEmpty else { throw CommandFailure(failures.joined(separator: "; ")) }
        return all.count
    }

    private func warnOfDownNodes(with tasks: [Docker.Task], _ printer: ProgressPrinter) async
        -> Bool
    {
        // The removal goes on if this request fails.
        let nodes = (try? await engine.get(["nodes"], as: [Docker.Node].self)) ?? []
        let down = nodes.filter { node in node.Status.State == "down" && tasks.contains { $0.NodeID == node.ID } }
        for name in down.map({ $0.Description?.Hostname ?? $0.ID }) {
            printer.end()
            engine.output.warning(
                "node \(name) is down, so its tasks cannot be stopped until it is back. To go on without waiting, "
                    + "run `swarmctl stack rm --detach \(names.joined(separator: " "))`")
        }
        return !down.isEmpty
    }

    /// - Parameter services: the names by ID.
    private func waitForTasks(of services: [String: String], since start: ContinuousClock.Instant) async throws {
        // The API has no filter for the ID of a removed service, but its tasks' names begin with its own.
        let prefix = services.values.reduce(services.values.first ?? "") {
            String(zip($0, $1).prefix(while: ==).map(\.0))
        }
        let filters = try EngineClient.filters([("name", prefix)])
        let clock = ContinuousClock()
        let limit = wait.limit
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
        var hasWarned = false
        while !services.isEmpty {
            let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self).filter { task in
                services[task.ServiceID ?? ""] != nil && !task.hasEnded
            }
            if tasks.isEmpty { break }
            if !hasWarned, clock.now - start >= Self.nodeCheckDelay {
                hasWarned = await warnOfDownNodes(with: tasks, printer)
            }
            printer.show("waiting for \(tasks.count) \(tasks.count == 1 ? "task" : "tasks") to stop", problems: [])
            if let limit, clock.now - start >= limit {
                printer.end()
                throw CommandFailure(
                    "\(tasks.count) tasks have not stopped after \(Humanize.seconds(limit)), but their services are removed",
                    status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
        printer.end()
    }
}
