public import ClusterModel
import ContainerAPI
public import DockerSchema
public import EnginePorts
import Foundation
import Glibc
import LinuxSystem
import Primitives

/// Containers in memory that behave as an engine's do. Their programs are processes of this machine.
public actor FakeContainers: ContainerPort {
    struct Entry {
        var details: ContainerDetails
        var streams: FakeStreams
        var process: FakeProcess?
        var starts = 0
        /// The number of usage samples taken.
        var samples = 0
    }

    struct Exec {
        var details: ExecDetails
        var terminal: FakeTerminal?
    }

    private struct Waiter {
        var id: String
        var condition: WaitCondition
        var continuation: CheckedContinuation<ContainerEnd, any Error>
    }

    /// The newest first.
    var entries: [Entry] = []
    var execs: [String: Exec] = [:]
    /// The ids of containers and execs from which clients have detached with the detach keys.
    public internal(set) var detached: [String] = []
    private var waiters: [Waiter] = []
    private var followers: [AsyncStream<NodeEvent>.Continuation] = []
    private let images: FakeImages
    /// A fixed time, three minutes before the cluster's clock.
    nonisolated let clock = Timestamp(nanoseconds: 1_790_000_000_000_000_000) - .seconds(180)
    private let ids = IDSource()

    public init(images: FakeImages) { self.images = images }

    public func containers() -> [ContainerDetails] { entries.map(\.details) }
    public func phases() -> [ContainerState.Phase] { entries.map(\.details.state.phase) }
    public func container(_ name: String) throws -> ContainerDetails { entries[try index(name)].details }

    func index(_ name: String) throws -> Int {
        let name = name.hasPrefix("/") ? String(name.dropFirst()) : name
        if let index = entries.firstIndex(where: { $0.details.name == name || $0.details.id == name }) { return index }
        guard let index = entries.firstIndex(where: { !name.isEmpty && $0.details.id.hasPrefix(name) }) else {
            throw Failure.noSuchContainer(name)
        }
        return index
    }

    func freshID() -> String {
        let digits = String(ids.next(), radix: 16)
        return String((digits + String(repeating: "0", count: 64)).prefix(64))
    }

    // MARK: Lifecycle

    public func create(_ request: ContainerRequest) async throws -> (id: String, warnings: [String]) {
        let config = request.definition.config
        let image = try await images.inspect(config.Image ?? "")
        let id = freshID()
        let name = request.name.isEmpty ? "fake_\(id.prefix(6))" : request.name
        if let other = entries.first(where: { $0.details.name == name }) {
            throw Failure(
                .conflict,
                "Conflict. The container name \"/\(name)\" is already in use by container \"\(other.details.id)\". You have "
                    + "to remove (or rename) that container to be able to reuse that name.")
        }
        var details = ContainerDetails(
            id: id, name: name, created: clock, definition: request.definition, state: ContainerState(phase: .created))
        details.imageID = image.id
        details.command = (config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? ["sh"])
        details.networks = ["bridge": Docker.EndpointSettings()]
        details.networks["bridge"]?.IPAddress = "172.17.0.2"
        entries.insert(Entry(details: details, streams: try Self.streams(of: config)), at: 0)
        tell("create", details)
        return (id, [])
    }

    /// Adds a running container of the task, with the task's labels and environment.
    public func add(_ task: ClusterTask, as name: String) throws {
        let labels = task.spec.container.labels.merging(["com.docker.swarm.task.id": task.id.description]) { $1 }
        let definition = Docker.ContainerCreate(task, labels: labels)
        var details = ContainerDetails(
            id: freshID(), name: name, created: clock, definition: definition, state: ContainerState(phase: .running))
        (details.isTask, details.task) = (true, task)
        details.command = task.spec.container.command + task.spec.container.arguments
        entries.insert(Entry(details: details, streams: try Self.streams(of: definition.config)), at: 0)
        tell("start", details)
    }

    private static func streams(of config: Docker.ContainerConfig) throws -> FakeStreams {
        try FakeStreams(
            hasTerminal: config.Tty ?? false, hasInput: config.OpenStdin ?? false,
            endsInputWithClient: config.StdinOnce ?? false)
    }

    public func start(_ name: String) async throws -> Bool {
        let index = try index(name)
        guard !isActive(entries[index]) else { return false }
        if entries[index].starts > 0 {
            entries[index].streams = try Self.streams(of: entries[index].details.definition.config)
        }
        entries[index].starts += 1
        entries[index].details.ports =
            entries[index].details.definition.HostConfig?.PortBindings?
            .compactMapValues { $0 } ?? [:]
        let (id, command, streams) = (
            entries[index].details.id, entries[index].details.command, entries[index].streams
        )
        entries[index].details.state = ContainerState(phase: .running, startedAt: clock)
        let process: FakeProcess
        do {
            process = try await withCheckedThrowingContinuation { continuation in
                Thread.detachNewThread {
                    do {
                        let code = try streams.run(command) { continuation.resume(returning: $0) }
                        Task { await self.ended(id, code) }
                    } catch {
                        // `run` throws only before the program starts.
                        continuation.resume(throwing: error)
                    }
                }
            }
        } catch {
            ended(id, 127)
            throw error
        }
        guard let index = entries.firstIndex(where: { $0.details.id == id }) else { return true }
        // A short program may have exited meanwhile.
        if entries[index].details.state.phase == .running {
            entries[index].process = process
            entries[index].details.state.pid = process.pid
        }
        tell("start", entries[index].details)
        return true
    }

    private func ended(_ id: String, _ code: Int32) {
        guard let index = entries.firstIndex(where: { $0.details.id == id }) else { return }
        entries[index].details.state = ContainerState(
            phase: .exited, exitCode: code, startedAt: clock, finishedAt: clock)
        entries[index].details.ports = [:]
        entries[index].process = nil
        tell("die", entries[index].details, ["exitCode": "\(code)"])
        resume(id, ContainerEnd(exitCode: code)) { $0 != .removed }
        if entries[index].details.definition.HostConfig?.AutoRemove ?? false { drop(at: index) }
    }

    private func drop(at index: Int) {
        let details = entries.remove(at: index).details
        tell("destroy", details)
        resume(details.id, ContainerEnd(exitCode: details.state.exitCode)) { _ in true }
    }

    private func isActive(_ entry: Entry) -> Bool { [.running, .paused].contains(entry.details.state.phase) }

    private func running(_ name: String) throws -> Int {
        let index = try index(name)
        guard isActive(entries[index]) else {
            throw Failure(.conflict, "container \(entries[index].details.id) is not running")
        }
        return index
    }

    public func stop(_ name: String, signal: String?, timeoutSeconds: Int?) async throws -> Bool {
        let index = try index(name)
        guard isActive(entries[index]), let process = entries[index].process else { return false }
        // A shell running as pid 1 would ignore SIGTERM too.
        Glibc.kill(process.pid, SIGKILL)
        _ = try await wait(for: entries[index].details.id, .notRunning) {}
        return true
    }

    public func restart(_ name: String, signal: String?, timeoutSeconds: Int?) async throws {
        _ = try await stop(name, signal: signal, timeoutSeconds: timeoutSeconds)
        _ = try await start(name)
    }

    public func kill(_ name: String, signal: String?) throws {
        guard let process = entries[try running(name)].process else { return }
        Glibc.kill(process.pid, signal == "TERM" ? SIGTERM : SIGKILL)
    }

    public func pause(_ name: String) throws { entries[try running(name)].details.state.phase = .paused }
    public func unpause(_ name: String) throws { entries[try running(name)].details.state.phase = .running }

    public func rename(_ name: String, to newName: String) throws {
        entries[try index(name)].details.name = newName
    }

    public func update(_ name: String, _ changes: HostConfig) throws -> [String] {
        let index = try index(name)
        if let memory = changes.Memory { entries[index].details.definition.HostConfig?.Memory = memory }
        if let pids = changes.PidsLimit { entries[index].details.definition.HostConfig?.PidsLimit = pids }
        return []
    }

    public func remove(_ name: String, force: Bool, withVolumes: Bool) async throws {
        let id = entries[try index(name)].details.id
        if isActive(entries[try index(id)]) {
            guard force else {
                throw Failure(
                    .conflict,
                    "cannot remove container \"/\(name)\": container is running: stop the container before removing or "
                        + "force remove")
            }
            _ = try await stop(id, signal: nil, timeoutSeconds: 0)
        }
        if let index = try? index(id) { drop(at: index) }
    }

    // MARK: Waiting

    public func wait(
        for name: String, _ condition: WaitCondition, isWatched: @escaping @Sendable () -> Void
    ) async throws -> ContainerEnd {
        let entry = entries[try index(name)]
        if condition == .notRunning, !isActive(entry) {
            isWatched()
            return ContainerEnd(exitCode: entry.details.state.exitCode)
        }
        return try await withCheckedThrowingContinuation { continuation in
            waiters.append(Waiter(id: entry.details.id, condition: condition, continuation: continuation))
            isWatched()
        }
    }

    private func resume(_ id: String, _ end: ContainerEnd, where matches: (WaitCondition) -> Bool) {
        let done = waiters.filter { $0.id == id && matches($0.condition) }
        waiters.removeAll { $0.id == id && matches($0.condition) }
        for waiter in done { waiter.continuation.resume(returning: end) }
    }

    // MARK: Events

    private func tell(_ action: String, _ details: ContainerDetails, _ more: [String: String] = [:]) {
        let attributes = ["name": details.name, "image": details.definition.config.Image ?? ""]
        let event = NodeEvent(
            kind: "container", action: action, id: details.id, attributes: attributes.merging(more) { $1 }, time: clock)
        for follower in followers { follower.yield(event) }
    }

    public nonisolated func containerEvents() -> AsyncStream<NodeEvent> {
        let (events, continuation) = AsyncStream.makeStream(of: NodeEvent.self)
        Task { await follow(continuation) }
        return events
    }

    private func follow(_ continuation: AsyncStream<NodeEvent>.Continuation) { followers.append(continuation) }
}
