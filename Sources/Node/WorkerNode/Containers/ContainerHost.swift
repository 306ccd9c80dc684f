public import ClusterModel
public import ContainerRuntime
public import DockerSchema
import Glibc
public import LaunchProtocol
public import LinuxSystem
import LogForwarding
public import Logging
public import NodeNetwork
public import Primitives
public import SettingParsers
public import VolumeStore

/// The networks for one kind of container: the cluster's for tasks, this machine's for plain containers.
public protocol ContainerNetworks: Sendable {
    /// Gives a container its interfaces, names and published ports, before its program starts.
    func attach(task: ClusterTask, containerPID pid: Int32) async throws
    /// Undoes `attach`; succeeds for a container that was never attached.
    func detach(_ task: TaskID) async throws
    /// The resolver's sockets, which the container's supervisor holds while the daemon is down.
    func resolverSockets(of task: TaskID) async -> [SharedDescriptor]
}

extension ClusterNetwork: ContainerNetworks {}

/// The container lifecycle shared by tasks and plain containers. A plain container is a ``ClusterTask`` without a
/// service.
///
/// Each kind has its own host, with separate runtime directories, so that neither removes the other's containers as
/// unknown.
public struct ContainerHost: Sendable {
    /// A file in a container's folder with the reason for which it has no user namespace.
    package static let refusalFile = "userns-refusal"

    private let owner: VolumeUser.Kind
    public let runtime: ContainerRuntime
    public let volumes: NodeVolumes
    private let networks: any ContainerNetworks
    private let forwarding: LogForwarders
    private let filters = SeccompFilters()
    let log: Logger
    let begun: Instant = Clock.now

    public init(
        of owner: VolumeUser.Kind, runtime: ContainerRuntime, volumes: NodeVolumes, networks: any ContainerNetworks,
        hostname: String, log: Logger
    ) {
        self.owner = owner
        self.runtime = runtime
        self.volumes = volumes
        self.networks = networks
        forwarding = LogForwarders(hostname: hostname, log: log)
        self.log = log
    }

    // MARK: Lifecycle

    /// Builds the container's configuration and mounts its volumes, without starting a process.
    ///
    /// - Parameter change: adds settings that the plan does not cover.
    /// - Throws: ``Failure`` naming what is unavailable; nothing stays mounted in that case.
    public func configuration(
        _ plan: ContainerPlan, _ change: (inout ContainerConfiguration) throws -> Void
    ) async throws -> ContainerConfiguration {
        let user = VolumeUser(owner, id: plan.containerID, name: plan.task.name)
        do {
            var configuration = try await plan.configuration(with: volumes, for: user)
            if case let requests = plan.deviceRequests, !requests.isEmpty {
                try await RequestedDevices.find(requests).apply(to: &configuration)
            }
            configuration.seccompFilter = try await filters.filter(
                plan.task.spec.container.host, configuration.capabilities)
            configuration.appArmorProfile = try await appArmorProfile(of: plan.task)
            try change(&configuration)
            return configuration
        } catch {
            await volumes.withdraw(user.id)
            throw error
        }
    }

    /// A created container whose program has not started yet.
    public final class Made: Sendable {
        public let container: Container
        public let task: ClusterTask
        /// A data mount is empty, so the program may be about to initialize it.
        public let hasEmptyStorage: Bool

        init(_ container: Container, _ task: ClusterTask, hasEmptyStorage: Bool) {
            self.container = container
            self.task = task
            self.hasEmptyStorage = hasEmptyStorage
        }
    }

    /// - Parameter keepsContent: as for ``ContainerRuntime/create(_:keepsContent:)``.
    /// - Throws: ``Failure`` or ``LaunchFailure``; nothing stays mounted in that case.
    public func make(
        _ configuration: ContainerConfiguration, for task: ClusterTask, keepsContent: Bool = false
    ) async throws -> Made {
        let hasEmptyStorage = configuration.hasEmptyStorage
        do {
            let container = try await create(configuration, for: task, keepsContent: keepsContent)
            return Made(container, task, hasEmptyStorage: hasEmptyStorage)
        } catch {
            await volumes.withdraw(configuration.id)
            throw error
        }
    }

