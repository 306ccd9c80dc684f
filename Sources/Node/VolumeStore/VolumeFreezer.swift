package import ContainerRuntime
import LinuxSystem
import Logging
package import Primitives

/// Freezes the containers of volumes, so that their files can be read as they are at one moment.
package struct VolumeFreezer: Sendable {
    package let volumes: NodeVolumes
    package let runtime: ContainerRuntime
    /// The containers that can write to a folder of the node.
    package let writers: @Sendable (String) async -> [VolumeUser]
    /// Finds a task's or a plain container by its id.
    package let container: @Sendable (String) async -> Container?

    package init(
        volumes: NodeVolumes, runtime: ContainerRuntime, writers: @escaping @Sendable (String) async -> [VolumeUser],
        container: @escaping @Sendable (String) async -> Container?
    ) {
        self.volumes = volumes
        self.runtime = runtime
        self.writers = writers
        self.container = container
    }

    /// Lists the frozen containers, so that the next daemon thaws them if this one and its watchdog are killed.
    private var marker: String { "\(volumes.folders.path)/.frozen" }
    /// Takes the place of ``marker`` while the volumes' disk is full.
    private var spareMarker: String { runtime.frozenListPath }

    /// A limit for messages, without the rounding of ages.
    package static func text(of limit: Duration) -> String {
        let milliseconds = limit.wholeMilliseconds
        return milliseconds % 1000 == 0 ? "\(milliseconds / 1000) s" : "\(milliseconds) ms"
    }

    /// - Parameter names: of volumes, or paths of folders.
    package func runningContainers(of names: [String]) async -> [(user: VolumeUser, container: Container)] {
        var found: [(user: VolumeUser, container: Container)] = []
        var users: [VolumeUser] = []
        for name in names { users += name.hasPrefix("/") ? await writers(name) : volumes.claims.activeUsers(of: name) }
        for user in users where !found.contains(where: { $0.user == user }) {
            if let container = await container(user.id), container.startedAt != nil, container.process.isAlive {
                found.append((user, container))
            }
        }
        return found
    }

    /// Runs `body` while the volumes' containers are frozen. One call runs at a time.
    ///
    /// - Parameter onThaw: gets the time for which containers were frozen, also if `body` fails.
    /// - Throws: ``Failure`` `deadlineExceeded` at the limit, at which the containers are thawed and `body` is
    ///   cancelled; `conflict` if a container started or was thawed meanwhile, whose writes `body` may have seen.
    package func frozen<Result: Sendable>(
        _ names: [String], limit: Duration, onThaw: @escaping @Sendable (Range<Instant>) -> Void = { _ in },
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        try await volumes.turns.take(marker) {
            try Task.checkCancellation()
            let running = await runningContainers(of: names)
            if running.isEmpty { return try await checked(names, frozen: [], body) }
            var containers: [Container] = []
            // A container that a user has paused stays paused.
            for (_, container) in running where try await !container.isPaused() { containers.append(container) }
            let frozen = containers
            let watchdog = try await runtime.startWatchdog(of: frozen, limit: limit + VolumeLimits.watchdogMargin)
            defer { watchdog.dismiss() }
            let list = Array(frozen.map(\.id).joined(separator: "\n").utf8)
            do { try File.replace(marker, with: list, isDurable: false) } catch {
                try File.replace(spareMarker, with: list, isDurable: false)
            }
            let start = Clock.now
            return try await withThrowingTaskGroup(of: Result.self) { group in
                let outcome: Swift.Result<Result?, any Error>
                do {
                    for container in frozen { try await container.freeze() }
                    group.addTask { try await checked(names, frozen: running, body) }
                    group.addTask {
                        try await Clock.sleep(for: limit)
                        throw Failure(
                            .deadlineExceeded,
                            "reading the changed files of \(names.joined(separator: ", ")) takes longer than the "
                                + "\(VolumeFreezer.text(of: limit)) for which containers may be frozen")
                    }
                    outcome = .success(try await group.next())
                } catch { outcome = .failure(error) }
                // Thaw before waiting for `body` to notice its cancellation.
                group.cancelAll()
                let end = Clock.now
                await thaw(frozen)
                if !frozen.isEmpty { onThaw(start..<end) }
                guard let result = try outcome.get() else { throw CancellationError() }
                return result
            }
        }
    }

    private func checked<Result: Sendable>(
        _ names: [String], frozen: [(user: VolumeUser, container: Container)], _ body: () async throws -> Result
    ) async throws -> Result {
        let result = try await body()
        // Stopping a container thaws it.
        for (user, container) in frozen where try await !container.isPaused() || !container.process.isAlive {
            throw Failure(.conflict, "\(user.name) was stopped or unpaused while the files of its volume were read")
        }
        let users = frozen.map(\.user)
        if let other = await runningContainers(of: names).first(where: { !users.contains($0.user) }) {
            throw Failure(.conflict, "\(other.user.name) started while the files of its volume were read")
        }
        return result
    }

    /// Thaws the containers that an earlier run of the daemon left frozen.
    package func thawLeftovers() async {
        let text = [marker, spareMarker].compactMap { try? File.readText($0) }.joined(separator: "\n")
        var found: [Container] = []
        for id in text.split(separator: "\n") {
            if let container = await container(String(id)) { found.append(container) }
        }
        await thaw(found)
    }

    private func thaw(_ containers: [Container]) async {
        // A task of its own, so that the caller's cancellation cannot prevent it.
        await Task {
            for container in containers {
                do { try await container.thaw() } catch {
                    if container.process.isAlive { volumes.log.error("a container stays frozen: \(error)") }
                }
            }
            for path in [marker, spareMarker] { try? File.remove(path) }
        }.value
    }
}
