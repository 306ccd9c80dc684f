import CLinux
public import ClusterModel
import Glibc
import LinuxSystem
public import OverlayProtocol
public import Primitives
import Synchronization

/// A node's encrypted overlay data path: threads that move packets between TAPs and a UDP port.
///
/// It starts with empty tables, so nothing is forwarded before `update`. Methods may be called from any thread, and
/// only `stop` and `handOver` block. Changes take effect in call order. Descriptors are duplicated, so the caller may
/// close its own. The TAPs may be in any network namespace; the socket stays in the one where it was created.
///
/// Each thread serves one track: it has its own socket at the shared address, its own queue of each TAP, and its own
/// keys for each peer that has that track too. The kernel steers all packets of a flow to one thread.
public final class Dataplane: Sendable {
    private enum Phase {
        /// Not started yet. Holds the sessions inherited from an earlier process.
        case idle([PeerHandover])
        case running([pthread_t])
        case stopped
    }

    private let identity: OverlayInstance.Identity
    /// Indexed by track, like all per-thread state. The first one is a duplicate of the caller's socket.
    private let sockets: [Int32]
    private let threads: [DataplaneShared]
    private let onSilence: @Sendable () -> Void
    private let phase: Mutex<Phase>

    /// - Parameters:
    ///   - socket: a bound UDP socket, IPv4 or IPv6; unless it is IPv6-only, the latter also reaches IPv4 peers. It is
    ///     made non-blocking. With several threads, the caller must be in its network namespace.
    ///   - threads: the number of threads. Fewer are used if the kernel provides fewer sockets.
    ///   - sessions: the result of ``handOver()`` in an earlier process with the same identity.
    ///   - onSilence: called when ``silentPeers()`` changes. It runs on a packet thread, and must return at once.
    public init(
        identity: OverlayInstance.Identity, socket: Int32, threads: Int = OverlayThreads.count,
        inheriting sessions: [PeerHandover] = [], onSilence: @escaping @Sendable () -> Void = {}
    ) throws(Failure) {
        self.identity = identity
        self.onSilence = onSilence
        let copy = overlay_duplicate(socket)
        guard copy >= 0 else { throw Dataplane.failure("duplicating the overlay's UDP socket", copy) }
        let sockets = Dataplane.join(copy, threads)
        self.sockets = sockets
        phase = Mutex(.idle(sessions))
        do throws(Failure) {
            self.threads = try sockets.map { (_) throws(Failure) -> DataplaneShared in
                let wakeup = overlay_wakeup_open()
                guard wakeup >= 0 else { throw Dataplane.failure("opening an eventfd for the overlay", wakeup) }
                return DataplaneShared(wakeup: wakeup)
            }
        } catch {
            for socket in sockets { overlay_close(socket) }
            throw error
        }
    }

    deinit { stop() }

    /// Opens one socket per thread, which receives the datagrams of its track.
    private static func join(_ first: Int32, _ threads: Int) -> [Int32] {
        var others: [Int32] = []
        while others.count < threads - 1 {
            let next = overlay_udp_join(first)
            guard next >= 0 else { break }
            others.append(next)
        }
        if !others.isEmpty, !steer(first, 1 + others.count) {
            for socket in others { overlay_close(socket) }
            others = []
        }
        return [first] + others
    }

    /// Has the kernel steer each datagram to the socket of its track, or to the first if there is no such socket.
    private static func steer(_ first: Int32, _ sockets: Int) -> Bool {
        overlay_udp_steer(first, Int32(OverlayLimits.trackOffset), Int32(sockets)) >= 0
    }

    /// Starts the threads. A second call does nothing, and a call after `stop` is an error. Earlier changes apply from
    /// the start, so set tables and networks first if datagrams may be queued in the socket.
    public func start() throws(Failure) {
        try phase.withLock { (phase) throws(Failure) in
            switch phase {
            case .running: return
            case .stopped: throw Failure(.failedPrecondition, "the overlay's data path was stopped; make a new one")
            case .idle(let sessions):
                var running: [pthread_t] = []
                // If a launch fails, `stop` ends the threads that are already running.
                defer { if !running.isEmpty { phase = .running(running) } }
                for track in threads.indices { running.append(try launch(track, sessions)) }
            }
        }
    }

    private func launch(_ track: Int, _ sessions: [PeerHandover]) throws(Failure) -> pthread_t {
        let features = overlay_udp_prepare(sockets[track], Int32(DataplaneLimits.socketBufferBytes))
        guard features >= 0 else { throw Dataplane.failure("preparing the overlay's UDP socket", features) }
        let copy = overlay_duplicate(sockets[track])
        guard copy >= 0 else { throw Dataplane.failure("duplicating the overlay's UDP socket", copy) }
        let poll = overlay_poll_open()
        guard poll >= 0 else {
            overlay_close(copy)
            throw Dataplane.failure("opening an epoll descriptor for the overlay", poll)
        }
        let instance = OverlayInstance(
            identity: identity, aes: AESEngineBenchmark.fastest, track: track, of: threads.count, inheriting: sessions)
        let worker = DataplaneWorker(
            threads: threads, instance: instance, socket: copy, features: features, poll: poll,
            onSilence: onSilence)
        // The thread owns the worker from here: this reference is given away, not shared.
        let reference = Unmanaged.passRetained(WorkerReference(worker))
        var thread = pthread_t()
        let status = pthread_create(&thread, nil, runWorker, reference.toOpaque())
        guard status == 0 else {
            reference.release()
            throw Dataplane.failure("starting the overlay's thread", -status)
        }
        return thread
    }

