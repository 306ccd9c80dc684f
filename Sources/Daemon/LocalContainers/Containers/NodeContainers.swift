package import AgentCore
import ClusterModel
import ContainerAPI
import ContainerRuntime
import DockerSchema
package import EnginePorts
import ImageStore
import LaunchProtocol
package import LinuxSystem
import Primitives
import TaskLogs
import WorkerNode

/// The API's view of all containers of this node: plain containers and task containers.
package struct NodeContainers: ContainerPort {
    let plain: PlainContainers
    let tasks: RunningTasks
    let images: OpenedImages
    let execs: ExecTable

    package init(plain: PlainContainers, tasks: RunningTasks, images: @escaping OpenedImages, execs: ExecTable) {
        self.plain = plain
        self.tasks = tasks
        self.images = images
        self.execs = execs
    }

    package enum Found: Sendable {
        case plain(ContainerID)
        case task(TaskContainer)

        package var id: String {
            switch self {
            case .plain(let id): id.description
            case .task(let container): container.id
            }
        }
    }

    package func find(_ name: String) async throws -> Found {
        // Fast path: programs use the full id and users the full name, and neither needs a scan of all containers.
        if let id = await plain.container(exactly: name) { return .plain(id) }
        if let container = tasks.container(name) { return .task(container) }
        return try await plain.findAny(name)
    }

    /// - Parameter action: the operation, for the error message if the container belongs to a task.
    private func findPlain(_ name: String, _ action: String) async throws -> ContainerID {
        switch try await find(name) {
        case .plain(let id): return id
        case .task(let container): throw container.refusal(action)
        }
    }

    /// - Throws: ``Failure`` if the container is not running.
    private func process(_ name: String) async throws -> Container {
        switch try await find(name) {
        case .plain(let id): try await plain.process(id)
        case .task(let container): try container.process()
        }
    }

    // MARK: Inspection

    package func containers() async throws -> [ContainerDetails] {
        let others = tasks.containers
        var found = await plain.details()
        if others.isEmpty { return found }
        // Cache the configurations, because many tasks share few images.
        var known: [String: ImageConfig?] = [:]
        for container in others {
            let image = container.tasks.imageID(of: container.record.task.id)
            if known[image] == nil { known[image] = .some(await config(of: image)) }
            found.append(await container.details(known[image] ?? nil))
        }
        return found.sorted { ($1.created, $0.id) < ($0.created, $1.id) }
    }

    package func phases() async -> [ContainerState.Phase] {
        var phases: [ContainerState.Phase] = await plain.phases
        for container in tasks.containers { phases.append(await container.phase) }
        return phases
    }

    /// Returns nil if the image was removed. The container is then shown without the image's settings.
    private func config(of image: String) async -> ImageConfig? {
        image.isEmpty ? nil : try? await images().inspect(image).config
    }

    package func container(_ name: String) async throws -> ContainerDetails {
        var details: ContainerDetails
        switch try await find(name) {
        case .plain(let id): details = try await plain.details(id)
        case .task(let container):
            details = await container.details(await config(of: container.tasks.imageID(of: container.record.task.id)))
        }
        if details.state.pid > 0, let process = try? await process(details.id) {
            details.execs = await execs.ids(in: details.id)
            details.appArmorProfile = AppArmor.profile(ofProcess: details.state.pid)
            details.state.wasOutOfMemory = await process.hasRunOutOfMemory
        }
        return details
    }

    package func logs(
        of name: String, _ options: LogOptions
    ) async throws -> AsyncThrowingStream<ContainerLogLine, any Error> {
        var query = LogQuery(options)
        switch try await find(name) {
        case .plain(let id):
            // Do not follow a stopped container: one that was never started writes nothing, and the request would hang.
            if await plain.engine[id]?.phase == .resting { query.follow = false }
            return try await LogLines.stream(TaskLog(try plain.maker.runtime.log(of: id.description), query))
        case .task(let container):
            return try await LogLines.stream(try container.tasks.logs(of: container.record.task.id, query))
        }
    }

    package func usageMeter() -> any UsageMeter { ContainerMeter(self) }

    /// - Parameter ids: 64 hexadecimal digits each.
    func runs(of ids: [String]) async -> [ContainerRun] {
        zip(ids, await plain.runs(of: ids)).map { id, run in
            if case .nowhere = run { tasks.container(id)?.run ?? .nowhere } else { run }
        }
    }

    package func processes(of name: String, arguments: String) async throws -> [[String]] {
        let process = try await process(name)
        let rows = try await ProcessTable.rows(arguments: arguments, of: Set(process.processes()))
        if let id = ContainerID(process.id) { await plain.publish("top", of: id) }
        return rows
    }

    package func containerEvents() -> AsyncStream<NodeEvent> { plain.events.events() }

    // MARK: Lifecycle

    package func create(_ request: ContainerRequest) async throws -> (id: String, warnings: [String]) {
        try await plain.create(request)
    }

    package func start(_ name: String) async throws -> Bool {
        try await plain.start(try await findPlain(name, "started"))
    }

    package func stop(_ name: String, signal: String?, timeoutSeconds: Int?) async throws -> Bool {
        let order = StopOrder(signal: signal, seconds: timeoutSeconds)
        switch try await find(name) {
        case .plain(let id): return try await plain.stop(id, order)
        case .task(let container):
            guard try await container.stop(order) else { return false }
            await publish("stop", of: container)
            return true
        }
    }

    package func restart(_ name: String, signal: String?, timeoutSeconds: Int?) async throws {
        let id = try await findPlain(name, "started again")
        try await plain.restart(id, StopOrder(signal: signal, seconds: timeoutSeconds))
    }

    package func kill(_ name: String, signal: String?) async throws {
        switch try await find(name) {
        case .plain(let id): try await plain.kill(id, signal: signal)
        case .task(let container):
            let number = try await container.kill(signal)
            await publish("kill", of: container, ["signal": "\(number)"])
        }
    }

    package func pause(_ name: String) async throws { try await setPaused(name, true) }
    package func unpause(_ name: String) async throws { try await setPaused(name, false) }

    /// Also pauses task containers. That does not affect the service, because the task's health checks are suspended
    /// meanwhile.
    private func setPaused(_ name: String, _ isWanted: Bool) async throws {
        let process = try await process(name)
        guard try await process.isPausedByUser() != isWanted else {
            throw Failure(.conflict, "Container \(process.id) is \(isWanted ? "already" : "not") paused")
        }
        try await isWanted ? process.pause() : process.unpause()
        if let id = ContainerID(process.id) { await plain.notePause(of: id, isWanted) }
    }

    /// Publishes an event for a user's action on a task container.
    private func publish(_ action: String, of container: TaskContainer, _ attributes: [String: String] = [:]) async {
        if let id = ContainerID(container.id) { await plain.publish(action, of: id, attributes) }
    }

    package func rename(_ name: String, to newName: String) async throws {
        try await plain.rename(try await findPlain(name, "renamed"), to: newName)
    }

    package func update(_ name: String, _ changes: HostConfig) async throws -> [String] {
        try await plain.update(try await findPlain(name, "changed by itself"), changes)
    }

    package func remove(_ name: String, force: Bool, withVolumes: Bool) async throws {
        switch try await find(name) {
        case .plain(let id): try await plain.remove(id, isForced: force, withVolumes: withVolumes)
        case .task(let container): try await container.remove(isForced: force)
        }
    }

    package func wait(
        for name: String, _ condition: WaitCondition, isWatched: @escaping @Sendable () -> Void
    ) async throws -> ContainerEnd {
        switch try await find(name) {
        case .plain(let id): return try await plain.wait(id, condition, isWatched: isWatched)
        case .task(let container):
            isWatched()
            guard let process = container.tasks.container(of: container.record.task.id) else {
                return ContainerEnd(exitCode: container.record.status.container?.exitCode ?? 0)
            }
            return ContainerEnd(exitCode: try await process.wait().exitCode)
        }
    }

    // MARK: Attach and exec

    package func attach(_ name: String, _ request: AttachRequest) async throws -> ProgramStreams {
        switch try await find(name) {
        case .plain(let id): return try await plain.attach(id, request)
        case .task(let container):
            let spec = container.record.task.spec.container
            let process = try await container.attachable()
            await publish("attach", of: container)
            let socket = try await process.attach(input: request.input, output: request.output, error: request.error)
            container.tasks.release(container.record.task)
            return .socket(socket, isTerminal: spec.terminal)
        }
    }

    package func clientDetached(from container: String, exec: String?) async {
        guard let id = ContainerID(container) else { return }
        await plain.publish(exec == nil ? "detach" : "exec_detach", of: id, exec.map { ["execID": $0] } ?? [:])
    }

    package func resize(_ name: String, columns: UInt16, rows: UInt16) async throws {
        let process: Container
        switch try await find(name) {
        case .plain(let id): process = try await plain.process(id)
        case .task(let container): process = try await container.attachable()
        }
        // Clients send a resize even if the container has no terminal.
        if try await hasTerminal(name) { try await process.resize(columns: columns, rows: rows) }
        guard let id = ContainerID(process.id) else { return }
        await plain.publish("resize", of: id, ["height": "\(rows)", "width": "\(columns)"])
    }

    private func hasTerminal(_ name: String) async throws -> Bool {
        switch try await find(name) {
        case .plain(let id): await plain.kept[id]?.definition.config.Tty ?? false
        case .task(let container): container.record.task.spec.container.terminal
        }
    }

    package func connect(to name: String, port: UInt16) async throws -> SharedDescriptor {
        try await process(name).connect(toPort: port)
    }

    package func createExec(in name: String, _ request: APIExecRequest) async throws -> String {
        let process = try await process(name)
        guard try await !process.isPausedByUser() else {
            throw Failure(.conflict, "Container \(name) is paused, unpause the container before exec")
        }
        let container = process.id
        let id = try await execs.create(in: container, request)
        await plain.publishExec("exec_create", in: container, id, request)
        return id
    }

    package func startExec(_ id: String, isDetached: Bool) async throws -> ProgramStreams? {
        let details = try await execs.details(id)
        let process = try await process(details.containerID)
        if !details.wasStarted { await plain.publishExec("exec_start", in: details.containerID, id, details.request) }
        return try await execs.start(id, in: process, isDetached: isDetached) { [plain] code in
            Task { await plain.publishExec("exec_die", in: details.containerID, id, nil, exitCode: code) }
        }
    }

    package func resizeExec(_ id: String, columns: UInt16, rows: UInt16) async throws {
        try await execs.resize(id, columns: columns, rows: rows)
    }

    package func exec(_ id: String) async throws -> ExecDetails { try await execs.details(id) }
    package func awaitExecEnd(_ id: String) async throws { try await execs.awaitEnd(of: id) }
}

