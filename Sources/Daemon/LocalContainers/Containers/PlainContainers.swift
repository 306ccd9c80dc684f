package import AgentCore
import ClusterModel
package import ContainerRuntime
import DockerSchema
import EngineCore
import EnginePorts
package import ImageStore
import LaunchProtocol
import LinuxSystem
package import Logging
import NodeNetwork
package import Primitives
package import SettingParsers
package import VolumeStore
package import WorkerNode

/// Manages this node's plain containers: owns their ``Engine`` and carries out its directives.
package actor PlainContainers {
    package nonisolated let maker: ContainerMaker
    let tasks: RunningTasks
    let records: ContainerRecords
    /// Default log settings for new containers.
    let logs: LogDefaults
    nonisolated let events: EventHub
    let log: Logger
    var engine = Engine()
    var kept: [ContainerID: StoredContainer] = [:]
    var running: [ContainerID: Container] = [:]
    private var observers: [ContainerID: [Int: AsyncStream<ContainerObservation>.Continuation]] = [:]
    private var observerNumber = 0
    /// Per-container queue of steps. They run in order, so a state change is on disk before it is reported.
    private var waiting: [ContainerID: [Step]] = [:]
    private var busy: Set<ContainerID> = []
    var making: [ContainerID: Task<ContainerHost.Made, any Error>] = [:]
    /// The number of copies into each container that are in progress.
    private var copies: [ContainerID: Int] = [:]
    private var watches: [ContainerID: Task<Void, Never>] = [:]
    private var alarm = Alarm()
    private var isStopped = false

    private enum Step: Sendable {
        case directive(Engine.Directive)
        /// Registers an observer at this point of the queue.
        case observe(number: Int, AsyncStream<ContainerObservation>.Continuation)
    }

    /// The state of a container as reported to an observer. The first report has no notice.
    struct ContainerObservation: Sendable {
        var container: PlainContainer?
        var notice: Engine.Notice?
    }

    /// Plain containers have their own runtime and records under the daemon's directories.
    package init(
        runtime: ContainerRuntime, folder: String, sockets: APISockets, logs: LogDefaults,
        images: @escaping OpenedImages, volumes: NodeVolumes, networks: LocalNetworks, tasks: RunningTasks,
        events: EventHub, log: Logger
    ) throws {
        maker = ContainerMaker(
            host: ContainerHost(
                of: .container, runtime: runtime, volumes: volumes, networks: networks,
                hostname: ContainerConfiguration.hostnameOfNode, log: log),
            images: images, networks: networks, sockets: sockets)
        records = try ContainerRecords(folder: folder)
        self.logs = logs
        self.tasks = tasks
        self.events = events
        self.log = log
    }

    // MARK: Daemon startup and shutdown

    /// Restores the containers left by an earlier run of the daemon or an earlier boot. Call once, before any other
    /// method.
    package func restore() async throws {
        let (containers, unreadable) = try records.load(log)
        var directives: [Engine.Directive] = []
        var attached: [NodeNetwork.RunningTask] = []
        let found = try await maker.host.find(containers.map { ($0.id, $0.name) })
        for (container, found) in zip(containers, found) {
            let record = try container.record()
            kept[record.id] = container
            if case .running(let process) = found {
                running[record.id] = process
                // An unreadable definition stops neither this container nor the restore of the others.
                do { attached.append(await maker.host.resume(process, as: try maker.task(container))) } catch {
                    log.error("container \(container.name) has lost its networks: \(error)")
                }
            }
            directives += engine.onRestored(
                record, RestoredContainer(found), now: Clock.now, wallClock: Clock.wallTime)
            // If the container does not respond, its watch task detects the exit.
            if let process = running[record.id], (try? await process.isPaused()) == true {
                engine.onPaused(record.id, true)
            }
        }
        var present = Dictionary(unreadable.map { ($0, true) }) { first, _ in first }
        for id in kept.keys { present[id.description] = running[id] != nil }
        await maker.volumes.settle(.container, present)
        do {
            try await maker.networks.restore(attached)
        } catch { log.error("networks of running containers: \(error)") }
        for (id, container) in running { watch(id, container) }
        // Exited containers may have log lines that their collector has not received yet.
        for id in kept.keys.sorted() where maker.runtime.hasFolder(of: id.description) { forwardLog(of: id) }
        perform(directives)
        for id in try await maker.host.removeAll(except: unreadable.union(containers.map(\.id))) {
            // A leftover container, such as a build step's, may still hold addresses in networks.
            guard let task = ContainerID(id)?.task else { continue }
            do {
                try await maker.networks.release(container: task)
            } catch { log.error("cannot remove container \(id) from its networks: \(error)") }
        }
    }

    /// Cancels all work. The containers keep running.
    package func stop() async {
        isStopped = true
        alarm.cancel()
        for watch in watches.values { watch.cancel() }
        for observers in observers.values { for observer in observers.values { observer.finish() } }
        await maker.host.stop()
    }

    // MARK: Requests

    /// Performs a request's directives and waits for the outcome: `look` is called for each update until it returns a
    /// value. Its first call comes after the request has been persisted.
    func finish<Result: Sendable>(
        _ id: ContainerID, _ directives: [Engine.Directive], _ look: (ContainerObservation) throws -> Result?
    ) async throws -> Result {
        let (stream, source) = AsyncStream.makeStream(of: ContainerObservation.self)
        observerNumber += 1
        let number = observerNumber
        defer {
            observers[id]?[number] = nil
            if observers[id]?.isEmpty == true { observers[id] = nil }
        }
        perform(directives)
        enqueue(id, .observe(number: number, source))
        for await sighting in stream {
            if let result = try look(sighting) { return result }
        }
        if isStopped { throw Failure(.unavailable, "swarmd ends; the container goes on") }
        throw CancellationError()
    }

    // MARK: Directives

    func perform(_ directives: [Engine.Directive]) {
        if isStopped { return }
        for directive in directives { enqueue(directive.container, .directive(directive)) }
        setAlarm()
    }

    private func enqueue(_ id: ContainerID, _ step: Step) {
        waiting[id, default: []].append(step)
        if busy.insert(id).inserted { Task { await work(on: id) } }
    }

    private func work(on id: ContainerID) async {
        while let step = waiting[id]?.first {
            waiting[id]?.removeFirst()
            switch step {
            case .directive(let directive): await perform(directive)
            case .observe(let number, let source):
                observers[id, default: [:]][number] = source
                source.yield(ContainerObservation(container: engine[id], notice: nil))
            }
        }
        waiting[id] = nil
        busy.remove(id)
    }

    /// Performs one directive. Long operations run in their own task and report back as an event.
    private func perform(_ directive: Engine.Directive) async {
        if isStopped { return }
        switch directive {
        case .save(let record):
            kept[record.id]?.take(record)
            guard let container = kept[record.id] else { return }
            do {
                try await records.save(container)
            } catch {
                log.error(
                    "cannot save the state of container \(record.name); its latest change may be lost when swarmd restarts: \(error)"
                )
            }
        case .start(let id): Task { await launch(id) }
        case .stop(let id, let order): Task { await end(id, order) }
        case .remove(let id, let withVolumes): Task { await remove(id, withVolumes: withVolumes) }
        case .probe(let id, let timeout): Task { await probe(id, timeout: timeout) }
        case .tell(let id, let notice): tell(id, notice)
        }
    }

    private func tell(_ id: ContainerID, _ notice: Engine.Notice) {
        publish(notice, of: id)
        for observer in (observers[id] ?? [:]).sorted(by: { $0.key < $1.key }) {
            observer.value.yield(ContainerObservation(container: engine[id], notice: notice))
        }
        if notice == .removed { kept[id] = nil }
    }

    private func launch(_ id: ContainerID) async {
        do {
            try await awaitDevices(of: id)
            let made = try await made(id).value
            try await maker.start(made)
            running[id] = made.container
            making[id] = nil
            forwardLog(of: id)
            let startedAt = made.container.startedAt ?? Clock.wallTime
            perform(
                engine.onStarted(
                    id, hasEmptyStorage: made.hasEmptyStorage, now: Clock.now, wallClock: startedAt))
            watch(id, made.container)
        } catch {
            making[id] = nil
            if !isStopped { perform(engine.onStartFailed(id, .init(error), now: Clock.now)) }
        }
    }

    /// Lets a start by the restart policy wait for devices that come late after a boot, instead of using up its
    /// attempts. A user gets the error at once.
    private func awaitDevices(of id: ContainerID) async throws {
        guard mayAwaitDevices(id), let container = kept[id] else { return }
        let task: ClusterTask = try maker.task(container)
        let requests: [DeviceRequest] = task.deviceRequests(environment: task.spec.container.environment)
        try await maker.host.awaitDevices(requests, of: container.name) { _ in await self.mayAwaitDevices(id) }
    }

    private func mayAwaitDevices(_ id: ContainerID) -> Bool {
        !isStopped && !engine.isEnding && engine[id]?.isStartedByUser == false && engine[id]?.record.wish == .running
    }

    /// Creates the container without starting its program, so that a client that attaches first sees all output.
    func made(_ id: ContainerID) throws -> Task<ContainerHost.Made, any Error> {
        if let task = making[id] { return task }
        // Anything created for a container that is being removed would leak.
        guard let known = kept[id], engine[id]?.phase != .removing else { throw ContainerNames.unknown("\(id)") }
        let neighbours = try neighbours(of: known.definition)
        let task = Task {
            try await awaitCopies(into: id)
            var container = known
            let ports = try await maker.ports(of: container)
            if ports != container.ports {
                container.ports = ports
                kept[id]?.ports = ports
                try await records.save(container)
            }
            let (variables, hosts) = try await links(of: container)
            return try await maker.make(container, neighbours) { $0.tell(variables, hosts: hosts) }
        }
        making[id] = task
        return task
    }

    private func watch(_ id: ContainerID, _ process: Container) {
        watches[id] = Task {
            let spec = kept[id].flatMap { try? maker.task($0) }?.spec
            let policy = spec.map { OutOfMemoryPolicy($0) }
            let scoring = Task { await policy?.follow(process) }
            defer { scoring.cancel() }
            let dns = kept[id].map { LocalNetworks.Mode($0.definition) } == .host ? spec?.container.dns : nil
            let resolving = Task { if let dns { await maker.host.followResolverOfNode(in: process, dns) } }
            defer { resolving.cancel() }
            let end: ContainerExit
            do {
                end = .init(
                    try await maker.host.awaitEnd(of: process, id.task, named: kept[id]?.name ?? process.id))
            } catch {
                if isStopped || Task.isCancelled { return }
                log.error("container \(id) is lost: \(error)")
                end = .init(code: ContainerExit.unknownCode, error: "\(error)", finishedAt: Clock.wallTime)
            }
            watches[id] = nil
            running[id] = nil
            if var health = health(of: id) {
                // As in Docker, mark the exited container unhealthy, so that clients stop waiting for it to become
                // healthy.
                health.Status = HealthState.unhealthy.dockerName
                kept[id]?.health = health
            }
            perform(engine.onEnded(id, end, now: Clock.now))
        }
    }

    /// Waits until the exit of a dead process is recorded. A client that has read the output to its end may immediately
    /// send a request that needs the container to be stopped.
    func noteEnd(of id: ContainerID) async {
        guard let process = running[id], !process.process.isAlive else { return }
        // A hung supervisor never reports the exit, hence the timeout.
        if (try? await process.wait(upTo: ContainerLimits.endNoticeWait)) != nil {
            await watches[id]?.value
        }
    }

    private func end(_ id: ContainerID, _ order: StopOrder) async {
        guard let process = running[id], let config = kept[id]?.definition.config else { return }
        do {
            let signal = try Signal.named(order.signal ?? config.StopSignal ?? "")
            let seconds = order.seconds ?? config.StopTimeout ?? ContainerLimits.stopSeconds
            if engine[id]?.isPaused == true {
                try await process.unpause()
                engine.onPaused(id, false)
            }
            publish("kill", of: id, ["signal": "\(signal)"])
            try await process.stop(signal: signal, grace: ContainerLimits.grace(seconds: seconds)) {
                if signal != Signal.kill { publish("kill", of: id, ["signal": "\(Signal.kill)"]) }
            }
        } catch {
            if isStopped { return }
            log.error("cannot stop container \(id), trying again: \(error)")
            engine.onStopFailed(id, now: Clock.now)
            setAlarm()
        }
    }

    private func remove(_ id: ContainerID, withVolumes: Bool) async {
        do {
            try await clearAway(id, withVolumes: withVolumes)
            perform(engine.onRemoved(id))
        } catch {
            if isStopped { return }
            log.error("cannot remove container \(id), trying again: \(error)")
            perform(engine.onRemovalFailed(id, "\(error)", now: Clock.now))
        }
    }

    private func clearAway(_ id: ContainerID, withVolumes: Bool) async throws {
        if making[id] != nil { await endMaking(id) }
        try await maker.remove(id, withVolumes: withVolumes)
        try await records.remove(id.description)
    }

    /// Waits for a creation in progress, whose resources would leak otherwise.
    private func endMaking(_ id: ContainerID) async {
        guard let task = making.removeValue(forKey: id) else { return }
        do {
            let made = try await task.value
            log.debug("container \(made.container.id) was made and never started")
        } catch { log.debug("container \(id) was not made: \(error)") }
    }

    private func probe(_ id: ContainerID, timeout: Duration) async {
        guard let process = running[id], let config = kept[id]?.definition.config else { return }
        let shell = config.Shell?.list ?? []
        let result = await maker.host.probe(
            process, config.Healthcheck?.Test ?? [], shell: shell.isEmpty ? nil : shell, timeout: timeout)
        guard let result, running[id] === process, engine[id]?.phase == .running else { return }
        let directives = engine.onHealthResult(id, exitCode: result.completedExitCode, now: Clock.now)
        if let monitor = engine[id]?.health {
            let probes = (kept[id]?.health?.Log ?? []) + [result]
            kept[id]?.health = Docker.Health(monitor, log: probes)
        }
        perform(directives)
    }

    // MARK: Time

    func setAlarm() {
        engine.assertSound()
        alarm.set(for: engine.nextWakeUp) { [weak self] in await self?.ring() }
    }

    private func ring() {
        alarm = Alarm()
        perform(engine.onTick(now: Clock.now))
    }
}

