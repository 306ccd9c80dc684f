import CLinux
import Glibc
import LinuxSystem
import OverlayProtocol
import Primitives

/// The loop of one data path thread, which reads its TAP queues and its socket. Only that thread accesses this state.
struct DataplaneWorker: ~Copyable {
    private enum Token {
        static let wakeup: UInt64 = 0
        static let socket: UInt64 = 1
        static func tap(_ vni: UInt32) -> UInt64 { UInt64(vni) << 8 | 2 }
        static func vni(_ token: UInt64) -> UInt32? { token & 0xff == 2 ? UInt32(truncatingIfNeeded: token >> 8) : nil }
    }

    private let shared: DataplaneShared
    private let threads: [DataplaneShared]
    private let onSilence: @Sendable () -> Void
    private let socket: Int32
    private let poll: Int32
    private var path: PacketPath
    private let readBuffer: UnsafeMutableRawBufferPointer
    private let receiveBuffer: UnsafeMutableRawBufferPointer
    private let slots: UnsafeMutablePointer<overlay_receive>
    private var nextTick = Instant(nanoseconds: 0)
    private var watch = PeerWatch()
    private var nextWatch = Instant(nanoseconds: 0)
    private var isStopping = false
    private var handsOver = false

    /// Takes over the duplicated socket and the poll descriptor.
    ///
    /// - Parameters:
    ///   - threads: all threads of the node by track, including this worker's.
    ///   - onSilence: see `Dataplane`.
    init(
        threads: [DataplaneShared], instance: OverlayInstance, socket: Int32, features: Int32, poll: Int32,
        onSilence: @escaping @Sendable () -> Void
    ) {
        self.threads = threads
        self.onSilence = onSilence
        shared = threads[instance.track]
        self.socket = socket
        self.poll = poll
        path = PacketPath(instance: instance, socket: socket, features: features, threads: threads)
        readBuffer = .allocate(byteCount: DataplaneLimits.tapReadBytes, alignment: 64)
        let receiveBytes = DataplaneLimits.receiveSlots * DataplaneLimits.receiveSlotBytes
        receiveBuffer = .allocate(byteCount: receiveBytes, alignment: 64)
        slots = .allocate(capacity: DataplaneLimits.receiveSlots)
        for index in 0..<DataplaneLimits.receiveSlots {
            let base = receiveBuffer.baseAddress.map { $0 + index * DataplaneLimits.receiveSlotBytes }
            slots[index] = overlay_receive()
            slots[index].base = base
            slots[index].capacity = UInt32(DataplaneLimits.receiveSlotBytes)
        }
    }

    deinit {
        for network in path.networks.values { overlay_close(network.tap) }
        overlay_close(socket)
        overlay_close(poll)
        readBuffer.deallocate()
        receiveBuffer.deallocate()
        slots.deallocate()
    }

    /// Whether this is the first thread. It performs the handshakes, and the next process takes over its descriptors.
    private var isFirst: Bool { path.instance.track == 0 }

    // MARK: Loop

    mutating func run() {
        _ = overlay_poll_add(poll, shared.wakeup, Token.wakeup)
        _ = overlay_poll_add(poll, socket, Token.socket)
        // Load the tables first, because datagrams may already be queued in the socket.
        readMailbox(now: Clock.now)
        withUnsafeTemporaryAllocation(of: UInt64.self, capacity: DataplaneLimits.pollEvents) { tokens in
            while !isStopping { turn(tokens) }
        }
        guard handsOver else { return }
        if !isFirst { empty() }
        // Everything that was sealed has been sent by now.
        shared.leave(path.instance.handOver())
    }

    private mutating func turn(_ tokens: UnsafeMutableBufferPointer<UInt64>) {
        let wait = max(Duration.zero, (watch.isWaiting ? min(nextTick, nextWatch) : nextTick) - Clock.now)
        // Rounded up: a wait of zero milliseconds would spin until the tick is due.
        let milliseconds = Int32(clamping: (wait.wholeNanoseconds + 999_999) / 1_000_000)
        // Ticks serve only peers, and a new peer arrives through the mailbox.
        let isAlone = path.instance.peerCount == 0 && watch.silentPeers.isEmpty && shared.peers().isEmpty
        let count = overlay_poll_wait(poll, tokens.baseAddress, Int32(tokens.count), isAlone ? -1 : milliseconds)
        let now = Clock.now
        for index in 0..<Int(max(0, count)) {
            switch tokens[index] {
            case Token.wakeup: readMailbox(now: now)
            case Token.socket: receive(now: now)
            default:
                if let vni = Token.vni(tokens[index]), let network = path.networks[vni] { readTAP(network, now: now) }
            }
        }
        if now >= nextTick || path.instance.needsTick {
            nextTick = now + OverlayLimits.tickTime
            path.tick(now: now, wall: Clock.wallTime)
            if isFirst { path.measurePaths(threads.flatMap { $0.peers() }, silent: watch.silentPeers, now: Clock.now) }
        }
        if now >= nextWatch { watchPeers(now: now) }
        path.flush()
        shared.publish(path.counters)
    }

