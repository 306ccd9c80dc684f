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
    /// The container's first process, in the caller's pid namespace.
    public let process: ProcessIdentity
    let runtime: ContainerRuntime
    let paths: ContainerPaths
    let connection: SupervisorConnection
    private let started: Mutex<Timestamp?>
    /// See ``freezeMark``.
    let freezes = Mutex(0)
    private let stopRequest = Mutex(false)
    private let graceExpiry = Mutex(false)

    init(
        _ runtime: ContainerRuntime, _ paths: ContainerPaths, _ connection: SupervisorConnection,
        process: ProcessIdentity, startedAt: Timestamp? = nil
    ) {
        id = paths.id
        self.process = process
        self.runtime = runtime
        self.paths = paths
        self.connection = connection
        started = Mutex(startedAt)
    }

    public var pid: Int32 { process.pid }

    /// Whether this handle has sent the stop signal, or another one that asks programs to exit.
    public var wasToldToStop: Bool { stopRequest.withLock { $0 } }

    /// Whether a grace period of ``stop(signal:grace:willKill:)`` has ended before the program.
    public var outlastedGrace: Bool { graceExpiry.withLock { $0 } }

    /// The program's start time as recorded by the supervisor, so it is the same after a reconnect.
    public var startedAt: Timestamp? { started.withLock { $0 } }

    /// Opens the container's network namespace, to connect it before ``start()``. The descriptor keeps the namespace
    /// alive.
    public func openNetworkNamespace() throws(Failure) -> OwnedDescriptor {
        let pid = process.pid
        return try ContainerRuntime.attempt("open the network of container \(id)") { () throws(Errno) in
            let namespace = try Namespaces.openNetwork(ofProcess: pid)
            // The pid may have been reused since the container was created.
            guard process.isAlive else { throw .noSuchProcess }
            return namespace
        }
    }

    /// Runs the program. Throws a ``LaunchFailure`` if it cannot be run, with Docker's exit code: 126 or 127 if the
    /// exec failed.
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

    /// Like ``wait()``, but returns nil if the container still runs after `duration`.
    public func wait(upTo duration: Duration) async throws -> ExitRecord? {
        try await withTimeout(duration, { () -> ExitRecord? in try await self.wait() }, otherwise: { nil })
    }

    /// Sends a signal to the container's first process. A pid 1 ignores signals that it has no handler for, except
    /// SIGKILL and SIGSTOP.
    public func signal(_ number: Int32) async throws {
        if [SIGTERM, SIGINT, SIGQUIT].contains(number) { stopRequest.withLock { $0 = true } }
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
        stopRequest.withLock { $0 = true }
        if grace > .zero {
            try await ignoringEnd { try await self.signal(number) }
            // A paused container receives the signal only when it is unpaused.
            try await unpause()
            if let record = try await wait(upTo: grace) { return record }
            graceExpiry.withLock { $0 = true }
        }
        await willKill()
        return try await kill()
    }

    /// Kills the container and waits for its exit.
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
            // The supervisor does not answer.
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

    /// Returns copies of the descriptors stored under the name, in the same order; empty if there are none.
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

extension Container {
    private static let resolver = IPv4Address(127, 0, 0, 11)

    /// Whether anything besides the resolver listens in the container's network namespace, by TCP or UDP.
    ///
    /// - Throws: ``Failure`` or `Errno` if the container has exited, or its sockets cannot be read.
    public func hasListener() async throws -> Bool {
        let (open, local) = try await listeningPorts(at: [])
        return try !open.isEmpty || !local.isEmpty || takesDatagrams()
    }

    /// Whether the container has a TCP connection at one of these or its open ports, or listens by UDP, whose clients
    /// cannot be seen.
    ///
    /// - Throws: as ``hasListener()``.
    public func mayHaveClient(at ports: Set<UInt16>) throws -> Bool {
        let sockets: [SocketTable.Entry] = try sockets()
        return try sockets.isEmpty || SocketTable.hasClient(among: sockets, at: ports) || takesDatagrams()
    }