/// Events, log forwarding and image usage of plain containers.
extension PlainContainers {
    // MARK: Events

    func publish(_ notice: Engine.Notice, of id: ContainerID) {
        switch notice {
        case .started: publish("start", of: id, at: engine[id]?.record.startedAt)
        case .ended(let end):
            if end.wasOutOfMemory { publish("oom", of: id) }
            let start = end.startedAt ?? engine[id]?.record.startedAt
            publish("die", of: id, NodeEvent.end(end.code, start, end.finishedAt))
        case .stopped: publish("stop", of: id)
        case .health(let state): publish("health_status: \(state.dockerName)", of: id)
        case .removed: publish("destroy", of: id)
        case .startFailed, .staysEnded, .removalFailed: break
        }
    }

    /// - Parameters:
    ///   - id: a plain container or a task container.
    ///   - time: nil means now.
    package func publish(
        _ action: String, of id: ContainerID, _ attributes: [String: String] = [:], at time: Timestamp? = nil
    ) {
        guard let container = kept[id] else {
            guard let other = tasks.container(id.description) else { return }
            return events.publish(NodeEvent(action, of: other.record.task, attributes))
        }
        let config = container.definition.config
        events.publish(
            NodeEvent(
                kind: "container", action: action, id: container.id,
                attributes: (config.Labels ?? [:]).merging(
                    ["image": config.Image ?? "", "name": container.name]) { $1 }.merging(attributes) { $1 },
                time: time ?? Clock.wallTime))
    }

