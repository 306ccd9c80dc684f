import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Supervises one container: holds its pipes, writes its log, runs programs in it, and records how it ended.
///
/// It runs a single-threaded event loop, and keeps running while the daemon stops, crashes or restarts.
final class Monitor {
    enum Phase {
        case launching
        case created
        /// `start` was sent to the stage; these clients wait for the result.
        case starting([Waiter])
        case running
    }

    /// A request that is answered later.
    struct Waiter {
        var client: UInt64
        var number: UInt32
    }

    enum Token {
        static let signals: UInt64 = 1
        static let listener: UInt64 = 2
        static let output: UInt64 = 3
        static let error: UInt64 = 4
        static let stage: UInt64 = 5
        static let input: UInt64 = 6
        static let networkOwner: UInt64 = 7
        /// The first token for clients and execs.
        static let firstDynamic: UInt64 = 100
    }

    var configuration: LaunchConfiguration
    let events: EventQueue
    let signals: SignalQueue
    let listener: OwnedDescriptor
    var phase = Phase.launching
    var state: StateRecord?
    var startedAt: Timestamp?
    var failure: LaunchFailure?
    /// Whether the supervisor has received SIGTERM while the container ran.
    var isMachineEnding = false

    /// The container's first process, and the supervisor's pidfd and socket for it.
    var process: Int32 = 0
    var processDescriptor: SharedDescriptor?
    var stage: MessageSocket?
    var users: ContainerUsers?
    /// The pidfd of the process whose network namespace the container has joined, and that namespace.
    var networkOwner: (process: SharedDescriptor, namespace: SharedDescriptor)?
    /// With a terminal, `output` is its master side.
    var output: OutputStream?
    var error: OutputStream?
    var input: InputStream?
    /// The program's side of the terminal, held so that it always stays open.
    var terminal: SharedDescriptor?
    var log: JSONFileLog
    var readBuffer = Monitor.makeReadBuffer()

    var clients: [UInt64: Client] = [:]
    var attachedClients: [UInt64: AttachedClient] = [:]
    /// Keyed by the token of the exec's channel; that token plus one identifies its output.
    var programs: [UInt64: Program] = [:]
    /// Exit statuses of children whose pid has not been reported yet.
    var strays: [Int32: ProcessEnd] = [:]
    var stored: [String: StoredDescriptors] = [:]
    var nextToken = Token.firstDynamic
    private var end: ProcessEnd?
    /// No event has occurred since memory was last trimmed.
    private var isTrimmed = false

    init(_ configuration: LaunchConfiguration) throws(LaunchFailure) {
        self.configuration = configuration
        events = try during("epoll") { () throws(Errno) in try EventQueue() }
        // Catch the usual terminating signals: a supervisor exits only after its container.
        signals = try during("signalfd") { () throws(Errno) in
            try SignalQueue([SIGCHLD, SIGHUP, SIGINT, SIGTERM, SIGPIPE, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM])
        }
        log = try during("open log", configuration.log.path) { () throws(Errno) in
            try JSONFileLog(configuration.log)
        }
        listener = try during("listen", configuration.runFolder + "/" + Monitor.socketName) { () throws(Errno) in
            try File.remove(configuration.runFolder + "/" + Monitor.socketName)
            let folder = try File.open(configuration.runFolder, O_RDONLY | O_DIRECTORY)
            return try MessageSocket.listen(folder: folder, name: Monitor.socketName)
        }
        try during("epoll") { () throws(Errno) in
            try events.add(signals.descriptor, token: Token.signals)
            try events.add(listener, token: Token.listener)
        }
    }

    /// In the container's run directory.
    static let socketName = ControlSocket.fileName

    /// Runs until the container has exited and all clients have been notified.
    func run(_ first: consuming MessageSocket) -> Int32 {
        addClient(first)
        do throws(LaunchFailure) {
            try launch()
        } catch {
            failure = error
            return finish(.exited(code: error.exitCode))
        }
        while true {
            let ready = waitForEvents()
            for event in ready where event.token != Token.signals { handle(event) }
            log.flush()
            // Signals last, so that a process's output and messages are read before its exit is handled.
            if ready.contains(where: { $0.token == Token.signals }) { handleSignals() }
            killOverduePrograms()
            if let end { return finish(end) }
        }
    }

