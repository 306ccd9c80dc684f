import LinuxSystem
import Primitives

/// The event loop of the thread that relays published ports from IPv6.
struct RelayLoop: ThreadLoop {
    enum Command: Sendable {
        /// `port` is the inner port in the node's namespace.
        case serve(PortRelay, SharedDescriptor, port: UInt16)
        /// Stops serving a port and drops its UDP flows. Existing TCP connections continue until they close.
        case forget(PortRelay)
        /// Hands all ports, connections and flows to another process.
        case handOver(RelayHandoverBox)
        /// Continues the connections and flows of a handover. Must be posted after the `serve` commands.
        case resume(RelayHandover)
    }

    private enum Watched {
        case socket(PortRelay)
        case connection(UInt64)
        case flow
    }

    private struct Served {
        var socket: SharedDescriptor
        var token: UInt64
        var port: UInt16
    }

    /// A UDP client and the relay that it sends to.
    private struct Sender: Hashable {
        var relay: PortRelay
        var caller: IPv6Socket.Caller
    }

    private struct Flow {
        var sender: Sender
        var socket: SharedDescriptor
        var lastUse: Instant
    }

    private let target: String
    private let onRefusal: DutyRefusal
    private var served: [PortRelay: Served] = [:]
    private var watched: [UInt64: Watched] = [:]
    private var connections: [UInt64: RelayedConnection] = [:]
    private var flows: [UInt64: Flow] = [:]
    private var tokens: [Sender: UInt64] = [:]
    private var lastToken: UInt64 = 0
    private var nextSweep: Instant?

    /// - Parameters:
    ///   - target: the address that relays forward to.
    ///   - onRefusal: called for a port that cannot be served.
    init(target: String = NetworkLimits.nodeAddress.description, onRefusal: @escaping DutyRefusal) {
        self.target = target
        self.onRefusal = onRefusal
    }

    private mutating func token(_ what: Watched) -> UInt64 {
        lastToken += 1
        watched[lastToken] = what
        return lastToken
    }

    private mutating func watch(
        _ what: Watched, _ socket: SharedDescriptor, _ events: borrowing EventQueue
    ) throws(Errno) -> UInt64 {
        try events.add(socket.descriptor, token: lastToken + 1)
        return token(what)
    }

    // MARK: Commands

    mutating func on(_ command: Command, _ events: borrowing EventQueue) {
        switch command {
        case .serve(let relay, let socket, let port):
            forget(relay, events)
            do throws(Errno) {
                let token = try watch(.socket(relay), socket, events)
                served[relay] = Served(socket: socket, token: token, port: port)
            } catch { onRefusal(DutyName.relay(relay), error) }
        case .forget(let relay): forget(relay, events)
        case .handOver(let place): place.put(handOver(events))
        case .resume(let handover): resume(handover, events, now: Clock.now)
        }
    }

    private mutating func forget(_ relay: PortRelay, _ events: borrowing EventQueue) {
        guard let former = served.removeValue(forKey: relay) else { return }
        // Remove it explicitly, because other processes may hold the socket open.
        try? events.remove(former.socket.descriptor)
        watched[former.token] = nil
        for (token, flow) in flows where flow.sender.relay == relay { close(flow: token) }
    }

    // MARK: Events

    func timeoutMilliseconds(now: Instant) -> Int32? {
        nextSweep.map { Int32(clamping: max(0, ($0 - now).wholeMilliseconds + 1)) }
    }

    mutating func onReady(_ event: EventQueue.Event, _ events: borrowing EventQueue, now: Instant) {
        switch watched[event.token] {
        case .socket(let relay): relay.transport == .tcp ? accept(relay, events) : receive(relay, events, now: now)
        case .connection(let number): carry(number, events)
        case .flow: answer(event.token, now: now)
        case nil: return
        }
    }

    mutating func onTick(_ events: borrowing EventQueue, now: Instant) {
        guard let due = nextSweep, due <= now else { return }
        for (token, flow) in flows where flow.lastUse + .seconds(RelayLimits.flowSeconds) <= now { close(flow: token) }
        nextSweep = flows.isEmpty ? nil : now + .seconds(RelayLimits.sweepSeconds)
    }

    // MARK: TCP

    private mutating func accept(_ relay: PortRelay, _ events: borrowing EventQueue) {
        while let port = served[relay], let socket = InternetSocket.accept(port.socket.descriptor) {
            let client = SharedDescriptor(socket)
            guard connections.count < RelayLimits.connections,
                let onward = try? InternetSocket.connectTCP(target, port: port.port)
            else {
                RelayedConnection.breakOff(client)
                continue
            }
            let number = lastToken + 1
            connections[number] = RelayedConnection(
                client: (client, token: token(.connection(number))),
                container: (SharedDescriptor(onward), token: token(.connection(number))))
            carry(number, events)
        }
    }