    // MARK: Logs

    private func forwardLog(of id: ContainerID) {
        guard let container = kept[id] else { return }
        let config = container.definition.config
        var source = LogSource(
            containerID: container.id, containerName: container.name, imageID: container.image,
            imageName: config.Image ?? "")
        source.command = ((config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? [])).joined(separator: " ")
        source.created = Timestamp(nanoseconds: container.created).rfc3339
        source.labels = config.Labels ?? [:]
        source.environment = config.Env ?? []
        maker.host.forwardLog(LogDriver(container.definition), from: source)
    }

    // MARK: Images

    /// The images of all containers, including exited ones, which may be started again.
    package var imagesInUse: [ContentDigest: ImageUser] {
        let users = kept.flatMap { id, container in
            let phase = engine[id]?.phase ?? .resting
            // A container that waits for a restart counts as running, as in Docker.
            let user: ImageUser =
                phase == .resting || phase == .removing
                ? .container(name: container.name, id: container.id)
                : .runningContainer(name: container.name, id: container.id)
            let images = [container.image] + (container.mountedImages ?? [:]).values
            return images.compactMap { ContentDigest($0) }.map { ($0, user) }
        }
        return Dictionary(users) { min($0, $1) }
    }
}

extension Engine.Directive {
    /// The container that the directive applies to.
    var container: ContainerID {
        switch self {
        case .save(let record): record.id
        case .start(let id), .stop(let id, _), .remove(let id, _), .probe(let id, _), .tell(let id, _): id
        }
    }
}

