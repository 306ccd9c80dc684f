import Glibc
public import LaunchProtocol
public import LinuxSystem
public import Primitives
import Synchronization
import Telemetry

/// The state in which a restarted daemon finds a container.
public enum FoundContainer: Sendable {
    /// Waits for ``Container/start()``.
    case created(Container)
    case running(Container)
    case exited(ExitRecord)
    /// The supervisor is gone and left no exit record.
    case lost

    init(_ outcome: SupervisorConnection.Outcome) {
        switch outcome {
        case .exited(let record): self = .exited(record)
        case .lost: self = .lost
        }
    }
}

/// A handle to a created or reconnected container, valid until the container is removed.
///
/// Releasing the handle does not affect the container.
public final class Container: Sendable {
    public let id: String
    /// Its first process, in the caller's pid namespace.
    public let process: ProcessIdentity
    let runtime: ContainerRuntime
    let paths: ContainerPaths
    let connection: SupervisorConnection
    private let started: Mutex<Timestamp?>

    init(
        _ runtime: ContainerRuntime, _ paths: ContainerPaths, _ connection: SupervisorConnection,
        process: RecordedProcess, startedAt: Timestamp? = nil
    ) {
        id = paths.id
        self.process = ProcessIdentity(pid: process.pid, startTime: process.startTime)
        self.runtime = runtime
        self.paths = paths
        self.connection = connection
        started = Mutex(startedAt)
    }

    public var pid: Int32 { process.pid }

    /// The program's start time as recorded by the supervisor, so it is the same after a reconnect.
    public var startedAt: Timestamp? { started.withLock { $0 } }

    /// Its network namespace, to be wired before ``start()``; the descriptor keeps the namespace alive.
    public func openNetworkNamespace() throws(Failure) -> OwnedDescriptor {
        let pid = process.pid
        return try ContainerRuntime.attempt("open the network of container \(id)") { () throws(Errno) in
            let namespace = try Namespaces.openNetwork(ofProcess: pid)
            // The pid may have been reused since the container was created.
            guard process.isAlive else { throw .noSuchProcess }
            return namespace
        }
    }

    /// Runs the program. A ``LaunchFailure`` (its `exitCode` is Docker's 126 or 127) says why it could not be run.
    public func start() async throws {
        let (begun, time) = (Clock.now, Clock.wallTime)
        _ = try await connection.request(.start, what: "start container \(id)")
        runtime.figures.starts.note(Clock.now - begun)
        let answer = try? await connection.request(.status, what: "ask for the start of container \(id)")
        guard case .status(let status) = answer?.reply, let startedAt = status.startedAt else {
            // The container has already exited. Use the time before the request: a later one would hide its first log
            // lines from `since` queries.
            return started.withLock { $0 = time }
        }
        started.withLock { $0 = startedAt }
    }

    /// Waits for the exit. Any number of callers may wait; cancelling the task ends only the wait.
    ///
    /// Throws a ``Failure`` with code `dataLoss` if the supervisor was killed before it recorded the exit.
    public func wait() async throws -> ExitRecord {
        switch try await connection.outcome() {
        case .exited(let record): return record
        case .lost:
            // The program may still run: executing a setuid program clears the parent-death signal (prctl(2)).
            try await runtime.pool.run { [paths] in
                paths.killContainer()
                paths.noteLoss()
            }
            throw Failure(.dataLoss, "the supervisor of container \(id) ended without a record of the container's end")
        }
    }

    /// Describes output that did not safely reach the log; nil if none was lost. Waits for the supervisor to exit.
    public func logLoss() async throws -> String? {
        let lines = try await wait().lostLogLines
        if lines > 0 { return "\(lines) lines of its output could not be written to its log: is the disk full?" }
        return try await connection.faultAfterEnd().map { "the end of its log may be lost: \($0)" }
    }

