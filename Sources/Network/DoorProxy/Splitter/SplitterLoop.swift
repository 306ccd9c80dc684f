import Glibc
import LinuxSystem
import Primitives

/// The splitter's sockets, which one thread serves without ever blocking on one.
final class SplitterLoop {
    /// Abstract sockets in the node's network namespace, which no container is in: the splitter's, and HAProxy's.
    static let clientAddress = "splitter:clients"
    static let laneAddress = "splitter:lanes"

    private final class Socket {
        let descriptor: OwnedDescriptor
        let link: SplitLink
        let connection: SplitConnection
        var interest: EventQueue.Interest = []
        var pausedSince: Instant?

        init(_ descriptor: consuming OwnedDescriptor, _ link: SplitLink, _ connection: SplitConnection) {
            self.descriptor = descriptor
            self.link = link
            self.connection = connection
        }
    }

    private static let listenerToken: UInt64 = 0
    private static let signalToken: UInt64 = 1

    private let events: EventQueue
    private let signals: SignalQueue
    /// Nil after SIGTERM.
    private var listener: SharedDescriptor?
    private var drainsAt: Instant?
    private var sockets: [UInt64: Socket] = [:]
    private var buffer = [UInt8](repeating: 0, count: SplitterLimits.batchBytes)
    private var heldBytes = 0
    /// The most that a tick has seen held since free memory was last returned to the kernel.
    private var peakBytes = 0
    private var now = Clock.now

    private var isFull: Bool { sockets.count >= SplitterLimits.sockets }

    init() throws(Errno) {
        let socket = SharedDescriptor(try Self.open(Self.clientAddress) { bind($0, $1, $2) })
        guard listen(socket.descriptor.number, ProxyLimits.backlog) == 0 else { throw Errno.current }
        listener = socket
        events = try EventQueue()
        signals = try SignalQueue([SIGTERM])
        try events.add(socket.descriptor, token: Self.listenerToken)
        try events.add(signals.descriptor, token: Self.signalToken)
    }

    /// Returns once the last connection has ended after SIGTERM.
    func run() throws(Errno) {
        var nextTick = now
        while listener != nil || !sockets.isEmpty {
            let ready = try events.wait(timeoutMilliseconds: SplitterLimits.tickMilliseconds)
            now = Clock.now
            var touched: [SplitConnection] = []
            for event in ready {
                if event.token == Self.signalToken, try signals.next() != nil {
                    (listener, drainsAt) = (nil, now + .seconds(SplitterLimits.handoverSeconds))
                }
                guard let socket = event.token == Self.listenerToken ? try accept() : sockets[event.token] else {
                    continue
                }
                if socket.interest.contains(.readable), event.readiness != .writable { read(socket) }
                socket.connection.onRoom(in: socket.link)
                if !touched.contains(where: { $0 === socket.connection }) { touched.append(socket.connection) }
            }
            touched.forEach(settle)
            guard now >= nextTick else { continue }
            nextTick = now + .milliseconds(SplitterLimits.tickMilliseconds)
            try tick()
        }
    }

    private func tick() throws(Errno) {
        var limit = itimerval(it_interval: timeval(), it_value: timeval(tv_sec: SplitterLimits.hungSeconds, tv_usec: 0))
        setitimer(Int32(ITIMER_PROF.rawValue), &limit, nil)
        if let listener { try events.change(listener.descriptor, token: Self.listenerToken, .readable) }
        for socket in sockets.values where socket.link === socket.connection.client {
            if let drainsAt, now >= drainsAt { socket.connection.drain() }
            // A client that is not read may have left, which shows only after its data.
            if let since = socket.pausedSince, now - since >= .seconds(ProxyLimits.clientSilenceSeconds) {
                socket.connection.onEnd(of: socket.link, .excessive)
            }
            socket.connection.onTick(now: now)
            settle(socket.connection)
        }
        peakBytes = max(peakBytes, heldBytes)
        guard peakBytes - heldBytes > ProxyLimits.spareHeapBytes else { return }
        CurrentProcess.trimMemory()
        peakBytes = heldBytes
    }