    private func takesDatagrams() throws -> Bool {
        let folder = "/proc/\(process.pid)/net"
        // Without IPv6, `udp6` is missing.
        let tables = [try File.readText("\(folder)/udp"), (try? File.readText("\(folder)/udp6")) ?? ""]
        guard process.isAlive else { throw Errno.noSuchProcess }
        return tables.flatMap(SocketTable.entries).contains { $0.isUnconnected && $0.address != .ipv4(Self.resolver) }
    }

    /// The TCP ports on which the container accepts connections to one of these addresses, and its other listening
    /// ports, each with its address in words.
    ///
    /// - Throws: ``Failure`` or `Errno` if the container has exited.
    public func listeningPorts(at addresses: [IPv4Address]) async throws -> (open: Set<UInt16>, local: [UInt16: String])
    {
        // Netlink visits only listeners, whereas reading /proc walks the connection table of the whole machine.
        let network = SharedDescriptor(try openNetworkNamespace())
        let listeners = try? await OwnThread.run("container ports") { () throws -> [TCPListener] in
            try Namespaces.network.enter(network.descriptor)
            var netlink = try NetlinkSocket(.sockets)
            return try netlink.tcpListeners()
        }
        // In a cluster network at least the resolver listens, so no answer means that the kernel lacks tcp_diag.
        let any = IPv4Address(0, 0, 0, 0)
        // No address stands for IPv6 alone.
        var all: [(port: UInt16, address: IPv4Address?)] = []
        for listener in listeners ?? [] {
            all.append((listener.port, listener.ipv4.map { IPv4Address($0[0], $0[1], $0[2], $0[3]) }))
        }
        for socket in try all.isEmpty ? sockets() : [] where socket.isListening {
            if case .ipv4(let own) = socket.address {
                all.append((socket.port, own))
            } else {
                all.append((socket.port, socket.accepts(at: addresses) ? any : nil))
            }
        }
        guard process.isAlive else { throw Errno.noSuchProcess }
        let reachable: [IPv4Address?] = addresses + [any]
        let open = Set(all.filter { reachable.contains($0.address) }.map(\.port))
        var local: [UInt16: String] = [:]
        for (port, address) in all where !open.contains(port) && address != Self.resolver && local[port] == nil {
            local[port] = address?.description ?? "an IPv6 address"
        }
        return (open, local)
    }

    /// The container's TCP sockets. Reads /proc instead of connecting, because some programs serve only one client.
    ///
    /// - Throws: ``Failure`` or `Errno` if the container has exited.
    public func sockets() throws -> [SocketTable.Entry] {
        let pid = process.pid
        // Without IPv6, `tcp6` is missing.
        let tables = ["tcp", "tcp6"].compactMap { try? File.readText("/proc/\(pid)/net/\($0)") }
        // The pid may have been reused by now.
        guard process.isAlive else { throw Errno.noSuchProcess }
        return tables.flatMap(SocketTable.entries)
    }
}

extension Container {
    /// Connects to a TCP port on the container's loopback interface, so the port need not be published.
    ///
    /// - Throws: ``Failure`` `unavailable` if nothing listens there.
    public func connect(toPort port: UInt16) async throws -> SharedDescriptor {
        let network = SharedDescriptor(try openNetworkNamespace())
        return try await OwnThread.run("container port") { [id] in
            var refusal = Errno.connectionRefused
            do throws(Errno) {
                try Namespaces.network.enter(network.descriptor)
            } catch { throw Failure(.internal, "cannot enter the network of container \(id): \(error)") }
            for address in ["127.0.0.1", "::1"] {
                do throws(Errno) {
                    let socket = try InternetSocket.connectTCP(address, port: port)
                    try awaitConnection(socket)
                    return SharedDescriptor(socket)
                } catch .connectionRefused {
                    continue
                } catch { refusal = error }
            }
            throw Failure(
                .unavailable, "nothing answers at port \(port) of container \(id), on its loopback: \(refusal)")
        }
    }
}

