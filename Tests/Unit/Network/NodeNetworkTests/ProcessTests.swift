import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import ProcessKeeping
import Synchronization
import Testing

@testable import NodeNetwork

@Suite struct ProcessTests {
    static func duties() throws -> [NetworkDuty] {
        let keys = try #require(KeyPair(secretBytes: [UInt8](repeating: 7, count: 32)))
        let network = NetworkID(value: 3)
        let dual = DualSubnet(try #require(IPv4Network("172.20.0.0/16")), try #require(IPv6Network("fd20::/64")))
        return [
            .membership(
                .init(
                    cluster: ClusterID(value: 1), node: NodeID(value: 2), underlayAddress: "192.0.2.1",
                    dataPathPort: 4789, keys: keys)),
            .view(Example.view), .tap(vni: 4097, mtu: 1398),
            .container(
                ServedContainer(
                    task: TaskID(value: 9), networks: [network, Example.shop], upstreams: ["192.0.2.53"],
                    links: ["db": "store", "cache": "redis"], search: ["corp.example", "lan"])),
            .localNames([
                LocalNames(
                    network: network, name: "back", isInternal: true, isHidden: false,
                    entries: [.init(address: IPv4Address(172, 18, 0, 2), names: ["db", "store"])]),
                LocalNames(
                    network: Example.shop, name: "six", isInternal: false, isHidden: false,
                    entries: [
                        .init(address: IPv4Address(172, 20, 0, 2), names: ["web"], givenIPv6: IPv6Address("fd20::99")),
                        .init(address: IPv4Address(172, 20, 0, 3), names: ["app"]),
                    ], dualSubnet: dual),
            ]),
            .upstreams(["192.0.2.53", "2001:db8::53"]),
            .relay(PortRelay(.udp, 514, at: IPv6Address(value: 1)), port: 20_000),
        ]
    }

    @Test func `Every duty round-trips, and truncated or unknown ones are rejected`() throws {
        for duty in try Self.duties() {
            let bytes = duty.bytes
            let read = try NetworkDuty(name: duty.name, bytes: bytes)
            #expect(read.name == duty.name && read.bytes == bytes)
            for length in 0..<bytes.count {
                #expect(throws: DecodeError.self) {
                    try NetworkDuty(name: duty.name, bytes: Array(bytes.prefix(length)))
                }
            }
        }
        #expect(throws: DecodeError.self) { try NetworkDuty(name: "weather", bytes: []) }
    }

    @Test func `Container duties are ordered after the name tables and the membership`() throws {
        let names = try Self.duties().map(\.name).sorted(by: DutyName.precedes)
        #expect(names.suffix(3).prefix(2) == [DutyName.membership, DutyName.container(TaskID(value: 9))])
    }