    /// Creates the container in a user namespace if it asks for one. Unless that is required, it steps back.
    private func create(
        _ wanted: ContainerConfiguration, for task: ClusterTask, keepsContent: Bool
    ) async throws -> Container {
        let mode = task.spec.container.userNamespace
        var configuration = wanted
        if mode == .host { return try await runtime.create(configuration, keepsContent: keepsContent) }
        let obstacle: String
        if let known = task.spec.container.userNamespaceObstacle(isInHostNetwork: wanted.namespaces.network == .host) {
            obstacle = known
        } else if mode != .required, let doubt = task.spec.container.doubtAboutUserNamespace {
            obstacle = doubt
        } else {
            do {
                configuration.hasUserNamespace = true
                return try await runtime.create(configuration, keepsContent: keepsContent)
            } catch let failure as LaunchFailure where failure.stage == LaunchFailure.userNamespace {
                obstacle = failure.reason
            }
        }
        if mode == .required, task.spec.isConfined {
            throw Failure(
                .invalidArgument,
                "the container requires a user namespace, and cannot have one: \(obstacle); change that, or lift the "
                    + "requirement: it comes from userns_mode, or from an administrator's `stack allow --userns`")
        }
        if mode == .required { throw UserNamespace.refusal(of: "the container", obstacle) }
        log.warning("container \(task.name) runs without a user namespace: \(obstacle)")
        configuration.hasUserNamespace = false
        configuration.notice = "swarmd: this container runs without a user namespace: \(obstacle)"
        let container = try await runtime.create(configuration, keepsContent: keepsContent)
        // Without this file, advice refers to the log.
        let folder = runtime.folder(of: configuration.id)
        try? File.replace("\(folder)/\(Self.refusalFile)", with: Array(obstacle.utf8), isDurable: false)
        return container
    }

    /// The name under which a supervisor keeps the sockets of its container's resolver.
    private static let resolverName = "resolver"

    /// Connects a created container to its networks.
    public func connect(_ made: Made) async throws {
        try await networks.attach(task: made.task, containerPID: made.container.pid)
        let sockets = await networks.resolverSockets(of: made.task.id)
        if sockets.isEmpty { return }
        do {
            // DNS queries then queue while the daemon is down, instead of being refused.
            try await made.container.storeDescriptors(ContainerHost.resolverName, sockets)
        } catch {
            log.warning("names in container \(made.task.name) will not answer while swarmd restarts: \(error)")
        }
    }

    /// Kills a container whose start failed or timed out, because its replacement needs its ports and addresses.
    ///
    /// - Returns: the exit record; nil if the kill failed.
    @discardableResult
    public func end(_ container: Container, of task: TaskID) async -> ExitRecord? {
        var exit: ExitRecord?
        do { exit = try await container.kill() } catch {
            // Cancellation interrupts only the wait; the signal has been sent.
            if !(error is CancellationError) {
                log.error("cannot end container \(container.id), which was not started: \(error)")
            }
        }
        await leaveNetworks(task)
        await container.startedAt == nil ? volumes.withdraw(container.id) : volumes.unmount(for: container.id)
        return exit
    }

    /// Waits until the container has exited, then frees its ports and addresses and unmounts its volumes.
    ///
    /// - Throws: ``Failure`` if the exit status is unknown; `CancellationError` if cancelled while it still runs.
    public func awaitEnd(of container: Container, _ task: TaskID, named name: String) async throws -> ExitRecord {
        let end: Result<ExitRecord, any Error>
        do {
            end = .success(try await container.wait())
            reportLogLoss(of: container, named: name)
        } catch {
            if Task.isCancelled { throw error }
            end = .failure(error)
        }
        await leaveNetworks(task)
        await volumes.unmount(for: container.id)
        return try end.get()
    }

    /// Logs, in the background, if any of the container's output did not safely reach its log.
    private func reportLogLoss(of container: Container, named name: String) {
        Task {
            // If the supervisor was killed, the caller that waits for the exit reports that.
            guard let loss = try? await container.logLoss() else { return }
            log.error("container \(name): \(loss)")
        }
    }