    /// As ``wait()``, but nil when it still runs after `duration`.
    public func wait(upTo duration: Duration) async throws -> ExitRecord? {
        try await withThrowingTaskGroup(of: ExitRecord?.self) { group in
            group.addTask { try await self.wait() }
            group.addTask {
                try await Task.sleep(for: duration)
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }

    /// Sends a signal to its first process. As pid 1 that ignores signals that it has no handler for, except SIGKILL.
    public func signal(_ number: Int32) async throws {
        _ = try await connection.request(.signal(number), what: "signal container \(id)")
    }

    /// Sends the stop signal, and kills the container if it still runs after `grace`. Succeeds if it has already
    /// exited.
    ///
    /// - Parameter willKill: called before the kill.
    @discardableResult
    public func stop(
        signal number: Int32 = Signal.terminate, grace: Duration, willKill: () async -> Void = {}
    ) async throws -> ExitRecord {
        if grace > .zero {
            try await ignoringEnd { try await self.signal(number) }
            // A paused container receives the signal only when it is unpaused.
            try await unpause()
            if let record = try await wait(upTo: grace) { return record }
        }
        await willKill()
        return try await kill()
    }

    /// Kills it and waits until it is gone.
    @discardableResult
    public func kill() async throws -> ExitRecord {
        do {
            try await ignoringEnd {
                _ = try await connection.request(
                    .signal(Signal.kill), what: "kill container \(id)", timeout: RuntimeLimits.answerTimeout)
            }
            try await unpause()
            if let record = try await wait(upTo: RuntimeLimits.answerTimeout) { return record }
        } catch let failure as Failure where failure.code == .deadlineExceeded {
            // Its supervisor does not answer.
        }
        return try await killPastSupervisor()
    }

    /// Kills the container without its supervisor's help, and then the supervisor unless it records the exit.
    private func killPastSupervisor() async throws -> ExitRecord {
        try await runtime.pool.run { [paths] in paths.killContainer() }
        if let record = try await wait(upTo: RuntimeLimits.killTimeout) { return record }
        if process.isAlive {
            throw Failure(.deadlineExceeded, "container \(id) does not end: a process of it hangs in the kernel")
        }
        try await runtime.pool.run { [paths] in paths.killSupervisor() }
        guard let record = try await wait(upTo: RuntimeLimits.killTimeout) else {
            throw Failure(.deadlineExceeded, "the supervisor of container \(id) does not end: it hangs in the kernel")
        }
        return record
    }

    private func ignoringEnd(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let failure as Failure where [.failedPrecondition, .unavailable].contains(failure.code) {
            // The container has exited; its record has the status.
        } catch let failure as LaunchFailure where failure.errno == ESRCH {
            // The process has exited, and its record is being written.
        }
    }

    /// Runs another program with the container's restrictions and collects its output, for health checks.
    ///
    /// After `timeout` (zero means none) the program is killed, and the result says so. Output beyond `outputBytesMax`
    /// is truncated.
    public func exec(
        _ arguments: [String], environment: [String] = [], user: String? = nil, workingDirectory: String? = nil,
        timeout: Duration, outputBytesMax: Int = LaunchLimits.execOutputBytesMax
    ) async throws -> ExecResult {
        let request = ExecRequest(
            arguments: arguments, environment: environment, user: user, workingDirectory: workingDirectory,
            timeoutMilliseconds: UInt32(clamping: timeout.wholeMilliseconds),
            outputBytesMax: UInt32(clamping: outputBytesMax))
        let limit: Duration = timeout > .zero ? timeout + RuntimeLimits.execReplyMargin : .seconds(Int64(Int32.max))
        let answer = try await connection.request(
            .execute(request), what: "run a program in container \(id)", timeout: limit)
        guard case .executed(let result) = answer.reply else {
            throw Failure(.internal, "the supervisor of container \(id) said something unexpected")
        }
        return result
    }

    /// Stores copies of descriptors (a namespace's sockets) in the supervisor, so that they survive a daemon restart.
    public func storeDescriptors(_ name: String, _ descriptors: [SharedDescriptor]) async throws {
        _ = try await connection.request(
            .storeDescriptors(name: name), what: "store descriptors in container \(id)",
            descriptors: descriptors.map { $0.descriptor.number })
        withExtendedLifetime(descriptors) {}
    }

    /// Copies of what was stored under the name, in the same order; empty when nothing was.
    public func fetchDescriptors(_ name: String) async throws -> [SharedDescriptor] {
        let answer = try await connection.request(
            .fetchDescriptors(name: name), what: "fetch descriptors of container \(id)")
        return answer.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) }
    }

    public var log: ContainerLog {
        ContainerLog(path: paths.logPath, exitPath: paths.stateFolder + "/" + ExitRecord.fileName, pool: runtime.pool)
    }

    /// Kills the container if necessary, and removes its cgroups and directories, including log and records.
    public func remove() async throws {
        let begun = Clock.now
        do {
            try await kill()
        } catch let failure as Failure where failure.code == .dataLoss {
            // Neither record nor supervisor: any remaining processes are killed when the cgroup is removed.
        }
        try await runtime.pool.run { [runtime, paths] in try runtime.removeAll(paths) }
        runtime.figures.removals.note(Clock.now - begun)
    }
}