func awaitConnection(
    _ socket: borrowing OwnedDescriptor, milliseconds: Int32 = RuntimeLimits.portMilliseconds
) throws(Errno) {
    var entry = pollfd(fd: socket.number, events: Int16(POLLOUT), revents: 0)
    var count: Int32
    repeat { count = poll(&entry, 1, milliseconds) } while count < 0 && errno == EINTR
    guard count > 0 else { throw count == 0 ? .timedOut : .current }
    var problem: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    guard getsockopt(socket.number, SOL_SOCKET, SO_ERROR, &problem, &size) == 0 else { throw .current }
    guard problem == 0 else { throw Errno(problem) }
}

extension Container {
    /// Sends a request to a TCP port from inside the container's network namespace, without running a program in the
    /// container.
    ///
    /// - Parameters:
    ///   - addresses: the container's own addresses, for a program that does not listen on loopback.
    ///   - question: the request; empty to test only that the port accepts a connection.
    ///   - avoidsLoopback: whether to try `addresses` first. Servers trust the forwarded headers of a client on loopback.
    ///   - isEnough: whether to stop reading, once the first line has arrived.
    /// - Returns: the start of the response, including its first line; empty if the request is empty.
    /// - Throws: ``Failure`` with a message for users.
    public func ask(
        port: UInt16, at addresses: [IPv4Address] = [], _ question: [UInt8] = [], within limit: Duration,
        avoidsLoopback: Bool = false,
        isEnough: @escaping @Sendable ([UInt8]) -> Bool = { $0.contains(UInt8(ascii: "\n")) }
    ) async throws -> [UInt8] {
        let network = SharedDescriptor(try openNetworkNamespace())
        let deadline = Clock.now + limit
        return try await OwnThread.run("probe") { [id] in
            do throws(Errno) {
                try Namespaces.network.enter(network.descriptor)
            } catch { throw Failure(.internal, "cannot enter the network of container \(id): \(error)") }
            do throws(Errno) {
                let (loopback, own) = (["127.0.0.1", "::1"], addresses.map(\.description))
                let places = avoidsLoopback ? own + loopback : loopback + own
                let socket = try PortProbe.socket(to: port, at: places, until: deadline)
                return try question.isEmpty ? [] : PortProbe.answer(to: question, on: socket, until: deadline, isEnough)
            } catch .timedOut {
                throw Failure(.deadlineExceeded, "port \(port) has not answered within \(limit)")
            } catch { throw Failure(.unavailable, "port \(port): \(error)") }
        }
    }
}

private enum PortProbe {
    /// Connects to the first address that accepts. If none does, throws the first error: loopback's is the most
    /// informative.
    static func socket(
        to port: UInt16, at addresses: [String], until deadline: Instant
    ) throws(Errno) -> OwnedDescriptor {
        var refusal: Errno?
        for address in addresses {
            do throws(Errno) {
                let socket = try InternetSocket.connectTCP(address, port: port)
                try awaitConnection(socket, milliseconds: milliseconds(until: deadline))
                return socket
            } catch .timedOut { throw .timedOut } catch { refusal = refusal ?? error }
        }
        throw refusal ?? .connectionRefused
    }

    static func answer(
        to question: [UInt8], on socket: borrowing OwnedDescriptor, until deadline: Instant,
        _ isEnough: ([UInt8]) -> Bool
    ) throws(Errno) -> [UInt8] {
        var rest = question[...]
        while !rest.isEmpty {
            try wait(for: POLLOUT, on: socket, until: deadline)
            rest = rest.dropFirst(try InternetSocket.write(rest, to: socket))
        }
        var heard: [UInt8] = []
        while heard.count < RuntimeLimits.probeAnswerBytes, !isEnough(heard) {
            try wait(for: POLLIN, on: socket, until: deadline)
            do throws(Errno) {
                let piece = try socket.read(upTo: RuntimeLimits.probeAnswerBytes)
                if piece.isEmpty { break }
                heard += piece
            } catch .tryAgain { continue }
        }
        return heard
    }