extension ContainerExit {
    /// The exit of a container that failed to start. As in Docker, 126 and 127 mean that its program is at fault.
    init(_ error: any Error) {
        let code = (error as? LaunchFailure)?.exitCode ?? 128
        self.init(code: code, error: "\(error)", finishedAt: Clock.wallTime)
    }
}

extension Signal {
    /// - Parameter text: empty means TERM.
    static func named(_ text: String) throws(Failure) -> Int32 {
        if text.isEmpty { return Signal.terminate }
        guard let number = number(text) else { throw Failure(.invalidArgument, "Invalid signal: \(text)") }
        return number
    }
}

/// A container's writable overlayfs directory can be mounted only once at a time: by the container's process or, if
/// there is none, by a copy operation.
extension PlainContainers {
    /// Copies files into a container. No new process is started for the container meanwhile.
    ///
    /// - Parameter body: receives the container's process, or nil if it has none.
    package func copyFiles(into id: ContainerID, _ body: @Sendable (ProcessIdentity?) async throws -> Void) async throws
    {
        var process = await process(withFilesOf: id)
        while process == nil, copies[id] != nil {
            try await awaitCopies(into: id)
            process = await self.process(withFilesOf: id)
        }
        copies[id, default: 0] += 1
        defer { copies[id] = copies[id].flatMap { $0 > 1 ? $0 - 1 : nil } }
        try await body(process)
    }