    public func leaveNetworks(_ task: TaskID) async {
        do {
            try await networks.detach(task)
        } catch { log.error("cannot take container \(task) off its networks: \(error)") }
    }

    /// Removes a container and its log, after the log has been forwarded. Its volumes stay.
    public func remove(_ id: String) async throws {
        await forwarding.finish(id)
        try await runtime.remove(id)
    }

    // MARK: Logs

    /// Forwards a container's log if its log driver has a collector, resuming where an earlier daemon stopped.
    public func forwardLog(_ driver: LogDriver?, from source: LogSource) {
        // This fails only for an invalid id.
        guard let lines = try? runtime.log(of: source.containerID) else { return }
        forwarding.begin(LogSettings(stored: driver), from: source, lines)
    }

    /// Stops all log forwarding; containers are not affected.
    public func stop() async { await forwarding.stop() }

    // MARK: Start of the daemon

    /// Finds the state of containers after a daemon restart, in the given order. A container that was created but not
    /// started is killed.
    ///
    /// - Throws: ``Failure`` `resourceExhausted` if a container cannot be queried; it keeps running, and the daemon
    ///   must exit.
    public func find(_ containers: [(id: String, name: String)]) async throws -> [FoundContainer] {
        // Query concurrently: each unresponsive supervisor costs a timeout.
        try await withThrowingTaskGroup(of: (Int, FoundContainer).self) { group in
            for (place, container) in containers.enumerated() {
                group.addTask {
                    let found = try await find(container.id, container.name)
                    return (place, found)
                }
            }
            var found = [FoundContainer](repeating: .lost, count: containers.count)
            for try await (place, container) in group { found[place] = container }
            return found
        }
    }

    /// An unresponsive container is killed and reported as lost, so that it does not block the node's recovery.
    private func find(_ id: String, _ name: String) async throws -> FoundContainer {
        guard runtime.hasFolder(of: id) else { return .lost }
        do {
            let found = try await runtime.reconnect(id)
            if case .created(let container) = found { try await container.kill() }
            return found
        } catch let failure as Failure where failure.code == .resourceExhausted {
            throw failure
        } catch {
            log.error("container \(name) does not answer, ending it: \(error)")
            do { try await runtime.kill(id) } catch { log.error("cannot end container \(name): \(error)") }
            return .lost
        }
    }

    /// Describes a container that survived a daemon restart, so that its networking can be restored.
    ///
    /// - Parameter isReady: whether this node's ports forward to it.
    public func resume(
        _ container: Container, as task: ClusterTask, isReady: Bool = true
    ) async -> NodeNetwork.RunningTask {
        var sockets: [SharedDescriptor] = []
        do { sockets = try await container.fetchDescriptors(ContainerHost.resolverName) } catch {
            log.warning("container \(task.name) gets a new resolver: \(error)")
        }
        return NodeNetwork.RunningTask(task: task, pid: container.pid, resolver: sockets, isReady: isReady)
    }

    /// Removes containers without a record, which an earlier daemon was about to record or remove.
    ///
    /// - Returns: the ids of the removed containers.
    public func removeAll(except known: Set<String>) async throws -> [String] {
        var removed: [String] = []
        for id in try await runtime.list() where !known.contains(id) {
            log.info("removing container \(id), which swarmd has no record of")
            do {
                try await runtime.remove(id)
                removed.append(id)
            } catch { log.error("cannot remove container \(id): \(error)") }
        }
        return removed
    }
}

extension ContainerSpec {
    /// Why the container would start in a user namespace, and probably fail later.
    fileprivate var doubtAboutUserNamespace: String? {
        if capabilitiesAdded.contains(where: { $0.uppercased().hasSuffix("MKNOD") }) {
            return "it adds the capability MKNOD"
        }
        let sockets = mounts.compactMap(\.boundPath).first { path in
            var status = stat()
            return path.pathNames.first == "run" || path.pathNames.starts(with: ["var", "run"])
                || stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFSOCK
        }
        return sockets.map { "a server at \($0) would not know its users" }
    }
}

