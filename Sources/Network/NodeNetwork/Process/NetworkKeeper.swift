import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// The long-lived half of the network process. It stores the duties from `swarmd`, passes them to the carrier, and
/// restarts the carrier when it exits, even while `swarmd` is down.
///
/// It is a single-threaded loop and treats duties as opaque, so that everything that could crash is in the carrier.
final class NetworkKeeper {
    private enum Token {
        static let listener: UInt64 = 1
        static let earlierDaemon: UInt64 = 2
        /// Higher tokens identify clients and carriers, each with a new number.
        static let firstDynamic: UInt64 = 16
    }

    private struct Peer {
        var socket: ProcessSocket
        var token: UInt64
    }

    private struct Duty {
        var record: DutyRecord
        var descriptors: [SharedDescriptor]
    }

    static let socketName = "control.sock"

    private let events: EventQueue
    private let listener: OwnedDescriptor
    private let folder: OwnedDescriptor
    /// Identifies the listener's socket file in the directory.
    private let place: FileIdentity
    /// Watches the key file while no `swarmd` is connected.
    private var keyWatch: FileWatch?
    private let program: FileIdentity
    private var duties: [String: Duty] = [:]
    private var client: Peer?
    private var carrier: (peer: Peer, pid: Int32)?
    private var pace = RestartBackoff()
    private var restartAt: Instant?
    private var lastToken = Token.firstDynamic
    /// Another process has taken over the sockets, so no new carrier may be started.
    private var hasHandedOver = false
    private var isEnding = false

    init(folder: String) throws(Errno) {
        events = try EventQueue()
        program = try FileIdentity(try KeptProcess.file())
        // Open the directory before leaving swarmd's working directory: the path may be relative, and that directory
        // must not be kept busy.
        self.folder = try File.open(folder, O_RDONLY | O_DIRECTORY)
        chdir("/")
        try File.remove("\(self.folder.path)/\(NetworkKeeper.socketName)")
        listener = try MessageSocket.listen(folder: self.folder, name: NetworkKeeper.socketName)
        place = try NetworkKeeper.place(in: self.folder)
        try events.add(listener, token: Token.listener)
    }

    private static func place(in folder: borrowing OwnedDescriptor) throws(Errno) -> FileIdentity {
        try FileIdentity(try File.open("\(folder.path)/\(socketName)", File.pathOnly))
    }

    func run(_ first: consuming MessageSocket, reporting reports: [ProcessReply]) -> Int32 {
        accept(first)
        for report in reports { try? client?.socket.send(report.bytes) }
        while !isEnding {
            if let due = restartAt, due <= Clock.now { startCarrier() }
            let wait = restartAt.map { Int32(clamping: max(0, ($0 - Clock.now).wholeMilliseconds + 1)) }
            for event in (try? events.wait(timeoutMilliseconds: wait)) ?? [] { handle(event.token) }
        }
        return 0
    }

    private func handle(_ token: UInt64) {
        switch token {
        case Token.listener: acceptAll()
        case Token.earlierDaemon:
            acceptAll()
            if client != nil { break }
            // A downgraded swarmd needs the port and the TAPs itself. If none runs, another process read the key file.
            if isDaemonThere { end() } else { loseClient() }
        case client?.token: readClient()
        case carrier?.peer.token: readCarrier()
        default: break
        }
    }

    private func acceptAll() {
        while let socket = try? MessageSocket.accept(listener) { accept(socket) }
    }

    /// Accepts `swarmd`, the only client. A new connection replaces the previous one.
    private func accept(_ socket: consuming MessageSocket) {
        client = peer(socket)
        keyWatch = nil
    }

    /// Forgets the client and starts watching for a downgrade. A `swarmd` that predates the network process runs the
    /// data path itself. It shows up by opening the node's key file without having connected here first.
    private func loseClient() {
        client = nil
        // If the socket file is another process's, swarmd exited while replacing this one. The next swarmd will find
        // the replacement, which needs this process's port.
        if let present = try? NetworkKeeper.place(in: folder), present != place { return end() }
        keyWatch = try? FileWatch(openingOf: "\(folder.path)/\(NetworkLimits.keyFile)")
        if let keyWatch { try? events.add(keyWatch.descriptor, token: Token.earlierDaemon) }
    }

    private var isDaemonThere: Bool {
        ((try? File.names(in: "/proc")) ?? []).contains { name in
            Int32(name) != nil && (try? File.readText("/proc/\(name)/comm")) == "swarmd\n"
        }
    }