    /// The container's process, including one that is created but not started yet.
    private func process(withFilesOf id: ContainerID) async -> ProcessIdentity? {
        while running[id] == nil, let task = making[id] {
            if let made = try? await task.value { return made.container.process }
            // Creation failed. The caller that requested it has received the error.
            if making[id] == task { making[id] = nil }
        }
        return running[id]?.process
    }

    private func awaitCopies(into id: ContainerID) async throws {
        let deadline = Clock.now + .seconds(ContainerLimits.copySeconds)
        while copies[id] != nil {
            guard Clock.now < deadline else {
                throw Failure(
                    .conflict, "files are still being copied into container \(id): try again when that has ended")
            }
            try await Clock.sleep(for: ContainerLimits.copyPollInterval)
        }
    }
}

/// Sharing namespaces with other containers, plain or of tasks.
extension PlainContainers {
    /// Finds a plain or task container by id, name or id prefix.
    func findAny(_ name: String) throws(Failure) -> NodeContainers.Found {
        let own = engine.all.map(\.record)
        let others = tasks.containers
        let entries =
            own.map { ContainerNames.Entry(id: $0.id.description, names: [$0.name]) } + others.map(\.entry)
        let place = try ContainerNames.find(name, in: entries)
        return place < own.count ? .plain(own[place].id) : .task(others[place - own.count])
    }

    /// The containers whose namespaces this one shares.
    func neighbours(of definition: Docker.ContainerCreate, mustRun: Bool = true) throws -> Neighbours {
        let host = definition.HostConfig
        var neighbours: Neighbours = [:]
        for mode in [host?.NetworkMode, host?.PidMode, host?.IpcMode] {
            guard let name = mode.flatMap(ContainerNamespaces.container) else { continue }
            let neighbour = neighbour(try findAny(name))
            if neighbour.pid == 0, mustRun {
                throw Failure(
                    .conflict, "cannot join the namespace of a non running container: \(name): start it first")
            }
            neighbours[name] = neighbour
        }
        return neighbours
    }

    /// The environment variables and /etc/hosts lines for the container's links.
    func links(of container: StoredContainer) async throws -> (variables: [String], hosts: [String]) {
        let host = container.definition.HostConfig
        guard let texts = host?.Links, !texts.isEmpty, let id = ContainerID(container.id),
            ["", "default", NetworkDefinition.bridgeName].contains(host?.NetworkMode ?? "")
        else { return ([], []) }
        let links = try await maker.networks.bridgeLinks(of: id.task, texts)
        let variables = links.flatMap { link in
            let config = ContainerID(link.id).flatMap { kept[$0]?.definition.config }
            return config.map { link.variables(for: container.name, $0) } ?? []
        }
        return (variables, links.map(\.hostsLine))
    }

    private func neighbour(_ found: NodeContainers.Found) -> Neighbour {
        switch found {
        case .plain(let id):
            let hostname = kept[id]?.definition.config.Hostname ?? ""
            return Neighbour(
                pid: running[id]?.pid ?? 0, hostname: hostname.isEmpty ? String(id.description.prefix(12)) : hostname,
                files: maker.runtime.folder(of: id.description) + "/etc")
        case .task(let container):
            let hostname = container.record.task.spec.container.hostname
            return Neighbour(
                pid: (try? container.process().pid) ?? 0,
                hostname: hostname.isEmpty ? String(container.id.prefix(12)) : hostname,
                files: container.tasks.folder(of: container.record.task.id) + "/etc")
        }
    }

    /// Replaces the names in `container:NAME` modes with ids, which survive a rename.
    func pinNeighbours(of definition: inout Docker.ContainerCreate) throws(Failure) {
        for mode in [\Docker.HostConfig.NetworkMode, \.PidMode, \.IpcMode] {
            guard let name = definition.HostConfig?[keyPath: mode].flatMap(ContainerNamespaces.container) else {
                continue
            }
            definition.HostConfig?[keyPath: mode] = "container:\(try findAny(name).id)"
        }
    }
}
