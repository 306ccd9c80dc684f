import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

/// Stops and starts the containers of Compose's projects. Each function looks at what is there, so it can be repeated.
extension ComposeSource {
    private func inspect(_ entry: ComposeRecord.Container) async throws -> Docker.Container? {
        try await docker.manager.ifPresent(["containers", entry.name, "json"], as: Docker.Container.self)
    }

    private func setRestartPolicy(of container: Docker.Container, to policy: Docker.ContainerRestartPolicy) async throws
    {
        guard container.HostConfig.RestartPolicy != policy else { return }
        try await docker.manager.send("POST", ["containers", container.Id, "update"], [], ["RestartPolicy": policy])
    }

    /// The containers lose their restart policy first, so that no reboot starts them beside the stack.
    func stop(_ journal: inout MigrationJournal) async throws {
        let never = Docker.ContainerRestartPolicy(Name: "no", MaximumRetryCount: 0)
        for entry in compose.containers {
            if let container = try await inspect(entry) { try await setRestartPolicy(of: container, to: never) }
        }
        for wave in compose.waves.reversed() {
            try await journal.confirm(here.manager)
            var running: [ComposeRecord.Container] = []
            for entry in wave where try await inspect(entry)?.State.Running == true { running.append(entry) }
            try await withThrowingDiscardingTaskGroup { [engine = docker.manager] group in
                for name in running.map(\.name) { group.addTask { try await engine.changeState(of: name, "stop") } }
            }
            for entry in running {
                guard let container = try await inspect(entry), container.State.ExitCode == Self.killed,
                    journal.record.services.contains(where: { $0.name == container.serviceName && !$0.homes.isEmpty })
                else { continue }
                Console.error(
                    "WARNING: container \(entry.name) was killed after its stop_grace_period, and may not have saved its data"
                )
            }
        }
    }

    /// Docker completes the stop of an interrupted command, even after a start.
    func settleStop(_ journal: inout MigrationJournal) async throws { try await stop(&journal) }

    /// A unit with `Restart=always` starts its project again.
    func requireStopped(since time: Timestamp) async throws {
        let names: [String] = compose.containers(startedSince: time, try await migration.readProjects().docker)
        if names.isEmpty { return }
        throw CommandFailure(
            "another program has started \(names.joined(separator: ", ")) again: disable the unit or job that runs `docker compose up`"
        )
    }

    /// The exit code after SIGKILL.
    private static let killed: Int32 = 137

    /// A network of the cluster cannot have the subnet of a bridge, nor the name of one of swarmd's.
    func removeNetworks() async throws {
        for entry in compose.containers {
            for network in try await inspect(entry)?.networks ?? [] where entry.endpoints[network] != nil {
                try await docker.manager.send(
                    "POST", ["networks", network, "disconnect"], [], Docker.NetworkDisconnect(Container: entry.name))
            }
        }
        for name in compose.removedNetworks.compactMap(\.Name) where try await scope(of: name) == "local" {
            try await docker.manager.removeIfPresent(["networks", name])
        }
    }

    private func scope(of network: String) async throws -> String? {
        try await docker.manager.get(["networks"], as: [Docker.Network].self).first { $0.Name == network }?.Scope
    }

    private func restoreNetworks() async throws {
        for request in compose.removedNetworks where try await scope(of: request.Name ?? "") != "local" {
            try await docker.manager.send("POST", ["networks", "create"], [], request)
        }
        for entry in compose.containers {
            guard let container = try await inspect(entry) else { continue }
            for (network, endpoint) in entry.endpoints where !container.networks.contains(network) {
                try await docker.manager.send(
                    "POST", ["networks", network, "connect"], [],
                    Docker.NetworkConnect(Container: entry.name, EndpointConfig: endpoint))
            }
        }
    }

    /// - Returns: the moment at which all containers ran.
    func startAgain(_ journal: inout MigrationJournal) async throws -> ContinuousClock.Instant {
        try await removeObjects()
        try await restoreNetworks()
        for wave in compose.waves {
            try await journal.confirm(here.manager)
            for entry in wave {
                guard let container = try await inspect(entry) else { continue }
                try await setRestartPolicy(of: container, to: entry.restartPolicy)
                if entry.wasRunning { try await docker.manager.changeState(of: entry.name, "start") }
            }
            // A check that needs a later container must not keep that one down.
            let patience = MigrationWait(limit: .seconds(MigrationLimits.answerSeconds))
            try? await patience.until("health checks have not passed") {
                try await states(of: wave).filter { $0.State.Running && $0.State.Health?.Status == "starting" }.map(
                    \.name)
            }
        }
        var steady = (starts: [String](), since: ContinuousClock.now)
        try await wait.until("containers have not started \(compose.title)") {
            let all = try await states(of: compose.containers)
            let isDue = ContinuousClock.now - steady.since >= .seconds(MigrationLimits.steadySeconds)
            let down = all.filter { $0.State.Status != "running" }
            // A proxy ends at once if it starts before its upstream in another project.
            for container in down where isDue && !container.State.Running {
                try await docker.manager.changeState(of: container.name, "start")
            }
            let starts = all.map(\.State.StartedAt)
            let isSteady = isDue && starts == steady.starts
            if starts != steady.starts { steady = (starts, .now) }
            return down.isEmpty
                ? (isSteady ? [] : ["containers keep ending"]) : down.map { "\($0.name) is \($0.State.Status)" }
        }
        return steady.since
    }

    /// Returns the containers that ran before the take-over, as they are now.
    private func states(of entries: [ComposeRecord.Container]) async throws -> [Docker.Container] {
        var found: [Docker.Container] = []
        for entry in entries where entry.wasRunning {
            if let container = try await inspect(entry) { found.append(container) }
        }
        return found
    }

    /// Removes the stacks' networks, secrets and configs. One that another stack uses must not keep the projects down.
    private func removeObjects() async throws {
        var muted = here.manager
        muted.output = CommandOutput { _ in }
        do {
            try await StackRemoval(of: compose.projects.map(\.name), Waiting(limit: wait.limit, quiet: true), muted)
                .run()
            for network in try await muted.stackObjects().networks
            where compose.sharedNetworks.contains(where: { $0.Name == network.Name }) {
                try await muted.removeIfPresent(["networks", network.Id])
            }
        } catch let failure as CommandFailure where failure.disconnection == nil {
            Console.error("NOTE: objects of the stack stay here: \(failure.message)")
        }
    }
}

extension EngineClient {
    /// Starts or stops a container. The status 304 means that it has that state already.
    fileprivate func changeState(of container: String, _ action: String) async throws {
        do { try await send("POST", ["containers", container, action]) } catch var failure as CommandFailure {
            if failure.httpStatus == 304 { return }
            failure.message = "cannot \(action) container \(container): \(failure.message)"
            throw failure
        }
    }
}
