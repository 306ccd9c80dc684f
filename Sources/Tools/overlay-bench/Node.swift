import CLinux
import Glibc
import NodeNetwork
import OverlayProtocol
import Primitives

/// Runs a data path with one TAP until the file `stop` appears, then prints its counters.
func runNode(
    isFirst: Bool, bind: String, peer: String, tap: String, mtu: Int, allowsAES: Bool, threads: Int, until stop: String,
    relay: String
) {
    do {
        let node = isFirst ? 0 : 1
        guard let address = IPv4Address(bind), let other = IPv4Address(peer) else {
            throw Failure(.invalidArgument, "addresses are needed")
        }
        let socket = overlay_udp_open(address.bytes, Example.port)
        guard socket >= 0 else { throw Failure(.unavailable, "UDP socket: \(-socket)") }
        let dataplane = try Dataplane(
            identity: try Example.identity(of: node, allowsAES: allowsAES), socket: socket, threads: threads)
        try dataplane.addNetwork(vni: Example.vni, tapDescriptor: try TAPDevice.open(name: tap), mtu: mtu)
        try dataplane.start()
        var tables = try Example.tables(for: node, peer: other)
        if let relay = IPv4Address(relay) { tables.peers.append(try Example.entry(of: Example.relay, at: relay)) }
        dataplane.update(tables)
        serve(dataplane, until: stop)
    } catch {
        say("node failed: \(error)")
        exit(1)
    }
}

/// Relays between the two nodes at `peers` until the file `stop` appears.
func runRelay(peers: [String], until stop: String) {
    do {
        let socket = overlay_udp_open([0, 0, 0, 0], Example.port)
        guard socket >= 0 else { throw Failure(.unavailable, "UDP socket: \(-socket)") }
        let dataplane = try Dataplane(identity: try Example.identity(of: Example.relay), socket: socket, threads: 1)
        let entries = try peers.compactMap { IPv4Address($0) }.enumerated().map { try Example.entry(of: $0, at: $1) }
        dataplane.update(OverlayTables(peers: entries))
        try dataplane.start()
        serve(dataplane, until: stop)
    } catch {
        say("relay failed: \(error)")
        exit(1)
    }
}

private func serve(_ dataplane: Dataplane, until stop: String) {
    say("ready")
    while access(stop, F_OK) != 0 { usleep(20_000) }
    let peers = dataplane.peers()
    dataplane.stop()
    report(dataplane, peers)
}

private func report(_ dataplane: Dataplane, _ peers: [OverlayPeerStatus]) {
    let counters = dataplane.counters()
    let overlay = counters.overlay
    say("suite \(peers.first?.suite.map { "\($0)" } ?? "none") engine \(Dataplane.aesEngine ?? "none")")
    say("sealed \(overlay.framesSealed) opened \(overlay.framesOpened) arp \(overlay.arpReplies)")
    for (track, thread) in dataplane.countersOfThreads().enumerated() {
        say("thread \(track) sealed \(thread.overlay.framesSealed) opened \(thread.overlay.framesOpened)")
    }
    say(
        "tap reads \(counters.tapReads) super \(counters.superFrames) writes \(counters.tapWrites)"
            + " failed \(counters.tapWriteFailures) joined \(counters.joinedSegments)")
    say(
        "udp sent \(counters.datagramsSent) in \(counters.sendCalls) failed \(counters.sendFailures)"
            + " received \(counters.datagramsReceived) in \(counters.receiveCalls)")
    let drops = overlay.dropped.filter { $0.count > 0 }.map { "\($0.reason.rawValue)=\($0.count)" }
    say("passed \(counters.packetsPassed) drops \(drops.joined(separator: " "))")
}
