import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// Probes HAProxy's current worker through its master, and ends a hung proxy. The keeper then starts the next one at the
/// same sockets, which needs no manager.
struct ProxyWatchdog: Sendable {
    private static let command = Array("@1 show info\n".utf8)
    /// The start of a worker's answer. Other answers are the master's own.
    private static let answer = Array("Name:".utf8)

    private let process: ProxyProcess
    private var detector = HangDetector()
    /// The connections of unanswered probes. They have no timeout, because a late answer counts.
    private var probes: [SharedDescriptor] = []

    init(_ process: ProxyProcess) { self.process = process }

    var health: ProcessHealth { detector.health }

    /// Takes one sample, without waiting for the proxy.
    ///
    /// - Returns: whether it has ended the proxy.
    mutating func sample(now: Instant) -> Bool {
        let keeper = process.keeper
        if keeper == nil || readAnswers() {
            detector.onAnswer()
            probes = []
        }
        guard let keeper else { return false }
        let needsProbe = probes.isEmpty
        let isListening = needsProbe ? probe() : true
        // The keeper's pid is not reused while it lives, or while the master is in its process group.
        let family = detector.isWaiting && (isListening || keeper.isAlive) ? ProcessFamily(keeper: keeper.pid) : nil
        // A proxy that has received no probe owes no answer. Only stopped threads count then.
        let threads = (family?.threads ?? [:]).filter { isListening || $0.value.state == .stopped }
        switch detector.onSample(now: now, threads: threads) {
        case .wait: break
        case .probe: if !needsProbe { _ = probe() }
        case .replace:
            family?.killAllExceptKeeper()
            try? keeper.send(SIGCONT)
            probes = []
            return true
        }
        return false
    }

    /// Drops the probes that have ended, and returns whether a worker has answered one.
    private mutating func readAnswers() -> Bool {
        var isAnswered = false
        var open: [SharedDescriptor] = []
        for probe in probes {
            do throws(Errno) {
                let bytes = try probe.descriptor.read(upTo: ProxyLimits.bufferBytes)
                if bytes.starts(with: ProxyWatchdog.answer) { isAnswered = true }
            } catch {
                if error == .tryAgain { open.append(probe) }
            }
        }
        probes = open
        return isAnswered
    }

    /// Sends a probe, and returns whether a master listens. One with a full backlog does.
    private mutating func probe() -> Bool {
        do throws(Errno) {
            let socket = try connect()
            try socket.descriptor.write(all: ProxyWatchdog.command)
            shutdown(socket.descriptor.number, Int32(SHUT_WR))
            probes.append(socket)
            return true
        } catch { return error == .tryAgain }
    }

    /// Connects without blocking, which `LocalSocket` does as long as the backlog is full.
    private func connect() throws(Errno) -> SharedDescriptor {
        let folder = SharedDescriptor(try File.open(process.folder, O_RDONLY | O_DIRECTORY))
        defer { withExtendedLifetime(folder) {} }
        let number = Glibc.socket(
            AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard number >= 0 else { throw Errno.current }
        let socket = SharedDescriptor(OwnedDescriptor(adopting: number))
        let path = "\(folder.descriptor.path)/\(ProxyKeeper.socketFile)"
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let status = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.connect(number, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        guard status == 0 else { throw Errno.current }
        return socket
    }
}