    private func accept() throws(Errno) -> Socket? {
        guard let listener else { return nil }
        let number = Glibc.accept(listener.descriptor.number, nil, nil)
        guard number >= 0 else {
            // Descriptors or memory are used up. The next tick tries again.
            if Errno.current != .tryAgain { try events.change(listener.descriptor, token: Self.listenerToken, []) }
            return nil
        }
        let descriptor = OwnedDescriptor(adopting: number)
        // This fails HAProxy's health check, so that even a new worker, which has few connections, bypasses the splitter.
        if isFull { return nil }
        let connection = SplitConnection(now: now)
        let socket = Socket(descriptor, connection.client, connection)
        try socket.descriptor.setNonBlocking()
        sockets[Self.token(of: socket.link)] = socket
        return socket
    }

    private func read(_ socket: Socket) {
        do throws(Errno) {
            let count = try socket.descriptor.read(into: &buffer)
            if count > 0 { return socket.connection.onInput(Array(buffer[..<count]), from: socket.link) }
        } catch {
            if error == .tryAgain { return }
        }
        socket.connection.onEnd(of: socket.link, socket.link === socket.connection.client ? .noError : .broken)
    }

    /// Lets a connection advance until it waits for a socket.
    private func settle(_ connection: SplitConnection) {
        var goesOn = true
        while exchange(&goesOn, with: false) {
            let links = connection.advance(now: now, isFull: isFull)
            for link in links where follow(link, of: connection) { goesOn = true }
            heldBytes += connection.recount()
        }
    }

    /// Opens, writes, watches or closes a link's socket.
    ///
    /// - Returns: whether the connection has got a new event.
    private func follow(_ link: SplitLink, of connection: SplitConnection) -> Bool {
        let token = Self.token(of: link)
        if link.isClosed {
            if let socket = sockets.removeValue(forKey: token) { _ = write(socket) }
            return false
        }
        if sockets[token] == nil {
            sockets[token] = try? Socket(Self.open(Self.laneAddress) { connect($0, $1, $2) }, link, connection)
        }
        guard let socket = sockets[token] else {
            connection.onEnd(of: link, .refused)
            return true
        }
        let hadRoom = link.hasRoom
        // A lane that HAProxy has closed may still hold the end of a response.
        guard write(socket) || link !== connection.client, (try? watch(socket)) != nil else {
            connection.onEnd(of: link, .broken)
            return true
        }
        guard !hadRoom, link.hasRoom else { return false }
        connection.onRoom(in: link)
        return true
    }

    /// - Returns: false if the peer has gone, which drops the output.
    private func write(_ socket: Socket) -> Bool {
        let link = socket.link
        if link.output.isEmpty { return true }
        do throws(Errno) {
            link.output = Array(link.output[try socket.descriptor.write(someOf: link.output[...])...])
            return true
        } catch {
            if error != .tryAgain { link.output = [] }
            return error == .tryAgain
        }
    }

    private func watch(_ socket: Socket) throws(Errno) {
        var interest: EventQueue.Interest = socket.link.output.isEmpty ? [] : .writable
        if socket.connection.wantsInput(of: socket.link, heldBytes: heldBytes) {
            interest.insert(.readable)
        }
        socket.pausedSince = interest.contains(.readable) ? nil : socket.pausedSince ?? now
        if interest == socket.interest { return }
        // epoll reports a closed peer even without an interest.
        if interest.isEmpty {
            try events.remove(socket.descriptor)
        } else if socket.interest.isEmpty {
            try events.add(socket.descriptor, token: Self.token(of: socket.link), interest)
        } else {
            try events.change(socket.descriptor, token: Self.token(of: socket.link), interest)
        }
        socket.interest = interest
    }

    private static func token(of link: SplitLink) -> UInt64 { UInt64(UInt(bitPattern: ObjectIdentifier(link))) }

    /// Binds or connects a new socket. HAProxy pads an abstract name to the whole address.
    private static func open(
        _ name: String, _ call: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Int32
    ) throws(Errno) -> OwnedDescriptor {
        let number = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard number >= 0 else { throw Errno.current }
        let descriptor = OwnedDescriptor(adopting: number)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: [0] + Array(name.utf8)) }
        let status = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                call(number, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        guard status == 0 else { throw Errno.current }
        return descriptor
    }
}