    private mutating func carry(_ number: UInt64, _ events: borrowing EventQueue) {
        // Take it out of the dictionary, so that its buffers are not copied on write.
        guard var connection = connections.removeValue(forKey: number) else { return }
        do throws(Errno) {
            if try connection.carry(events) {
                connections[number] = connection
                return
            }
        } catch { connection.breakOff() }
        for token in connection.tokens { watched[token] = nil }
    }

    // MARK: UDP

    private mutating func receive(_ relay: PortRelay, _ events: borrowing EventQueue, now: Instant) {
        for _ in 0..<RelayLimits.datagramsAtOnce {
            guard let port = served[relay],
                let (bytes, caller) = IPv6Socket.receive(
                    port.socket.descriptor, maximumBytes: RelayLimits.datagramBytes)
            else { return }
            let sender = Sender(relay: relay, caller: caller)
            guard let token = tokens[sender] ?? open(sender, port.port, events, now: now) else { continue }
            flows[token]?.lastUse = now
            // A datagram that cannot be sent is dropped.
            try? flows[token]?.socket.descriptor.write(all: bytes)
        }
    }

    private mutating func open(
        _ sender: Sender, _ port: UInt16, _ events: borrowing EventQueue, now: Instant
    ) -> UInt64? {
        guard let socket = try? InternetSocket.connectUDP(target, port: port) else { return nil }
        if flows.count >= RelayLimits.flows, let oldest = flows.min(by: { $0.value.lastUse < $1.value.lastUse }) {
            close(flow: oldest.key)
        }
        return watch(SharedDescriptor(socket), of: sender, events, now: now)
    }

    private mutating func watch(
        _ socket: SharedDescriptor, of sender: Sender, _ events: borrowing EventQueue, now: Instant
    ) -> UInt64? {
        // Drop a flow that cannot be watched, since its replies would be lost. The client's next datagram starts a new
        // one.
        guard let token = try? watch(.flow, socket, events) else { return nil }
        flows[token] = Flow(sender: sender, socket: socket, lastUse: now)
        tokens[sender] = token
        nextSweep = nextSweep ?? now + .seconds(RelayLimits.sweepSeconds)
        return token
    }

    private mutating func answer(_ token: UInt64, now: Instant) {
        flows[token]?.lastUse = now
        for _ in 0..<RelayLimits.datagramsAtOnce {
            guard let flow = flows[token], let port = served[flow.sender.relay] else { return }
            do throws(Errno) {
                let bytes = try flow.socket.descriptor.read(upTo: RelayLimits.datagramBytes)
                IPv6Socket.answer(bytes, to: flow.sender.caller, on: port.socket.descriptor)
            } catch {
                // Ignore all errors, even "connection refused" from the container. A UDP client is expected to retry.
                return
            }
        }
    }

    private mutating func close(flow token: UInt64) {
        watched[token] = nil
        if let flow = flows.removeValue(forKey: token) { tokens[flow.sender] = nil }
    }

    // MARK: Handover

    /// Gives up all connections and flows. Their sockets are removed from the event queue explicitly, because closing
    /// does not remove a socket that another process holds open.
    private mutating func handOver(_ events: borrowing EventQueue) -> RelayHandover {
        var handover = RelayHandover()
        for (token, flow) in flows {
            try? events.remove(flow.socket.descriptor)
            handover.flows.append(
                HandedFlow(relay: flow.sender.relay, caller: flow.sender.caller, socket: flow.socket))
            close(flow: token)
        }
        for relay in served.keys { forget(relay, events) }
        for connection in connections.values {
            handover.connections.append(connection.handOver(events))
            for token in connection.tokens { watched[token] = nil }
        }
        connections.removeAll()
        return handover
    }

    private mutating func resume(_ handover: RelayHandover, _ events: borrowing EventQueue, now: Instant) {
        for handed in handover.connections {
            let number = lastToken + 1
            let connection = RelayedConnection(handed) { token(.connection(number)) }
            connections[number] = connection
            carry(number, events)
        }
        for flow in handover.flows where served[flow.relay] != nil {
            let sender = Sender(relay: flow.relay, caller: flow.caller)
            // The client's next datagram may have opened a new flow already. Keep the old socket, by which the
            // container knows the client.
            if let newer = tokens[sender] { close(flow: newer) }
            _ = watch(flow.socket, of: sender, events, now: now)
        }
    }
}
