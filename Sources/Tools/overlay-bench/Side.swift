import CLinux
import Glibc
import LinuxSystem
import NodeNetwork
import OverlayProtocol
import Primitives
import Synchronization

/// One direction of the data path in isolation. Its input is in memory, so it has all CPUs to itself.
enum Side {
    /// Encrypts frames as a TAP delivers them, and sends them to an address that drops them.
    case seal
    /// Decrypts recorded datagrams into a TAP without a receiver.
    case open
}

struct SideResult: Sendable {
    var packets = 0
    var bytes = 0
    var seconds = 0.0
    var processorSeconds = 0.0
}

/// Runs one TCP stream per thread for the duration, and reports the totals.
func runSide(_ side: Side, threads: Int, seconds duration: Int, bind: String, peer: String, tap: String) {
    do {
        guard let address = IPv4Address(bind), let other = IPv4Address(peer) else {
            throw Failure(.invalidArgument, "addresses are needed")
        }
        let tables = try Example.tables(for: 0, peer: other)
        let nodes = try connected(threads, tables)
        let results = Mutex<[Result<SideResult, Failure>]>([])
        for track in 0..<threads {
            let (own, remote) = (nodes[0][track], nodes[1][track])
            try SystemThread.start(name: "\(side) \(track)") {
                let result = Result { () throws(Failure) -> SideResult in
                    let socket = overlay_udp_open(address.bytes, 0)
                    guard socket >= 0 else { throw Failure(.unavailable, "UDP socket: \(-socket)") }
                    var path = PacketPath(instance: own, socket: socket)
                    path.update(tables, now: Clock.now)
                    switch side {
                    case .seal: return seal(&path, for: duration)
                    case .open: return try open(&path, try recorded(by: remote), tap: tap, for: duration)
                    }
                }
                results.withLock { $0.append(result) }
            }
        }
        while results.withLock({ $0.count }) < threads { usleep(20_000) }
        report(side, try results.withLock { $0 }.map { try $0.get() })
    } catch {
        say("\(side) failed: \(error)")
        exit(1)
    }
}

private func report(_ side: Side, _ results: [SideResult]) {
    let packets = results.reduce(0) { $0 + Double($1.packets) / $1.seconds }
    let bits = results.reduce(0) { $0 + Double($1.bytes) * 8 / $1.seconds }
    let used = results.reduce(0) { $0 + $1.processorSeconds }
    let bytes = results.reduce(0) { $0 + $1.bytes }
    say(
        "\(side) \(results.count): \(Int(packets)) packets/s \(Int(bits / 1e6)) Mb/s processor"
            + " \(Int(used * 1e6 / Double(max(bytes, 1)) * 1e9)) us/GB")
}

/// Both nodes' instances, one per thread, with their session keys established.
private func connected(_ threads: Int, _ tables: OverlayTables) throws(Failure) -> [[OverlayInstance]] {
    var random = SystemRandomNumberGenerator()
    var nodes: [[OverlayInstance]] = []
    for node in 0..<2 {
        let identity = try Example.identity(of: node)
        let known = node == 0 ? tables : try Example.tables(for: node, peer: IPv4Address(192, 0, 2, 1))
        nodes.append(
            (0..<threads).map { track in
                var instance = OverlayInstance(identity: identity, aes: Dataplane.engine, track: track, of: threads)
                instance.onTables(known, now: Clock.now, using: &random)
                return instance
            })
    }
    // Advance the clock by a second: the first node starts its handshake within 200 ms.
    let now = Clock.now + .seconds(1)
    var directives = nodes[0][0].onTick(now: now, wall: Clock.wallTime, using: &random)
    var receiver = 1
    while !directives.isEmpty {
        var answers: [OverlayDirective] = []
        for case .sendDatagram(let bytes, _) in directives {
            answers += nodes[receiver][0].onDatagram(bytes, now: now, wall: Clock.wallTime, using: &random)
        }
        for message in nodes[receiver][0].takeMessages() {
            for track in 1..<threads { nodes[receiver][track].onMessage(message, now: now) }
        }
        (directives, receiver) = (answers, 1 - receiver)
    }
    guard nodes.allSatisfy({ $0[0].peerStatuses().allSatisfy { $0.sessionSince != nil } }) else {
        throw Failure(.internal, "the two nodes have no session")
    }
    return nodes
}

// MARK: The stream

private enum Stream {
    static let headerBytes = 14 + 20 + 20
    /// Fits an underlay MTU of 1,500 bytes.
    static let mtu = 1_418
    static let payloadBytes = mtu - 40
    /// Segments in the largest frame that a TAP delivers.
    static let segments = 47
    /// Enough frames that they do not fit into the nearest CPU caches.
    static let recordedFrames = 40

    static func network(tap: Int32) -> NetworkTAP {
        NetworkTAP(vni: Example.vni, tap: tap, mtu: mtu, joinsUDP: false)
    }

