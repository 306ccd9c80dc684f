import CLinux
import ClusterModel
package import OverlayProtocol
package import Primitives

/// A TAP of one network, as one thread serves it.
package struct NetworkTAP: Sendable {
    let vni: UInt32
    /// The thread's own descriptor.
    let tap: Int32
    let mtu: Int
    /// Whether the kernel can split joined UDP packets.
    let joinsUDP: Bool
    /// Whether the descriptor is a queue that this thread reads. Otherwise another thread reads it, and this one only
    /// writes.
    let isRead: Bool

    package init(vni: UInt32, tap: Int32, mtu: Int, joinsUDP: Bool, isRead: Bool = true) {
        self.vni = vni
        self.tap = tap
        self.mtu = mtu
        self.joinsUDP = joinsUDP
        self.isRead = isRead
    }

    var largestFrameBytes: Int { mtu + IPv4Layout.ethernetBytes }
}

/// One thread's in-memory packet processing: TAP frames become datagrams, and datagrams become TAP frames.
///
/// It is a struct so that exclusive access is checked at compile time. A class would check it at run time for each
/// packet.
package struct PacketPath: ~Copyable {
    package var instance: OverlayInstance
    private(set) var networks: [UInt32: NetworkTAP] = [:]
    /// Counters that both this type and `DataplaneWorker` update.
    var figures = DataplaneCounters()
    private var random = SystemRandomNumberGenerator()
    private var batch: SendBatch
    /// The instance's count of changes when `batch` got its endpoints.
    private var endpointChanges: UInt64 = 0
    private var coalescer = Coalescer()
    /// All threads of the node by track, including this one.
    private let threads: [DataplaneShared]
    /// The parcel being filled for each thread.
    private var parcels: [Parcel?]

    /// - Parameter features: the socket's features, as `overlay_udp_prepare` returns them.
    init(instance: OverlayInstance, socket: Int32, features: Int32, threads: [DataplaneShared]) {
        self.instance = instance
        self.threads = threads
        parcels = threads.map { _ in nil }
        batch = SendBatch(
            socket: socket, family: overlay_udp_family(socket),
            canSegment: Int(features) & Int(OVERLAY_UDP_SEGMENT) != 0)
    }

    /// For a thread that only receives packets of its own track.
    package init(instance: OverlayInstance, socket: Int32) {
        let features = overlay_udp_prepare(socket, Int32(DataplaneLimits.socketBufferBytes))
        self.init(instance: instance, socket: socket, features: features, threads: [])
    }

    package var counters: DataplaneCounters {
        var all = figures
        all.overlay = instance.counters
        all.tapWrites = coalescer.writes
        all.tapWriteFailures = coalescer.failedWrites
        all.joinedSegments = coalescer.joinedSegments
        all.datagramsSent = batch.datagrams
        all.sendCalls = batch.calls
        all.sendFailures = batch.failedDatagrams
        return all
    }

    // MARK: Changes

    package mutating func add(_ network: NetworkTAP) { networks[network.vni] = network }

    mutating func remove(_ vni: UInt32) -> NetworkTAP? { networks.removeValue(forKey: vni) }

    package mutating func update(_ tables: OverlayTables, now: Instant) {
        batch.flush()
        instance.onTables(tables, now: now, using: &random)
        loadEndpoints()
    }

    private mutating func loadEndpoints() {
        endpointChanges = instance.endpointChanges
        batch.setEndpoints((0..<instance.peerCount).map { instance.endpoint(ofPeer: $0) })
    }

    mutating func tick(now: Instant, wall: Timestamp) {
        perform(instance.onTick(now: now, wall: wall, using: &random))
    }

    mutating func hear(_ message: TrackMessage, now: Instant) {
        instance.onMessage(message, now: now)
        perform(instance.takeDirectives())
    }

    mutating func call(_ peers: [PeerCall], now: Instant) {
        for peer in peers { instance.call(peer, now: now) }
        perform(instance.takeDirectives())
    }

    mutating func testIdlePaths(now: Instant) {
        instance.testIdlePaths(now: now)
        perform(instance.takeDirectives())
    }

    mutating func measurePaths(_ statuses: [OverlayPeerStatus], silent: Set<NodeID>, now: Instant) {
        guard let largest = networks.values.map(\.largestFrameBytes).max() else { return }
        let frameBytes = min(largest, DataplaneLimits.bytesPerItem - OverlayLimits.overheadBytes)
        instance.measurePaths(statuses, silent: silent, frameBytes: frameBytes, now: now)
        // Tell the other tracks about new limits, even if no probe is due.
        perform([])
        for probe in instance.takeDirectives() {
            // Send each probe alone, because virtual links pass or drop a segmented send as a whole.
            batch.flush()
            perform([probe])
        }
        batch.flush()
    }

    private mutating func perform(_ directives: [OverlayDirective]) {
        // Distribute new keys before sending anything, because a peer may use them as soon as it has our message.
        for message in instance.takeMessages() {
            let isFirst = instance.track == 0
            for (track, thread) in threads.enumerated() where (track == 0) != isFirst { thread.post(.message(message)) }
        }
        if endpointChanges != instance.endpointChanges { loadEndpoints() }
        for directive in directives {
            switch directive {
            case .sendDatagram(let bytes, let endpoint): batch.append(bytes, to: endpoint)
            case .writeFrame(let bytes, let vni, let checksum):
                guard let network = networks[vni] else { continue }
                var frame = bytes
                frame.withUnsafeMutableBytes {
                    write($0, checksum, to: network)
                    coalescer.flush()
                }
            }
        }
    }

    /// Sends all pending parcels and datagrams.
    package mutating func flush() {
        for track in parcels.indices { hand(over: track) }
        batch.flush()
    }

    // MARK: Other threads' packets

    private mutating func pass(_ packet: UnsafeRawBufferPointer, _ kind: Parcel.Kind, to track: Int) {
        if parcels[track]?.add(packet, kind) == true { return }
        hand(over: track)
        let parcel = Parcel()
        if parcel.add(packet, kind) { parcels[track] = parcel }
    }

    private mutating func hand(over track: Int) {
        guard let parcel = parcels[track] else { return }
        parcels[track] = nil
        figures.packetsPassed += UInt64(parcel.count)
        if !threads[track].post(.parcel(parcel)) { instance.countDrop(.queueFull, parcel.count) }
    }

    mutating func take(_ parcel: Parcel, now: Instant) {
        parcel.forEach { packet, kind in
            switch kind {
            case .frame(let vni):
                if let network = networks[vni] {
                    forward(packet, network, now: now)
                } else {
                    instance.countDrop(.unknownNetwork)
                }
            case .datagram(let source): open(packet, from: source, now: now)
            }
        }
        endReception()
    }

    // MARK: TAP to peers

    /// Forwards the result of one TAP read, including its virtio header.
    package mutating func forward(
        _ read: UnsafeMutableRawBufferPointer, _ network: NetworkTAP, now: Instant
    ) {
        guard let header = VirtioHeader(UnsafeRawBufferPointer(read)) else {
            instance.countDrop(.malformed)
            return
        }
        let frame = UnsafeMutableRawBufferPointer(rebasing: read[VirtioHeader.byteCount...])
        switch instance.decide(UnsafeRawBufferPointer(frame), vni: network.vni) {
        case .drop: return
        case .reply(var reply):
            reply.withUnsafeMutableBytes { coalescer.writeAlone($0, VirtioHeader(), tap: network.tap) }
        case .forward(let peer):
            let track = instance.sealingTrack(ofPeer: peer, now: now)
            if track != instance.track {
                pass(UnsafeRawBufferPointer(read), .frame(vni: network.vni), to: track)
            } else if header.segmentation == .none {
                sendWhole(frame, header, network, peer: peer, now: now)
            } else {
                sendSegments(UnsafeRawBufferPointer(frame), header, network, peer: peer, now: now)
            }
        }
    }

    private mutating func sendWhole(
        _ frame: UnsafeMutableRawBufferPointer, _ header: VirtioHeader, _ network: NetworkTAP, peer: Int,
        now: Instant
    ) {
        guard frame.count <= network.largestFrameBytes else {
            instance.countDrop(.tooLarge)
            return
        }
        var checksum = InnerChecksum.complete
        if let pending = header.pendingChecksum {
            if let layout = IPv4Layout(UnsafeRawBufferPointer(frame)), pending.start == layout.transportOffset,
                pending.offset == layout.checksumOffset
            {
                checksum = .pending
            } else if !Checksum.complete(frame, start: pending.start, offset: pending.offset) {
                instance.countDrop(.malformed)
                return
            }
        }
        let room = batch.room(frame.count + OverlayLimits.overheadBytes + OverlayLimits.relayTrailerBytes)
        UnsafeMutableRawBufferPointer(rebasing: room[OverlayLimits.frontBytes...])
            .copyMemory(from: UnsafeRawBufferPointer(frame))
        let length = instance.seal(
            room, frameLength: frame.count, vni: network.vni, checksum: checksum, to: peer, now: now)
        if let length { commit(room, length: length, peer: peer) } else { perform(instance.takeDirectives()) }
    }

    private mutating func sendSegments(
        _ frame: UnsafeRawBufferPointer, _ header: VirtioHeader, _ network: NetworkTAP, peer: Int, now: Instant
    ) {
        if let plan = SuperFrame(header, frame, pathFrameBytes: instance.largestWholeFrame(toPeer: peer)) {
            send(plan, of: frame, network, peer: peer, now: now)
        } else if let plan = IPv6SuperFrame(header, frame) {
            send(plan, of: frame, network, peer: peer, now: now)
        } else {
            instance.countDrop(.malformed)
        }
    }

    @inline(__always)
    private mutating func send(
        _ plan: some SegmentedFrame, of frame: UnsafeRawBufferPointer, _ network: NetworkTAP, peer: Int,
        now: Instant
    ) {
        guard plan.largestSegmentBytes <= network.largestFrameBytes else {
            instance.countDrop(.tooLarge, plan.count)
            return
        }
        figures.superFrames += 1
        for index in 0..<plan.count {
            let room = batch.room(
                plan.largestSegmentBytes + OverlayLimits.overheadBytes + OverlayLimits.relayTrailerBytes)
            let output = UnsafeMutableRawBufferPointer(rebasing: room[OverlayLimits.frontBytes...])
            let segment = plan.write(index, of: frame, to: output)
            let length = instance.seal(
                room, frameLength: segment, vni: network.vni, checksum: plan.checksum, to: peer, now: now)
            if let length { commit(room, length: length, peer: peer) } else { perform(instance.takeDirectives()) }
        }
    }

    @inline(__always)
    private mutating func commit(_ room: UnsafeMutableRawBufferPointer, length: Int, peer: Int) {
        if let next = instance.address(room, length: length, to: peer) { batch.commit(next.length, peer: next.peer) }
    }

    // MARK: Peers to TAP

    /// Decrypts a datagram in place, or relays it. Its memory must stay valid until ``endReception()``.
    package mutating func open(
        _ datagram: UnsafeMutableRawBufferPointer, from endpoint: UnderlayEndpoint? = nil, now: Instant
    ) {
        // The kernel steers datagrams to their threads, except for those queued before steering was set up, and those
        // that it coalesced with another track's.
        if threads.count > 1, let track = OverlayInstance.track(of: UnsafeRawBufferPointer(datagram)),
            track != instance.track, track < threads.count
        {
            return pass(UnsafeRawBufferPointer(datagram), .datagram(from: endpoint), to: track)
        }
        figures.datagramsReceived += 1
        switch instance.receive(datagram, from: endpoint, now: now) {
        case .nothing: return
        case .forward(let peer):
            batch.room(datagram.count).copyMemory(from: UnsafeRawBufferPointer(datagram))
            batch.commit(datagram.count, peer: peer)
        case .own(let length, let source):
            openOwn(UnsafeMutableRawBufferPointer(rebasing: datagram[..<length]), over: source, now: now)
        }
    }

    @inline(__always)
    private mutating func openOwn(_ datagram: UnsafeMutableRawBufferPointer, over source: PeerRoute?, now: Instant) {
        switch instance.open(datagram, over: source, now: now) {
        // A frame that was joined from pieces must not fall behind the next ones.
        case .nothing: perform(instance.takeDirectives())
        case .handshake: instance.onHandshake(Array(datagram), over: source, now: now, using: &random)
        case .frame(let range, let vni, let checksum):
            guard let network = networks[vni] else {
                instance.countDrop(.unknownNetwork)
                return
            }
            write(UnsafeMutableRawBufferPointer(rebasing: datagram[range]), checksum, to: network)
        }
    }

    /// Flushes the coalescer, and carries out the directives that the datagrams caused.
    package mutating func endReception() {
        coalescer.flush()
        perform(instance.takeDirectives())
    }

    @inline(__always)
    private mutating func write(
        _ frame: UnsafeMutableRawBufferPointer, _ checksum: InnerChecksum, to network: NetworkTAP
    ) {
        let isTaken = coalescer.add(frame, checksum: checksum, tap: network.tap, joinsUDP: network.joinsUDP)
        if !isTaken { instance.countDrop(.malformed) }
    }
}