extension SeccompFilters {
    /// The container's compiled seccomp filter; empty means unconfined.
    fileprivate func filter(_ host: HostSettings, _ capabilities: Capabilities) throws -> [UInt8] {
        let names = Set(capabilities.memberNames)
        switch host.systemCalls {
        case .profile(let text): return try SeccompProfile(json: text, capabilities: names).compiled()
        case .all: return []
        case .usual: return host.isPrivileged ? [] : try containerDefault(names)
        }
    }
}

/// Additional programs that run in containers: health checks, readiness probes and hooks.
extension ContainerHost {
    /// Runs a container's health check.
    ///
    /// - Parameter shell: the shell for a `CMD-SHELL` check; nil means `/bin/sh -c`.
    /// - Returns: nil if the container exited meanwhile, which says nothing about its health. The exit code is -1 if
    ///   the check could not run or timed out.
    public func probe(
        _ container: Container, _ test: [String], shell: [String]? = nil, timeout: Duration,
        onLaunchFailure: (Int32) -> Void = { _ in }
    ) async -> Docker.Health.Probe? {
        let start = Clock.wallTime
        var (code, output): (Int32, String) = (-1, "")
        do {
            try await container.awaitUnpaused()
            let result = try await container.check(Healthcheck.arguments(of: test, shell: shell), timeout: timeout)
            output = String(decoding: result.output, as: UTF8.self)
            if result.timedOut {
                output = "Health check exceeded timeout (\(timeout)): \(output)"
            } else {
                code = result.exitCode
            }
        } catch {
            output = "\(error)"
            if let failure = error as? LaunchFailure { onLaunchFailure(failure.exitCode) }
        }
        // When a container exits, its running check is killed shortly before the exit is reported.
        if code == 128 + Signal.kill || !container.process.isAlive {
            // Confirm the exit, because returning nil ends the health checks. `isAlive` is also false if swarmd cannot
            // open files, or only the main thread has exited.
            if (try? await container.wait(upTo: WorkerLimits.containerEndWait)) != nil { return nil }
        }
        runtime.figures.noteHealthCheck(hasFailed: code != 0)
        return Docker.Health.Probe(
            Start: start.rfc3339, End: Clock.wallTime.rfc3339, ExitCode: code, Output: output)
    }
}

extension Container {
    /// Runs a check's command. If it times out across a freeze, it gets one more attempt.
    func check(_ arguments: [String], timeout: Duration) async throws -> ExecResult {
        let mark = freezeMark
        let result = try await exec(arguments, timeout: timeout, outputBytesMax: WorkerLimits.programOutputBytes)
        guard result.timedOut, mark != freezeMark || !mark.isMultiple(of: 2) else { return result }
        try await awaitUnpaused()
        return try await exec(arguments, timeout: timeout, outputBytesMax: WorkerLimits.programOutputBytes)
    }

    /// Waits while the container is paused: a user paused it, and expects to find it unchanged.
    func awaitUnpaused() async throws {
        while try await isPaused() { try await Clock.sleep(for: WorkerLimits.unpausePollInterval) }
    }
}

extension ExecResult {
    /// Describes the program's failure for users; nil if it exited with 0.
    ///
    /// - Parameter errors: the part of the output that went to standard error, if that is known.
    func fault(of name: String, within limit: Duration, errors: [UInt8] = []) -> String? {
        if timedOut { return "\(name): has not ended after \(limit)" }
        if exitCode == 0 { return nil }
        let lines = String(decoding: errors.isEmpty ? output : errors, as: UTF8.self).split(whereSeparator: \.isNewline)
        // Indented lines are the frames of a stack, or continue a message.
        let last = (lines.last { $0.first?.isWhitespace == false } ?? lines.last).map { ": \($0)" } ?? ""
        return "\(name): exit code \(exitCode)\(last)"
    }
}

extension Healthcheck {
    static func arguments(of test: [String], shell: [String]? = nil) -> [String] {
        switch test.first {
        case "CMD": Array(test.dropFirst())
        case "CMD-SHELL": (shell ?? ["/bin/sh", "-c"]) + test.dropFirst()
        default: test
        }
    }
}