extension NodeContainers {
    /// Counts containers without reading images or cgroups. A paused task container counts as running.
    package func census() async -> ContainerCensus {
        var census = await plain.census
        for container in tasks.containers {
            if container.isRunning { census.running.append(.init(container)) } else { census.stopped += 1 }
        }
        return census
    }
}

extension PlainContainers {
    var census: ContainerCensus {
        var census = ContainerCensus()
        for container in engine.all {
            let id = container.record.id
            guard let kept = kept[id], running[id] != nil else {
                census.stopped += 1
                continue
            }
            if container.isPaused { census.paused += 1 }
            census.running.append(
                .init(
                    id: kept.id, name: container.record.name, image: kept.definition.config.Image ?? kept.image,
                    labels: kept.definition.config.Labels ?? [:], startedAt: container.record.startedAt,
                    limits: .init(kept.definition.HostConfig ?? Docker.HostConfig())))
        }
        return census
    }
}

extension ContainerCensus.Entry {
    fileprivate init(_ container: TaskContainer) {
        let task = container.record.task
        let spec = task.spec
        self.init(
            id: container.id, name: task.name, image: spec.container.image,
            labels: spec.container.labels.merging(task.containerLabels) { $1 },
            startedAt: container.tasks.container(of: task.id)?.startedAt, limits: .init(spec))
    }
}

extension ContainerCensus.Limits {
    fileprivate init(_ spec: TaskSpec) {
        let (limits, host) = (spec.limits, spec.container.host)
        let swap = limits.swapBytes ?? limits.memoryBytes
        self.init(
            nanoCPUs: limits.nanoCPUs, periodMicroseconds: host.cpuPeriod, quotaMicroseconds: host.cpuQuota,
            shares: host.cpuShares, memoryBytes: limits.memoryBytes,
            memoryReservationBytes: spec.reservations.memoryBytes,
            memoryAndSwapBytes: swap < 0 || limits.memoryBytes <= 0 ? 0 : limits.memoryBytes.saturatingAdd(swap))
    }
}