    private func peer(_ socket: consuming MessageSocket) -> Peer? {
        let socket = ProcessSocket(socket)
        lastToken += 1
        guard (try? socket.watch(in: events, token: lastToken)) != nil else { return nil }
        return Peer(socket: socket, token: lastToken)
    }

    // MARK: swarmd

    private func readClient() {
        guard let socket = client?.socket else { return }
        do throws(Errno) {
            guard let message = try socket.receive(waits: false) else { return loseClient() }
            try perform(message, for: socket)
        } catch {
            if error != .tryAgain { loseClient() }
        }
    }

    private func perform(_ message: ProcessSocket.Message, for socket: ProcessSocket) throws(Errno) {
        let request: ProcessRequest
        do throws(DecodeError) { request = try ProcessRequest(bytes: message.bytes) } catch {
            return try socket.send(ProcessReply.failed("the network process: \(error)").bytes)
        }
        // Start the carrier only after the first request, when swarmd has moved this process into its cgroup.
        if carrier == nil, restartAt == nil, request != .end { startCarrier() }
        switch request {
        case .take(let record):
            duties[record.name] = Duty(record: record, descriptors: message.descriptors)
            tellCarrier(message.bytes, message.descriptors, duty: record.name)
        case .drop(let name):
            duties[name] = nil
            tellCarrier(message.bytes, duty: name)
        case .count: tellCarrier(message.bytes)
        case .handOver:
            hasHandedOver = true
            tellCarrier(message.bytes, message.descriptors)
        case .inherit: tellCarrier(message.bytes, message.descriptors)
        case .list:
            for (_, duty) in duties.sorted(by: { DutyName.precedes($0.key, $1.key) }) {
                try socket.send(ProcessReply.duty(duty.record).bytes, duty.descriptors)
            }
            try socket.send(ProcessReply.listed(program: program).bytes)
        case .end: end()
        }
    }

    /// Kills the carrier before exiting, so that the ports and TAPs are free once this process is gone.
    private func end() {
        isEnding = true
        guard let carrier else { return }
        kill(carrier.pid, SIGKILL)
        _ = try? ChildProcess.wait(carrier.pid)
    }

    // MARK: The carrier

    private func startCarrier() {
        restartAt = nil
        if hasHandedOver { return }
        pace.onStart(at: Clock.now)
        do throws(Errno) {
            let pair = try MessageSocket.makePair()
            let pid = try NetworkProgram.start(.carry, channel: pair.second)
            guard let peer = peer(pair.first) else { throw Errno.current }
            carrier = (peer, pid)
            for (_, duty) in duties.sorted(by: { DutyName.precedes($0.key, $1.key) }) {
                try ProcessFamily.awaiting(pid) { () throws(Errno) in
                    try peer.socket.send(ProcessRequest.take(duty.record).bytes, duty.descriptors)
                }
            }
        } catch { replaceCarrier(because: "cannot be started: \(error)") }
    }

    private func tellCarrier(_ bytes: [UInt8], _ descriptors: [SharedDescriptor] = [], duty name: String? = nil) {
        // If there is no carrier, the next one receives all duties.
        guard let carrier else { return }
        do throws(Errno) {
            try ProcessFamily.awaiting(carrier.pid) { () throws(Errno) in
                try carrier.peer.socket.send(bytes, descriptors)
            }
        } catch {
            guard error.isMessageShortage else { return replaceCarrier(because: "does not listen: \(error)") }
            // Report a lost duty change, so that swarmd resends it. Other lost requests time out there.
            if let name { try? client?.socket.send(ProcessReply.refused(name, "\(error)").bytes) }
        }
    }

    private func readCarrier() {
        guard let carrier else { return }
        do throws(Errno) {
            guard let message = try carrier.peer.socket.receive(waits: false) else {
                return replaceCarrier(because: "has ended")
            }
            // Forward the carrier's replies to swarmd, or drop them if it is not connected.
            try? client?.socket.send(message.bytes)
        } catch {
            if error != .tryAgain { replaceCarrier(because: "fails: \(error)") }
        }
    }

    private func replaceCarrier(because reason: String) {
        var end: ProcessEnd?
        if let carrier {
            kill(carrier.pid, SIGKILL)
            end = try? ChildProcess.wait(carrier.pid)
        }
        carrier = nil
        restartAt = Clock.now + pace.onEnd(at: Clock.now)
        try? client?.socket.send(
            ProcessReply.failed("the node's data path is started again: it \(end?.crash ?? reason)").bytes)
    }
}