    /// Replaces the tables with the managers' peers, networks and endpoints.
    public func update(_ tables: OverlayTables) {
        // Update the first thread last: it negotiates keys with new peers, which the others must know by then.
        for thread in threads.reversed() { thread.post(.tables(tables)) }
    }

    /// Serves the TAP of a network, replacing a former TAP of the same VNI.
    ///
    /// `tapDescriptor` must be opened with IFF_TAP, IFF_NO_PI and IFF_VNET_HDR; its offloads are set here. `mtu` is the
    /// network's MTU in bytes; larger packets are dropped and counted. Without IFF_MULTI_QUEUE, only the first thread
    /// reads the TAP, and all threads write to it.
    public func addNetwork(vni: UInt32, tapDescriptor: Int32, mtu: Int) throws(Failure) {
        guard VXLANHeader(vni: vni) != nil, (68...DataplaneLimits.largestPacketBytes).contains(mtu) else {
            throw Failure(.invalidArgument, "VNI \(vni) or MTU \(mtu) is out of range")
        }
        let status = overlay_tap_prepare(tapDescriptor)
        guard status >= 0 else { throw Dataplane.failure("setting the offloads of the TAP of VNI \(vni)", status) }
        let joinsUDP = Int(status) & Int(OVERLAY_TAP_UDP) != 0 && Dataplane.cutsJoinedUDP(kernel: Dataplane.kernel)
        for (track, thread) in threads.enumerated() {
            let queue = track == 0 ? -EOPNOTSUPP : overlay_tap_join(tapDescriptor)
            let tap = queue >= 0 ? queue : overlay_duplicate(tapDescriptor)
            guard tap >= 0 else { throw Dataplane.failure("duplicating the TAP of VNI \(vni)", tap) }
            let network = NetworkTAP(
                vni: vni, tap: tap, mtu: mtu, joinsUDP: joinsUDP, isRead: track == 0 || queue >= 0)
            if !thread.post(.add(network)) { overlay_close(tap) }
        }
    }

    /// Whether the kernel splits joined UDP packets correctly. Linux 6.2 to 6.4 accept them, but omit the UDP headers
    /// of the pieces.
    static func cutsJoinedUDP(kernel release: String) -> Bool {
        let parts = release.split(separator: ".").prefix(2).compactMap { Int($0.prefix(while: \.isNumber)) }
        return parts.count == 2 && (parts[0], parts[1]) >= (6, 5)
    }

    private static let kernel = String(cString: overlay_kernel_release())

    /// Stops serving a network; its TAP descriptor is closed.
    public func removeNetwork(vni: UInt32) { for thread in threads { thread.post(.remove(vni: vni)) } }

    func testIdlePaths() { threads[0].post(.testIdlePaths) }

    /// Has each thread call `answer` from its loop, and returns the number of calls to expect.
    func probe(_ answer: @escaping @Sendable () -> Void) -> Int { threads.count { $0.post(.probe(answer)) } }

    /// The name of the AES-256-GCM implementation in use; nil if the CPU has no AES instructions.
    public static var aesEngine: String? { AESEngineBenchmark.fastest.map { "\($0.name)" } }

    package static var engine: AESEngine? { AESEngineBenchmark.fastest }

    /// The counters as of each thread's last loop iteration.
    public func counters() -> DataplaneCounters {
        countersOfThreads().reduce(into: DataplaneCounters()) { $0.add($1) }
    }

    package func countersOfThreads() -> [DataplaneCounters] { threads.map { $0.counters() } }

    /// The status of all peers on the first track, at most one tick (250 ms) old.
    public func peers() -> [OverlayPeerStatus] { threads[0].peers() }

    /// Peers that do not respond; see ``PeerWatch``.
    public func silentPeers() -> Set<NodeID> { threads[0].silent() }

    /// Stops the threads for good and waits for them. Sessions are dropped and their keys wiped, and the socket's
    /// address is released even if this object is still referenced.
    public func stop() { end(handsOver: false) }

    /// Like ``stop()``, but returns the sessions for another process to continue. Nothing is encrypted or decrypted
    /// here afterwards.
    public func handOver() -> [PeerHandover] {
        end(handsOver: true)
        return PeerHandover.inOrder(threads.flatMap { $0.takeSessions() })
    }

    private func end(handsOver: Bool) {
        let before = phase.withLock { phase in
            defer { phase = .stopped }
            return phase
        }
        switch before {
        case .stopped: return
        case .idle: break
        case .running(let running):
            // The other sockets and queues are about to close, so steer new datagrams to the caller's socket, where the
            // next process finds them.
            if handsOver, threads.count > 1 { _ = Dataplane.steer(sockets[0], 1) }
            for (thread, shared) in zip(running, threads) {
                shared.post(.stop(handsOver: handsOver))
                pthread_join(thread, nil)
            }
        }
        for socket in sockets { overlay_close(socket) }
    }

    static func failure(_ what: String, _ status: Int32) -> Failure {
        Failure(.unavailable, "\(what): \(String(cString: strerror(-status)))")
    }
}

/// Passes a worker to its thread.
private final class WorkerReference {
    private var worker: DataplaneWorker

    init(_ worker: consuming DataplaneWorker) { self.worker = worker }

    func run() { worker.run() }
}

private func runWorker(_ context: UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? {
    guard let context else { return nil }
    // Do not inherit the starting thread's scheduling policy, which could delay frames.
    SchedulingPolicy.normal.apply()
    Unmanaged<WorkerReference>.fromOpaque(context).takeRetainedValue().run()
    return nil
}