    private static func wait(
        for event: Int32, on socket: borrowing OwnedDescriptor, until deadline: Instant
    ) throws(Errno) {
        var entry = pollfd(fd: socket.number, events: Int16(event), revents: 0)
        var count: Int32
        repeat { count = try poll(&entry, 1, milliseconds(until: deadline)) } while count < 0 && errno == EINTR
        guard count > 0 else { throw count == 0 ? .timedOut : .current }
    }

    private static func milliseconds(until deadline: Instant) throws(Errno) -> Int32 {
        let left = (deadline - Clock.now).wholeMilliseconds
        guard left > 0 else { throw .timedOut }
        return Int32(clamping: left)
    }
}

/// Operations on the container's cgroup.
extension Container {
    /// Freezes all processes of the container, transparently to them.
    public func pause() async throws {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                try paths.cgroup.freeze()
            } catch {
                throw ContainerRuntime.failure("pause container \(paths.id)", error)
            }
        }
    }

    public func unpause() async throws {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                try paths.cgroup.thaw()
            } catch {
                throw ContainerRuntime.failure("unpause container \(paths.id)", error)
            }
        }
    }

    public func isPaused() async throws -> Bool {
        try await runtime.pool.run { [paths] in paths.cgroup.isFrozen }
    }

    /// Changes the limits of a running container. Nil limits stay unchanged, negative ones are removed.
    ///
    /// - Returns: the limits that this node's kernel does not support, named as `docker run` options.
    @discardableResult
    public func update(_ limits: CgroupLimits) async throws -> [String] {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                return try paths.cgroup.apply(limits)
            } catch {
                throw ContainerRuntime.failure("limit container \(paths.id)", error)
            }
        }
    }

    /// Whether the OOM killer has killed one of its processes since it started.
    public var hasRunOutOfMemory: Bool {
        get async {
            let kills = try? await runtime.pool.run { [paths] in paths.cgroup.outOfMemoryKills }
            return kills ?? 0 > 0
        }
    }

    /// The kills for memory and the refused forks since it started. Reading these counters waits for no disk.
    public var limitHits: (kills: UInt64, forks: UInt64) { (paths.cgroup.outOfMemoryKills, paths.cgroup.refusedForks) }

    /// The pids of the container's processes in the node's pid namespace, sorted.
    public func processes() async throws -> [Int32] {
        try await runtime.pool.run { [paths] in paths.cgroup.processes }
    }
}

/// Access to the standard streams of the container's program.
extension Container {
    /// Attaches to the program's streams, without earlier output. May be called before ``start()``.
    ///
    /// - Returns: a stream socket owned by the caller. It yields the program's output in Docker's frames (1 byte with
    ///   the stream number 1 or 2, 3 zeros, 4 bytes of big-endian length), or raw with a terminal. EOF follows once the
    ///   container has exited and all output was read. If `input` is set, writes go to the program's input; shutdown(2)
    ///   with SHUT_WR ends it.
    public func attach(input: Bool, output: Bool, error: Bool) async throws -> SharedDescriptor {
        let selection = StreamSelection(input: input, output: output, error: error)
        let answer = try await requestIfSupported(.attach(selection), what: "attach to container \(id)")
        let descriptors = answer.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) }
        guard let socket = descriptors.first else {
            throw Failure(.internal, "the supervisor of container \(id) said something unexpected")
        }
        return socket
    }

    /// Sets the size of the container's terminal.
    public func resize(columns: UInt16, rows: UInt16) async throws {
        _ = try await requestIfSupported(
            .resize(TerminalSize(columns: columns, rows: rows)), what: "resize the terminal of container \(id)")
    }

    /// Sends a request that older supervisors may not support.
    func requestIfSupported(_ request: ControlRequest, what: String) async throws -> SupervisorConnection.Answer {
        do {
            return try await connection.request(request, what: what)
        } catch let failure as LaunchFailure where failure.isOfUnknownRequest {
            throw Failure(
                .failedPrecondition,
                "cannot \(what): its supervisor is that of an earlier release, which cannot do it; start the container again"
            )
        }
    }
}