    private func waitForEvents() -> [EventQueue.Event] {
        let deadline = nextDeadlineMilliseconds()
        if deadline == nil, !isTrimmed {
            let idle = SupervisorLimits.idleMillisecondsBeforeTrim
            if let ready = try? events.wait(timeoutMilliseconds: idle), !ready.isEmpty { return ready }
            CurrentProcess.trimMemory()
            isTrimmed = true
        }
        let ready = (try? events.wait(timeoutMilliseconds: deadline)) ?? []
        isTrimmed = false
        return ready
    }

    private func launch() throws(LaunchFailure) {
        try watchNetworkOwner()
        var created = newNamespaces
        if !configuration.idRanges.isEmpty {
            created.formIntersection([.mount, .process])
            users = try ContainerUsers(configuration, creating: newNamespaces.subtracting(created))
        }
        let pair = try during("socketpair") { () throws(Errno) in try MessageSocket.makePair() }
        let first = pair.first
        let second = pair.second
        let pipes = try during("pipe") { () throws(Errno) in try makePipes() }
        let group = try GroupEntry.open(configuration.cgroups.unified)
        let child = try during("clone3") { () throws(Errno) in
            try ChildProcess.fork(created, cgroup: group?.descriptor.number ?? -1) {
                Stage.run(configuration, channel: second, streams: pipes.streams, users: users)
            }
        }
        withExtendedLifetime((pipes, group)) {}
        process = child.pid
        processDescriptor = SharedDescriptor(child.pidfd)
        // Only the stage needs the files; here they would waste memory and keep another copy of the secrets.
        configuration.files = []
        try during("epoll") { () throws(Errno) in try events.add(first.descriptor, token: Token.stage) }
        stage = consume first
        watchStreams()
    }

    private var newNamespaces: Namespaces {
        let sources = configuration.namespaces
        var result: Namespaces = .mount
        if sources.process == .own { result.insert(.process) }
        if sources.hostname == .own { result.insert(.hostname) }
        if sources.interProcess == .own { result.insert(.interProcess) }
        if sources.network == .own { result.insert(.network) }
        return result
    }

    // MARK: Events

    private func handle(_ event: EventQueue.Event) {
        switch event.token {
        case Token.listener: acceptClients()
        case Token.output: if let output { readOutput(output) }
        case Token.error: if let error { readOutput(error) }
        case Token.input:
            flushInput()
            watchStreams()
        case Token.stage: readStage()
        case Token.networkOwner: disconnect()
        default:
            if clients[event.token] != nil {
                readClient(event.token)
            } else if let client = attachedClients[event.token] {
                serve(client, event)
            } else {
                serveProgram(event.token)
            }
        }
    }

    private func handleSignals() {
        while let signal = try? signals.next() {
            // On SIGTERM (machine shutdown), forward it to the container and record its exit as usual.
            if signal == SIGTERM, end == nil { isMachineEnding = true }
            if signal == SIGTERM, let processDescriptor { try? Signal.send(SIGTERM, to: processDescriptor.descriptor) }
        }
        reapChildren()
    }

    private func reapChildren() {
        while let (pid, ended) = ChildProcess.reap() {
            // The stage may have reported a new pid that replaces the first one.
            if case .launching = phase { readStage() }
            if pid == process { end = ended } else { childHasEnded(pid, ended) }
        }
    }

    // MARK: Messages from the stage

    private func readStage() {
        guard let channel = stage.take() else { return }
        let message: MessageSocket.Message?
        do throws(Errno) {
            message = try channel.receive(maximumBytes: LaunchLimits.messageBytesMax, waits: false)
        } catch {
            if error == .tryAgain { stage = consume channel }
            return
        }
        guard let message else { return stageEnded() }
        stage = consume channel
        switch try? StageMessage(versionedBytes: message.bytes) {
        case .ready:
            takeTerminal(message.descriptors)
            becomeCreated()
            users?.dismissHelper()
        case .failed(let reason):
            failure = reason
            if case .starting(let waiters) = phase {
                for waiter in waiters { reply(.failed(reason), to: waiter) }
                phase = .starting([])
            }
        case .entered(let pid):
            process = pid
            processDescriptor = try? SharedDescriptor(Signal.openProcess(pid))
            if let ended = strays.removeValue(forKey: pid) { end = ended }
            // Another message may be there already.
            readStage()
        case .mounted: runHooks()
        case .start, .proceed, .terminal, nil: break
        }
    }

