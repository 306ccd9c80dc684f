import Glibc
package import LinuxSystem
import Primitives
import Synchronization

/// Writes the proxy's datagrams to the access log, on a thread of its own. The proxy never waits for it: the kernel
/// drops datagrams while the socket is full or missing.
package final class AccessLogReceiver: Sendable {
    private struct State {
        var isOn = false
        var hasThread = false
        var warnedAt: Instant?
    }

    /// SO_RCVBUFFORCE and SO_MEMINFO, which Glibc's module does not show.
    private static let forcedBufferOption: Int32 = 33
    private static let memoryOption: Int32 = 55

    package let file: AccessLogFile
    private let report: @Sendable (String) -> Void
    private let open: @Sendable () throws -> OwnedDescriptor
    private let state = Mutex(State())

    /// - Parameter open: returns a non-blocking socket. It is called on the receiver's thread.
    package init(
        _ file: AccessLogFile, report: @escaping @Sendable (String) -> Void,
        open: @escaping @Sendable () throws -> OwnedDescriptor
    ) {
        self.file = file
        self.report = report
        self.open = open
    }

    /// Opens the socket that the proxy sends to, and leaves the calling thread in that namespace.
    package static func bind(inNamespace path: String) throws(Errno) -> OwnedDescriptor {
        try Namespaces.network.enter(try File.open(path, O_RDONLY))
        let socket = try InternetSocket.bindUDP(AccessLogFormat.address, port: AccessLogFormat.port)
        var bytes = AccessLogLimits.queueBytes
        let size = socklen_t(MemoryLayout<Int32>.size)
        // Only root of the machine may exceed `net.core.rmem_max`.
        if setsockopt(socket.number, SOL_SOCKET, forcedBufferOption, &bytes, size) != 0 {
            try checked(setsockopt(socket.number, SOL_SOCKET, SO_RCVBUF, &bytes, size))
        }
        return socket
    }

    /// Does not block.
    package func set(isOn: Bool) {
        let needsThread = state.withLock { state in
            state.isOn = isOn
            return isOn && !exchange(&state.hasThread, with: true)
        }
        guard needsThread else { return }
        do throws(Errno) { try SystemThread.start(name: "access-log") { [self] in run() } } catch {
            state.withLock { $0.hasThread = false }
            warn("cannot start a thread: \(error)")
        }
    }

    private func run() {
        func continues() -> Bool {
            state.withLock { state in
                state.hasThread = state.isOn
                return state.isOn
            }
        }
        while continues() {
            do { receive(from: try open()) } catch {
                warn("cannot receive them from the proxy: \(error)")
                usleep(UInt32(AccessLogLimits.idleMilliseconds) * 1000)
            }
        }
    }

    /// Returns when the log is turned off.
    private func receive(from socket: borrowing OwnedDescriptor) {
        var datagram = [UInt8](repeating: 0, count: AccessLogLimits.lineBytes)
        var knownDrops: UInt32 = 0
        while state.withLock({ $0.isOn }) {
            var wanted = pollfd(fd: socket.number, events: Int16(POLLIN), revents: 0)
            _ = poll(&wanted, 1, AccessLogLimits.idleMilliseconds)
            var lines: [UInt8] = []
            while lines.count < AccessLogLimits.batchBytes {
                guard let count = try? socket.read(into: &datagram) else { break }
                AccessLogFormat.append(datagram[..<count], to: &lines)
            }
            do throws(Errno) {
                if !lines.isEmpty { try file.append(lines) }
            } catch { warn("cannot write \(file.path): \(error)") }
            let drops = AccessLogReceiver.drops(of: socket)
            if drops != knownDrops, warn("\(drops &- knownDrops) came faster than they could be written") {
                knownDrops = drops
            }
            if lines.count < AccessLogLimits.batchBytes { usleep(AccessLogLimits.batchMilliseconds * 1000) }
        }
    }

    /// The datagrams that have found the socket full: SK_MEMINFO_DROPS, the ninth counter (sock_diag(7)).
    private static func drops(of socket: borrowing OwnedDescriptor) -> UInt32 {
        var counters = [UInt32](repeating: 0, count: 9)
        var size = socklen_t(counters.count * MemoryLayout<UInt32>.size)
        _ = getsockopt(socket.number, SOL_SOCKET, memoryOption, &counters, &size)
        return counters[8]
    }

    /// - Returns: false if the last warning is too recent for another.
    @discardableResult
    private func warn(_ reason: String) -> Bool {
        let now = Clock.now
        let isDue = state.withLock { state in
            if let last = state.warnedAt, now - last < AccessLogLimits.warningInterval { return false }
            state.warnedAt = now
            return true
        }
        if isDue { report("reverse proxy: lines of the access log are lost: \(reason)") }
        return isDue
    }
}
