import Glibc
import LinuxSystem
import Primitives
import ProcessKeeping

/// One end of a connection between `swarmd` and the network process, or between its keeper and carrier.
final class ProcessSocket: Sendable {
    /// A message with its descriptors, which close when their last reference is released.
    struct Message: Sendable {
        var bytes: [UInt8]
        var descriptors: [SharedDescriptor]
    }

    private let socket: MessageSocket

    /// A peer that does not read within `seconds` is considered hung: sending then throws `EAGAIN`.
    ///
    /// - Parameter isPatient: whether receiving waits forever instead of having the same timeout.
    init(
        _ socket: consuming MessageSocket, isPatient: Bool = false, seconds: Int64 = ProcessLimits.answerSeconds
    ) {
        self.socket = socket
        setTimeouts(
            isPatient ? [SO_SNDTIMEO] : [SO_SNDTIMEO, SO_RCVTIMEO], seconds: Int(seconds),
            on: self.socket.descriptor.number)
    }

    /// Returns nil if no process is listening.
    convenience init?(connectingTo name: String, in folder: String) {
        guard let folder = try? File.open(folder, O_RDONLY | O_DIRECTORY),
            let socket = try? MessageSocket(connectingTo: name, in: folder)
        else { return nil }
        self.init(socket)
    }

    func watch(in events: borrowing EventQueue, token: UInt64) throws(Errno) {
        try events.add(socket.descriptor, token: token)
    }

    /// Call before releasing the socket: another reference may keep it open, and its hangup would be reported forever.
    func unwatch(in events: borrowing EventQueue) { try? events.remove(socket.descriptor) }

    func send(_ bytes: [UInt8], _ descriptors: [SharedDescriptor] = []) throws(Errno) {
        try socket.send(bytes, descriptors: descriptors.map { $0.descriptor.number })
        withExtendedLifetime(descriptors) {}
    }

    /// The next message, or nil if the peer has disconnected. Throws `EAGAIN` if `waits` is false and there is no
    /// message.
    func receive(waits: Bool = true) throws(Errno) -> Message? {
        guard let message = try socket.receive(maximumBytes: ProcessLimits.messageBytes, waits: waits) else {
            return nil
        }
        return Message(
            bytes: message.bytes,
            descriptors: message.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) })
    }

    /// Like ``receive(waits:)``, but throws `ETIMEDOUT` at the deadline.
    func receive(until deadline: Instant) throws(Errno) -> Message? {
        if wait(for: POLLIN, until: deadline) == 0 { throw .timedOut }
        return try receive()
    }

    /// Waits for a message, a wake-up or the timeout. Returns whether there is a message or the peer has disconnected.
    ///
    /// - Parameter milliseconds: -1 waits forever.
    func waitForMessage(or wakeUp: borrowing WakeUp, milliseconds: Int32) -> Bool {
        var polled = [socket.descriptor.number, wakeUp.descriptor.number].map {
            pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
        }
        guard poll(&polled, nfds_t(polled.count), milliseconds) > 0 else { return false }
        if polled[1].revents != 0 { wakeUp.clear() }
        return polled[0].revents != 0
    }

    /// Waits until the socket is readable or writable. Returns whether it is writable.
    func waitForRoom() -> Bool { wait(for: POLLIN | POLLOUT, until: .distantFuture) & POLLOUT != 0 }

    /// Shuts down both directions. The peer notices even if other references to this end remain.
    func shutDown() { shutdown(socket.descriptor.number, Int32(SHUT_RDWR)) }

    /// Waits until the peer has disconnected. Returns false on timeout.
    func waitForEnd(milliseconds: Int32) -> Bool {
        // poll(2) reports POLLHUP without being asked.
        wait(for: 0, until: Clock.now + .milliseconds(Int64(milliseconds))) != 0
    }

    /// Returns the events that poll(2) reports, or 0 at the deadline.
    private func wait(for events: Int32, until deadline: Instant) -> Int32 {
        var polled = pollfd(fd: socket.descriptor.number, events: Int16(events), revents: 0)
        repeat {
            let left = Int32(clamping: max(0, (deadline - Clock.now).wholeMilliseconds))
            if poll(&polled, 1, left) > 0 { return Int32(polled.revents) }
        } while Clock.now < deadline
        return 0
    }

    /// The pid of the process that created the other end. SO_PEERCRED returns pid, uid and gid.
    var peer: Int32? {
        var credentials: (pid: Int32, user: UInt32, group: UInt32) = (0, 0, 0)
        var length = socklen_t(MemoryLayout.size(ofValue: credentials))
        let status = getsockopt(socket.descriptor.number, SOL_SOCKET, SO_PEERCRED, &credentials, &length)
        return status == 0 && credentials.pid > 0 ? credentials.pid : nil
    }
}

extension Errno {
    /// Whether a message failed for lack of resources, while the connection is intact.
    var isMessageShortage: Bool { isShortage || [ENOSPC, EMSGSIZE, ETOOMANYREFS].contains(rawValue) }
}

extension DutyRecord {
    /// Creates a duty's record, putting a large payload into an in-memory file.
    static func make(_ name: String, _ bytes: [UInt8]) throws(Errno) -> (DutyRecord, [SharedDescriptor]) {
        if bytes.count <= ProcessLimits.inlineBytes { return (DutyRecord(name: name, content: .inline(bytes)), []) }
        let file = SharedDescriptor(try File.inMemory(named: "duty", bytes))
        return (DutyRecord(name: name, content: .attached), [file])
    }

    /// Returns the duty's bytes and its descriptors, without the payload file.
    func open(_ descriptors: [SharedDescriptor]) throws(Errno) -> ([UInt8], [SharedDescriptor]) {
        switch content {
        case .inline(let bytes): return (bytes, descriptors)
        case .attached:
            guard let file = descriptors.first else { throw .invalidArgument }
            // Read at explicit offsets, because other processes share the file position.
            var all: [UInt8] = []
            while true {
                let piece = try file.descriptor.read(upTo: 1 << 20, at: all.count)
                if piece.isEmpty { return (all, Array(descriptors.dropFirst())) }
                all += piece
                if all.count > ProcessLimits.dutyBytes { throw .fileTooLarge }
            }
        }
    }
}