    /// Runs the hooks of the node's namespaces. The event loop waits meanwhile, like the stage and the daemon.
    private func runHooks() {
        // The pid of a stage that has been reaped may be another process's.
        guard let processDescriptor, (try? Signal.send(0, to: processDescriptor.descriptor)) != nil else { return }
        do throws(LaunchFailure) {
            let runner: HookRunner = HookRunner(configuration: configuration)
            try runner.writeBundle()
            try runner.run(in: .node, pid: process, container: processDescriptor)
            try during("continue after the hooks") { () throws(Errno) -> Void in
                try stage?.send(StageMessage.proceed.versionedBytes)
            }
        } catch {
            failure = error
            try? Signal.send(SIGKILL, to: processDescriptor.descriptor)
        }
    }

    /// The stage's socket closed, either on a successful exec or on an exit that its status will explain.
    private func stageEnded() {
        guard case .starting(let waiters) = phase, failure == nil else { return }
        phase = .running
        startedAt = Clock.wallTime
        for waiter in waiters { reply(.done, to: waiter) }
    }

    private func becomeCreated() {
        guard case .launching = phase else { return }
        do throws(LaunchFailure) {
            let path = configuration.stateFolder + "/" + StateRecord.fileName
            let record = try during("write", path) { () throws(Errno) in
                let record = StateRecord(
                    id: configuration.id, supervisor: try ProcessIdentity(ofProcess: CurrentProcess.pid),
                    process: try ProcessIdentity(ofProcess: process),
                    runFolder: configuration.runFolder, createdAt: Clock.wallTime)
                // No fsync: containers do not survive a power failure, so their records need not either.
                try File.replace(path, with: record.versionedBytes, isDurable: false)
                return record
            }
            state = record
            phase = .created
            broadcast(.created(record))
        } catch {
            // A container that no later daemon could find must not run.
            failure = error
            if let processDescriptor { try? Signal.send(SIGKILL, to: processDescriptor.descriptor) }
        }
    }

    // MARK: Exit

    private func finish(_ end: ProcessEnd) -> Int32 {
        endOthers()
        readStage()
        finishStreams()
        log.flush()
        let now = Clock.wallTime
        if case .starting(let waiters) = phase {
            // The program exited before its exec was noticed, so it did start.
            if failure == nil { startedAt = now }
            for waiter in waiters { reply(failure.map(ControlReply.failed) ?? .done, to: waiter) }
        }
        var signal: Int32?
        if case .killed(let number) = end { signal = number }
        if isMachineEnding, end.exitCode == 0 { signal = SIGTERM }
        let record = ExitRecord(
            exitCode: failure?.exitCode ?? end.exitCode, signal: signal, wasOutOfMemory: outOfMemoryKills() > 0,
            startedAt: startedAt, finishedAt: now, failure: failure, lostLogLines: log.lostLines)
        abandonPrograms()
        var isRecorded = true
        do throws(Errno) {
            try File.replace(
                configuration.stateFolder + "/" + ExitRecord.fileName, with: record.versionedBytes, isDurable: false)
        } catch {
            isRecorded = false
        }
        // Remove the socket before announcing the exit: after a restart, a new supervisor listens at this path.
        try? File.remove(configuration.runFolder + "/" + Monitor.socketName)
        broadcast(.exited(record))
        // Sync last, so that no client waits for the disk.
        synchronizeLog()
        return isRecorded ? 0 : 1
    }

    private func synchronizeLog() {
        if configuration.log.path == LogConfiguration.nowhere { return }
        do throws(LaunchFailure) {
            try during("sync", configuration.log.path) { () throws(Errno) in try log.synchronize() }
        } catch {
            broadcast(.failed(error))
        }
    }

    /// Kills remaining processes in a shared pid namespace. In a private one, the kernel does that when the first
    /// process exits.
    private func endOthers() {
        if configuration.namespaces.process == .own { return }
        let groups = configuration.cgroups
        for _ in 0..<SupervisorLimits.killAttemptsMax {
            if Cgroup.kill(unified: groups.unified, legacy: groups.legacy.map(\.value)) == 0 { return }
            usleep(SupervisorLimits.killPauseMicroseconds)
            reapChildren()
        }
    }

    private func outOfMemoryKills() -> UInt64 {
        guard let path = configuration.cgroups.memoryEvents, let text = try? File.readText(path) else { return 0 }
        for line in text.split(separator: "\n") where line.hasPrefix("oom_kill ") {
            return UInt64(line.dropFirst(9)) ?? 0
        }
        return 0
    }
}