    @Test func `Messages round-trip, and another version is rejected`() throws {
        var counters = NetworkCounters()
        counters.values = ["frames_sealed": 3, "dropped_replayed": 1]
        let record = DutyRecord(name: "tap 4097", content: .inline([1, 2]))
        let requests: [ProcessRequest] = [
            .take(record), .take(DutyRecord(name: "view", content: .attached)), .drop("view"), .list, .count(7), .end,
            .handOver, .inherit,
        ]
        for request in requests { #expect(try ProcessRequest(bytes: request.bytes) == request) }
        let replies: [ProcessReply] = [
            .duty(record), .listed(program: FileIdentity(device: 1, inode: 2)), .counted(7, counters), .failed("why"),
            .refused("view", "why"), .unreachable([]), .unreachable([Example.node, Example.other]),
        ]
        for reply in replies { #expect(try ProcessReply(bytes: reply.bytes) == reply) }
        var newer = ProcessRequest.list.bytes
        newer[1] += 1
        #expect(throws: DecodeError.self) { try ProcessRequest(bytes: newer) }
    }

    @Test func `Restarts back off exponentially, and a long run resets the backoff`() {
        var pace = RestartBackoff()
        var now = Instant(nanoseconds: 0)
        var pauses: [Duration] = []
        for _ in 0..<9 {
            pace.onStart(at: now)
            pauses.append(pace.onEnd(at: now))
        }
        #expect(pauses[0] == .zero && pauses[1] == .milliseconds(50) && pauses[2] == .milliseconds(100))
        #expect(pauses[8] == .seconds(5))
        pace.onStart(at: now)
        now = now + .seconds(10)
        #expect(pace.onEnd(at: now) == .zero)
    }

    // MARK: swarmd's side

    private static func process(
        _ report: @escaping @Sendable (String) -> Void = { _ in }
    ) throws -> NetworkProcess { try NetworkProcess(folder: "/nowhere", cgroup: nil, report: report) }

    @Test func `A counters request is sent after all earlier duty changes`() async throws {
        let process = try Self.process()
        process.take(.upstreams(["192.0.2.53"]))
        process.take(.tap(vni: 4097, mtu: 1398))
        #expect(process.nextRequest()?.name == DutyName.tap(4097))
        async let answer = process.counters()
        // Wait until the counters request is pending. No duty has changed since the last `nextRequest`.
        while process.demand.nextDeadline == nil { await Task.yield() }
        process.drop(DutyName.tap(4097))
        #expect(process.nextRequest(holding: DutyName.upstreams)?.name == DutyName.tap(4097))
        #expect(process.nextRequest(holding: DutyName.upstreams) == nil)
        #expect(process.nextRequest()?.name == DutyName.upstreams)
        guard case .count(let number)? = process.nextRequest() else { throw Failure(.internal, "no question") }
        process.answer(number, NetworkCounters())
        let counters = try await answer
        #expect(counters == NetworkCounters())
    }

    /// The socket stays open while any reference to it exists, and would be reported as ready forever.
    @Test func `The socket of an exited process is no longer polled`() async throws {
        let reports = AsyncStream.makeStream(of: String.self)
        let process = try Self.process { reports.continuation.yield($0) }
        let pair = try MessageSocket.makePair()
        let link = NetworkProcess.Link(socket: ProcessSocket(pair.first), child: nil)
        ProcessSocket(pair.second).shutDown()
        try SystemThread.start(name: "talk") { process.talk(.init(link: link, isCurrent: true)) }
        for await report in reports.stream where report.contains("has ended") { break }
        #expect(try process.events.wait(timeoutMilliseconds: 0).isEmpty)
        await process.close()
        withExtendedLifetime(link) {}
    }

    /// The old process may take seconds to exit, and carries nothing meanwhile.
    @Test func `A successor gets its membership without waiting for the old process`() throws {
        let process = try Self.process()
        let old = try MessageSocket.makePair()
        let new = try MessageSocket.makePair()
        let former = NetworkProcess.Link(socket: ProcessSocket(old.first), child: nil)
        let link = NetworkProcess.Link(socket: ProcessSocket(new.first), child: nil)
        let (silent, successor) = (ProcessSocket(old.second), ProcessSocket(new.second))
        process.take(try #require(Self.duties().first { $0.name == DutyName.membership }))
        try successor.send(ProcessReply.counted(0, NetworkCounters()).bytes)
        try process.handOver(from: former, to: link)
        func next(_ socket: ProcessSocket) throws -> ProcessRequest {
            guard let message = try socket.receive(waits: false) else { throw Failure(.internal, "no request") }
            return try ProcessRequest(bytes: message.bytes)
        }
        #expect(try next(successor) == .inherit)
        #expect(try next(successor) == .count(0))
        guard case .take(let record) = try next(successor) else { throw Failure(.internal, "no duty") }
        #expect(record.name == DutyName.membership)
        #expect(try next(silent) == .handOver)
    }

    @Test func `A duty too large for the socket is rejected, and the others are sent`() throws {
        let reports = Mutex<[String]>([])
        let process = try Self.process { text in reports.withLock { $0.append(text) } }
        let pair = try MessageSocket.makePair()
        // The smallest buffer that the kernel allows, so that a long message does not fit.
        var size: Int32 = 1
        setsockopt(pair.first.descriptor.number, SOL_SOCKET, SO_SNDBUF, &size, socklen_t(MemoryLayout<Int32>.size))
        let other = ProcessSocket(pair.second)
        let link = NetworkProcess.Link(socket: ProcessSocket(pair.first), child: nil)
        process.take(.localNames([]))
        process.take(.upstreams((0..<3_000).map { "2001:db8::\($0)" }))
        process.take(.view(NetworkView(networks: [], endpoints: [], peers: [])))
        for round in 1...2 {
            try process.tellAll(link)
            #expect(process.refusals.count == 1 && process.refusals[0].contains("upstreams"), "\(process.refusals)")
            #expect(reports.withLock { $0 } == process.refusals, "told once")
            if round == 1 { process.resendRejectedDuties() }
        }
        for name in [DutyName.localNames, DutyName.view] {
            guard let message = try other.receive(waits: false),
                case .take(let record) = try ProcessRequest(bytes: message.bytes)
            else { throw Failure(.internal, "no \(name)") }
            #expect(record.name == name)
        }
        process.take(.upstreams([]))
        try process.tellAll(link)
        #expect(process.refusals.isEmpty)
    }

    @Test func `Rejections and failures of the network process are reported once`() throws {
        let reports = Mutex<[String]>([])
        let process = try Self.process { text in reports.withLock { $0.append(text) } }
        process.take(.tap(vni: 4097, mtu: 1398))
        _ = process.nextRequest()
        func hear(_ reply: ProcessReply) { process.hear(.init(bytes: reply.bytes, descriptors: [])) }
        for _ in 0..<2 {
            hear(.refused("tap 4097", "no such device"))
            hear(.refused("tap 9", "of one that has been withdrawn"))
        }
        for _ in 0..<2 {
            hear(.failed("the data path has ended"))
            process.note(nil)
        }
        #expect(process.refusals.count == 1 && process.refusals[0].contains("\"tap 4097\": no such device"))
        #expect(reports.withLock { $0 } == process.refusals + ["the data path has ended"])
        process.resendRejectedDuties()
        #expect(process.nextRequest()?.name == "tap 4097")
        #expect(process.refusals.isEmpty)
        guard case .drop("tap 9")? = process.nextRequest() else { throw Failure(.internal, "not given up") }
        process.note("the data path has ended", at: Clock.now + .seconds(ProcessLimits.silenceSeconds))
        #expect(reports.withLock { $0.count } == 3)
    }

    /// Until then, the relay's target port must not be reassigned.
    @Test func `A rejected relay stays flagged until rejected duties are resent`() throws {
        let process = try Self.process()
        process.refuse(DutyName.tap(4097), "no memory")
        #expect(!process.refusesRelays)
        process.refuse(DutyName.relay(PortRelay(.tcp, 80, at: IPv6Address(value: 0))), "no memory")
        #expect(process.refusesRelays)
        process.resendRejectedDuties()
        while process.nextRequest() != nil {}
        #expect(!process.refusesRelays)
    }

    /// All containers' packets depend on this process, even while containers saturate the CPUs.
    @Test func `The network process gets its own cgroup with a high CPU weight`() throws {
        var template = Array("/tmp/swarm-groups-XXXXXX".utf8CString)
        let root = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(root) }
        try File.createFolders(root + "/network")
        // The files that the kernel would create.
        for (file, text) in [
            ("cgroup.controllers", "cpu memory"), ("cgroup.subtree_control", ""), ("network/cgroup.procs", ""),
            ("network/cpu.weight", "100"),
        ] { try File.replace(root + "/" + file, with: Array(text.utf8)) }
        KeptProcess.place(4_711, in: Cgroup(layout: .unified(root: root), path: "network"))
        #expect(try File.readText(root + "/network/cgroup.procs") == "4711")
        #expect(Int(try File.readText(root + "/network/cpu.weight")) ?? 0 > 500)
    }

    @Test func `The previous process receives the duty changes sent to a failed successor`() throws {
        let process = try Self.process()
        for vni: UInt32 in 1...4 { process.take(.tap(vni: vni, mtu: 1398)) }
        while process.nextRequest() != nil {}
        process.drop("tap 1")
        let known = process.known
        process.drop("tap 2")
        process.take(.tap(vni: 3, mtu: 1298))
        while process.nextRequest() != nil {}
        process.tellChanges(since: known)
        var names: [String] = []
        while let word = process.nextRequest() { names.append(word.name ?? "question") }
        #expect(names == ["tap 1", "tap 2", "tap 3"])
    }
}

extension NetworkProcess.Word {
    fileprivate var name: String? {
        switch self {
        case .take(let name, _, _), .drop(let name): name
        case .count: nil
        }
    }
}