    /// Publishes this thread's peer statuses. The first thread also probes the peers that no thread has heard from.
    private mutating func watchPeers(now: Instant) {
        nextWatch = now + OverlayLimits.watchTime
        shared.publish(path.instance.peerStatuses())
        guard isFirst else { return }
        path.call(watch.look(threads.flatMap { $0.peers() }, now: now), now: now)
        if shared.publish(silent: watch.silentPeers) { onSilence() }
    }

    /// Drains this thread's socket and queues, which the next process does not read.
    private mutating func empty() {
        for _ in 0..<DataplaneLimits.lastTurns {
            let before = path.figures
            let now = Clock.now
            receive(now: now)
            for network in path.networks.values where network.isRead { readTAP(network, now: now) }
            path.flush()
            if (path.figures.receiveCalls, path.figures.tapReads) == (before.receiveCalls, before.tapReads) { break }
        }
        shared.publish(path.counters)
    }

    // MARK: Mailbox

    private mutating func readMailbox(now: Instant) {
        overlay_wakeup_clear(shared.wakeup)
        for command in shared.takeCommands() {
            switch command {
            case .stop(let handsOver):
                isStopping = true
                self.handsOver = handsOver
            case .tables(let tables): path.update(tables, now: now)
            case .message(let message): path.hear(message, now: now)
            case .parcel(let parcel): path.take(parcel, now: now)
            case .add(let network):
                remove(network.vni)
                path.add(network)
                if network.isRead, overlay_poll_add(poll, network.tap, Token.tap(network.vni)) < 0 { lose(network) }
            case .remove(let vni): remove(vni)
            case .probe(let answer): answer()
            case .testIdlePaths: path.testIdlePaths(now: now)
            }
        }
    }

    private mutating func remove(_ vni: UInt32) {
        guard let network = path.remove(vni) else { return }
        if network.isRead { _ = overlay_poll_remove(poll, network.tap) }
        overlay_close(network.tap)
    }

    private mutating func lose(_ network: NetworkTAP) {
        // Count it once, although every thread loses its queue.
        if isFirst { path.figures.tapsLost += 1 }
        remove(network.vni)
    }

    // MARK: Descriptors

    private mutating func readTAP(_ network: NetworkTAP, now: Instant) {
        for _ in 0..<DataplaneLimits.tapReadsPerTurn {
            let count = overlay_tap_read(network.tap, readBuffer.baseAddress, readBuffer.count)
            switch Int32(truncatingIfNeeded: -count) {
            case EAGAIN: return
            case EBADFD, EBADF, ENODEV, EIO:
                // The interface was removed, and its descriptor would stay readable forever.
                lose(network)
                return
            default: break
            }
            guard count > 0 else {
                path.instance.countDrop(.malformed)
                continue
            }
            path.figures.tapReads += 1
            path.forward(UnsafeMutableRawBufferPointer(rebasing: readBuffer[..<count]), network, now: now)
        }
    }

    private mutating func receive(now: Instant) {
        for _ in 0..<DataplaneLimits.receivesPerTurn {
            let count = overlay_udp_receive(socket, slots, Int32(DataplaneLimits.receiveSlots))
            guard count > 0 else { break }
            path.figures.receiveCalls += 1
            // The first thread posts new keys before the peer can use them, so they are in the mailbox by now.
            if !isFirst, shared.hasMail { readMailbox(now: now) }
            for index in 0..<Int(count) { openSlot(slots[index], now: now) }
            // Flush now, because the next receive call reuses the slots' memory.
            path.endReception()
            if count < Int32(DataplaneLimits.receiveSlots) { break }
        }
    }

    private mutating func openSlot(_ slot: overlay_receive, now: Instant) {
        guard slot.truncated == 0, let base = slot.base, slot.length > 0 else {
            path.instance.countDrop(.truncated)
            return
        }
        let length = Int(slot.length)
        let step = slot.segment_bytes > 0 ? Int(slot.segment_bytes) : length
        let source = slot.source
        var offset = 0
        while offset < length {
            let bytes = min(step, length - offset)
            path.open(UnsafeMutableRawBufferPointer(start: base + offset, count: bytes), from: source, now: now)
            offset += bytes
        }
    }
}

extension overlay_receive {
    fileprivate var source: UnderlayEndpoint {
        source_is_ipv6 == 0
            ? UnderlayEndpoint(IPv4Address(value: UInt32(truncatingIfNeeded: source_low)), port: source_port)
            : UnderlayEndpoint(address: .v6(IPv6Address(high: source_high, low: source_low)), port: source_port)
    }
}