    /// Ethernet, IPv4 and TCP from one node's container to the other's.
    static func headers(from node: Int, sequence: Int, payload: Int) -> [UInt8] {
        let (from, to) = (Example.hosts[node], Example.hosts[1 - node])
        var writer = ByteWriter()
        writer.write(bytes: MACAddress(container: to).bytes)
        writer.write(bytes: MACAddress(container: from).bytes)
        writer.write(UInt32(0x0800_4500))
        writer.write(UInt16(40 + payload))
        writer.write(UInt64(0x0000_4000_4006_0000))
        writer.write(bytes: from.bytes)
        writer.write(bytes: to.bytes)
        writer.write(UInt32(40_000 << 16 | 5_201))
        writer.write(UInt32(sequence))
        writer.write(UInt32(1))
        writer.write(UInt64(0x5010_ffff_0000_0000))
        return writer.bytes
    }
}

/// Repeats `turn`, which returns the packets and bytes that it processed.
private func measure(for seconds: Int, _ turn: () -> (packets: Int, bytes: Int)) -> SideResult {
    func processorTime() -> Double {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
    var result = SideResult()
    let (start, used) = (Clock.now, processorTime())
    let end = start + .seconds(Int64(seconds))
    while Clock.now < end {
        let done = turn()
        result.packets += done.packets
        result.bytes += done.bytes
    }
    result.seconds = Double((Clock.now - start).wholeNanoseconds) / 1e9
    result.processorSeconds = processorTime() - used
    return result
}

private func seal(_ path: inout PacketPath, for seconds: Int) -> SideResult {
    let payload = Stream.segments * Stream.payloadBytes
    // struct virtio_net_hdr: needs a checksum, and TCP over IPv4 segmentation.
    var frame: [UInt8] = [1, 1]
    for value in [Stream.headerBytes, Stream.payloadBytes, 34, 16] {
        withUnsafeBytes(of: UInt16(value)) { frame += $0 }
    }
    frame += Stream.headers(from: 0, sequence: 0, payload: payload) + [UInt8](repeating: 0x5a, count: payload)
    let network = Stream.network(tap: -1)
    return measure(for: seconds) {
        let before = path.counters.overlay
        let now = Clock.now
        frame.withUnsafeMutableBytes { for _ in 0..<16 { path.forward($0, network, now: now) } }
        path.flush()
        let after = path.counters.overlay
        return (Int(after.framesSealed - before.framesSealed), Int(after.bytesSealed - before.bytesSealed))
    }
}

/// The datagrams that the other node would send for such a stream, coalesced as a socket delivers them.
private func recorded(by node: OverlayInstance) throws(Failure) -> [[UInt8]] {
    var node = node
    var sequence = 0
    var record: [[UInt8]] = []
    for _ in 0..<Stream.recordedFrames {
        var joined: [UInt8] = []
        for _ in 0..<Stream.segments {
            let headers = Stream.headers(from: 1, sequence: sequence, payload: Stream.payloadBytes)
            sequence += Stream.payloadBytes
            var datagram = [UInt8](repeating: 0, count: OverlayLimits.frontBytes) + headers
            datagram += [UInt8](repeating: 0x5a, count: Stream.payloadBytes + OverlayLimits.tagBytes)
            let length = datagram.withUnsafeMutableBytes {
                node.seal(
                    $0, frameLength: $0.count - OverlayLimits.overheadBytes, vni: Example.vni, checksum: .pending,
                    to: 0,
                    now: Clock.now)
            }
            guard length == datagram.count else { throw Failure(.internal, "the other node seals nothing") }
            joined += datagram
        }
        record.append(joined)
    }
    return record
}

private func open(
    _ path: inout PacketPath, _ record: [[UInt8]], tap name: String, for seconds: Int
) throws(Failure) -> SideResult {
    let tap = try TAPDevice.open(name: name, persistent: true, hasQueues: true)
    guard overlay_tap_prepare(tap) >= 0 else { throw Failure(.unavailable, "\(name) takes no offloads") }
    path.add(Stream.network(tap: tap))
    let fresh = path.instance
    let step = Stream.mtu + 14 + OverlayLimits.overheadBytes
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: step * Stream.segments, alignment: 64)
    defer { buffer.deallocate() }
    let count = record.count * Stream.segments
    var isWhole = true
    let result = measure(for: seconds) {
        // Reset the instance, which would otherwise reject the same datagrams as replays.
        path.instance = fresh
        for joined in record {
            let now = Clock.now
            buffer.copyBytes(from: joined)
            for offset in stride(from: 0, to: buffer.count, by: step) {
                path.open(UnsafeMutableRawBufferPointer(rebasing: buffer[offset..<offset + step]), now: now)
            }
            path.endReception()
        }
        let opened = path.counters.overlay
        isWhole = isWhole && opened.framesOpened == UInt64(count)
        return (count, Int(opened.bytesOpened))
    }
    let counters = path.counters
    guard isWhole, counters.tapWriteFailures == 0 else {
        let drops = counters.overlay.dropped.filter { $0.count > 0 }
        throw Failure(.internal, "not all was carried: \(drops), \(counters.tapWriteFailures) writes failed")
    }
    return result
}
