import Glibc
import LinuxSystem
import Primitives

/// A process that thaws containers when this process exits, when the value is released, or at a time limit. Start it
/// before the containers are paused.
public final class FreezeWatchdog: Sendable {
    private let socket: MessageSocket
    private let pid: Int32
    private let pool: BlockingPool

    fileprivate init(_ socket: consuming MessageSocket, pid: Int32, pool: BlockingPool) {
        self.socket = socket
        self.pid = pid
        self.pool = pool
    }

    fileprivate func waitUntilReady() throws(Errno) {
        var entry = pollfd(fd: socket.descriptor.number, events: Int16(POLLIN), revents: 0)
        let timeout = Int32(clamping: RuntimeLimits.answerTimeout.wholeMilliseconds)
        var count: Int32
        repeat { count = poll(&entry, 1, timeout) } while count < 0 && errno == EINTR
        guard count > 0 else { throw count == 0 ? .timedOut : .current }
        guard let message = try socket.receive(maximumBytes: 1) else { throw .noSuchProcess }
        if message.bytes != [0] { throw Errno(Int32(message.bytes[0])) }
    }

    /// Ends the process, which leaves the containers as they are.
    public func dismiss() {
        // This fails only if the process is gone.
        try? socket.send([1], waits: false)
    }

    deinit {
        // The process exits once the socket is closed.
        Task { [pool, pid] in _ = try? await pool.run { try ChildProcess.wait(pid) } }
    }
}

extension ContainerRuntime {
    /// A place for the ids of frozen containers that needs no room on a disk.
    public var frozenListPath: String { settings.runFolder + "-frozen" }

    /// Returns when the watchdog is ready.
    public func startWatchdog(of containers: [Container], limit: Duration) async throws -> FreezeWatchdog {
        let supervisors = ContainerPaths.supervisors(settings: settings, layout: layout)
        let arguments =
            ["container-init", "watchdog", "\(Int32(clamping: limit.wholeMilliseconds))", supervisors.path]
            + containers.map(\.paths.cgroup.path)
        let what = "start the process that thaws containers if swarmd fails"
        return try await pool.run { [self] in
            do throws(Cgroup.Failure) { try supervisors.create() } catch { throw ContainerRuntime.failure(what, error) }
            return try ContainerRuntime.attempt(what) { () throws(Errno) in
                let watchdog = try spawnWatchdog(arguments)
                try watchdog.waitUntilReady()
                return watchdog
            }
        }
    }

    /// Closes the watchdog's end of the socket on return, so that its exit can be noticed.
    private func spawnWatchdog(_ arguments: [String]) throws(Errno) -> FreezeWatchdog {
        let null = try File.open("/dev/null", O_RDWR)
        let pair = try MessageSocket.makePair()
        let pid = try ChildProcess.spawn(
            program.descriptor, arguments: arguments, environment: [],
            descriptors: [null.number, null.number, null.number, pair.second.descriptor.number], isSessionLeader: true)
        return FreezeWatchdog(pair.first, pid: pid, pool: pool)
    }
}
