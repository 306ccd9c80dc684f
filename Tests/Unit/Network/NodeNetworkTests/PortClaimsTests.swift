import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

extension NodeNetwork {
    fileprivate func add(_ local: LocalTask) { tasks[local.task.id] = local }
}

@Suite struct PortClaimsTests {
    private static let loopback = IPv4Address(127, 0, 0, 1)
    private let all = BoundPort(protocol: .tcp, number: 8080, binding: .allIPv4)
    private let local = BoundPort(protocol: .tcp, number: 8080, binding: .ipv4(loopback))

    /// A service's port 8080, on all addresses or on one.
    private func ports(at address: String? = nil) -> PortTable {
        var view = Example.view
        for index in view.endpoints.indices { view.endpoints[index].ports[0].hostAddress = address }
        return PortTable(view: view, node: Example.node, tasks: Example.tasks)
    }

    /// Simulates the polling of listeners, advancing the clock by the poll interval each time.
    private struct Looks {
        var claims = PortClaims()
        var now = Instant(nanoseconds: 0)

        mutating func look(_ table: PortTable, _ listeners: Set<BoundPort>?) -> PortTable {
            now = now + .seconds(NetworkLimits.listenerPollSeconds)
            return claims.claim(table, now: now) { _ in listeners }
        }
    }

    @Test func `A host port stays with its first owner, a host process or a service`() {
        var looks = Looks()
        let left = Rulesets.host(looks.look(ports(), [all]))
        #expect(looks.claims.holders == [all: .program(.there)])
        #expect(left.contains("prerouting fib daddr type local tcp dport { 8080 } accept") && !left.contains("dnat"))
        #expect(PortClaims(rules: left).holders == looks.claims.holders)

        looks = Looks()
        let led = looks.look(ports(), [local])
        let text = Rulesets.host(led)
        #expect(
            text.contains(
                """
                add rule ip swarm output ip daddr . tcp dport { 127.0.0.1 . 8080 } accept
                add rule ip swarm output fib daddr type local dnat ip addr . port to tcp dport \
                map { 8080 : 169.254.57.2 . 8080 }
                """))
        // The port belongs to the service from now on, even after a daemon restart.
        #expect(looks.look(ports(), [all]) == led)
        var next = Looks(claims: PortClaims(rules: text))
        #expect(next.claims.holders == looks.claims.holders && next.look(ports(), [all]) == led)
    }

    @Test func `A service keeps its port against a host process during task replacement and a grace period`() {
        func table(_ change: (inout NetworkEndpoint) -> Void) -> PortTable {
            var view = Example.view
            // One replica.
            view.endpoints.removeAll { $0.node == Example.other }
            for index in view.endpoints.indices { change(&view.endpoints[index]) }
            return PortTable(view: view, node: Example.node, tasks: Example.tasks)
        }
        let looksUntilForgotten = NetworkLimits.releasedPortSeconds / NetworkLimits.listenerPollSeconds + 1
        let serving = table { _ in }
        var looks = Looks()
        let led = looks.look(serving, [])
        // A stop-first update: the next task is known, but pulling its image may take long.
        let starting = table { $0.isServing = false }
        for _ in 0..<looksUntilForgotten { #expect(looks.look(starting, [all]).ports.isEmpty) }
        #expect(looks.look(serving, [all]) == led)
        // After a crash there is no task for a while.
        for _ in 0..<3 { #expect(looks.look(PortTable(), [all]).ports.isEmpty) }
        #expect(looks.look(serving, [all]) == led)

        // If the service preserves client addresses, a task on another node does not hold the port here.
        let elsewhere = table { ($0.node, $0.keepsClientAddress) = (Example.other, true) }
        for _ in 0..<looksUntilForgotten { _ = looks.look(elsewhere, [all]) }
        #expect(looks.claims.holders.isEmpty)
        #expect(looks.look(serving, [all]).ports.map(\.isForeign) == [true])
    }

    @Test func `A port on one address is left to a host process that listens on that address`() {
        var looks = Looks()
        let left = Rulesets.host(looks.look(ports(at: "127.0.0.1"), [all]))
        #expect(left.contains("output ip daddr . tcp dport { 127.0.0.1 . 8080 } accept") && !left.contains("dnat"))
        #expect(PortClaims(rules: left).holders == [local: .program(.there)])
        looks = Looks()
        let other = BoundPort(protocol: .tcp, number: 8080, binding: .ipv4(IPv4Address(192, 0, 2, 1)))
        let led = Rulesets.host(looks.look(ports(at: "127.0.0.1"), [other]))
        #expect(led.contains("output dnat ip addr . port to ip daddr . tcp dport map { 127.0.0.1 . 8080 :"))
    }

    @Test func `Port ownership is decided separately for IPv4 and IPv6`() {
        var looks = Looks()
        let apart = BoundPort(protocol: .tcp, number: 8080, binding: .allIPv6)
        let led = looks.look(ports(), [apart])
        #expect(led.ports.map(\.isForeign) == [false] && led.ports.map(\.foreignAddresses) == [[]])
        #expect(Array(led.relays.values) == [8080])
        // A program that listens on all addresses also holds the IPv6 ones.
        looks = Looks()
        #expect(looks.look(ports(), [BoundPort(protocol: .tcp, number: 8080)]).relays.isEmpty)
        // An IPv6 address needs no rules: the relay's socket determines who owns the port.
        looks = Looks()
        let relayed = looks.look(ports(at: "::1"), nil)
        #expect(relayed.relays.count == 1 && looks.claims.holders.isEmpty)
    }

    @Test func `Port claims do not change while the listeners cannot be read`() {
        var looks = Looks()
        #expect(looks.look(ports(), nil).ports.isEmpty)
        #expect(looks.look(ports(), [all]).ports.map(\.isForeign) == [true])
        for _ in 0..<3 { #expect(looks.look(ports(), nil).ports.map(\.isForeign) == [true]) }
        looks = Looks()
        let led = looks.look(ports(), [])
        #expect(led.ports.map(\.isForeign) == [false] && looks.look(ports(), nil) == led)
    }

    @Test func `A restarting host process keeps its port unless two consecutive polls miss it`() {
        var looks = Looks()
        _ = looks.look(ports(), [all])
        for _ in 0..<3 {
            #expect(looks.look(ports(), []).ports.map(\.isForeign) == [true])
            // Many service changes may arrive between two polls.
            #expect(looks.claims.claim(ports(), now: looks.now) { _ in [] }.ports.map(\.isForeign) == [true])
            #expect(looks.look(ports(), [all]).ports.map(\.isForeign) == [true])
        }
        _ = looks.look(ports(), [])
        #expect(looks.look(ports(), [local]).ports.map(\.foreignAddresses) == [[Self.loopback]])
        // The same applies to a single address that the program has released.
        #expect(looks.look(ports(), []).ports.map(\.foreignAddresses) == [[Self.loopback]])
        #expect(looks.look(ports(), [local]).ports.map(\.foreignAddresses) == [[Self.loopback]])
        #expect(looks.look(ports(), []).ports.map(\.foreignAddresses) == [[Self.loopback]])
        #expect(looks.look(ports(), []).ports.map(\.foreignAddresses) == [[]])
        #expect(looks.look(ports(), [local]).ports.map(\.foreignAddresses) == [[]])
    }

    @Test func `Port conflicts with host processes are reported`() {
        func conflicts(_ looks: Looks, _ sockets: Result<[BoundPort], Errno>) -> [String] {
            let found = sockets.map { $0.map { BoundSocket(port: $0, inode: 7) } }
            return looks.claims.conflicts(ports(), [.tcp: found]) { $0.isEmpty ? nil : "nginx (pid 7)" }
        }
        var looks = Looks()
        _ = looks.look(ports(), nil)
        #expect(conflicts(looks, .failure(.fileTooLarge)).first?.contains("is not published yet") == true)
        _ = looks.look(ports(), [all])
        #expect(
            conflicts(looks, .success([all])) == [
                "port 8080/tcp of this node is in use by nginx (pid 7): the service cannot publish it here until it is free"
            ])
        #expect(conflicts(looks, .success([])).first?.contains("was just released by another program") == true)
        looks = Looks()
        _ = looks.look(ports(), [local])
        let apart =
            "port 127.0.0.1:8080/tcp of this node is in use by nginx (pid 7): the service cannot publish it "
            + "here until it is free"
        #expect(conflicts(looks, .success([local])) == [apart] && conflicts(looks, .failure(.fileTooLarge)).isEmpty)
        let released = "port 127.0.0.1:8080/tcp of this node was just released"
        #expect(conflicts(looks, .success([])).first?.hasPrefix(released) == true)
        let vain =
            "port 8080/tcp of this node is forwarded to the containers that publish it, but nginx (pid 7) also "
            + "listens on it: clients cannot reach that program"
        #expect(conflicts(looks, .success([all])) == [apart, vain])
        looks = Looks()
        _ = looks.look(ports(), [])
        #expect(conflicts(looks, .success([])).isEmpty && conflicts(looks, .success([all])) == [vain])
    }

    @Test func `A container's host port blocks a host-mode task, but not an ingress task`() async throws {
        let network = NodeNetwork(runFolder: "/nowhere/network")
        func task(_ mode: PublishMode) -> LocalTask {
            Example.task(21, ports: [PortConfig(targetPort: 80, publishedPort: 8080, mode: mode)])
        }
        var other = Example.task(30, ports: [PortConfig(targetPort: 80, publishedPort: 8080, mode: .host)])
        other.task.name = "db"
        other.place = .plain(LocalContainer(task: other.task, endpoints: []))
        await network.add(other)
        await #expect(throws: Failure.self) { try await network.checkPorts(of: task(.host)) }
        try await network.checkPorts(of: task(.ingress))

        let table = PortTable(
            view: Example.view, node: Example.node, tasks: Example.tasks.merging([other.task.id: other]) { $1 })
        #expect(table.ports.isEmpty)
        #expect(table.containerPorts == [BoundPort(protocol: .tcp, number: 8080): "container db"])
    }

    @Test func `A prepared task gets a host-mode port after the task of its service that it replaces`() async throws {
        let network = NodeNetwork(runFolder: "/nowhere/network")
        let ports = [PortConfig(targetPort: 80, publishedPort: 8080, mode: .host)]
        var (old, new) = (Example.task(21, ports: ports), Example.task(22, ports: ports))
        (old.place, new.place) = (.lone(IPv4Address(172, 30, 0, 2)), .lone(IPv4Address(172, 30, 0, 3)))
        new.awaitsStart = true
        #expect(new.conflicts(with: old) == false)
        var stranger = new
        stranger.task.serviceID = ServiceID(value: 99)
        #expect(stranger.conflicts(with: old))

        let table = PortTable(view: nil, node: nil, tasks: [old.task.id: old, new.task.id: new])
        #expect(table.ports.flatMap(\.targets).map(\.address) == [IPv4Address(172, 30, 0, 2)])
        await network.add(old)
        await network.add(new)
        let refusal = await #expect(throws: Failure.self) { try await network.takePorts(for: new.task.id) }
        #expect(refusal?.code == .alreadyExists)
    }

    @Test func `Bound sockets are parsed from procfs, and overlap as in the kernel`() {
        let first = """
              sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
               0: 00000000:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 19
               1: 0100007F:2382 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 20
               2: 0100007F:1F91 0100007F:1F90 01 00000000:00000000 00:00000000 00000000     0        0 21
            """
        let zeros = String(repeating: "0", count: 32)
        let none = "\(zeros):0000 0A 0:0 0:0 0 0 0"
        let second = """
              sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
               0: 0000000000000000FFFF00000100007F:1F92 \(none) 22
               1: \(zeros):1F90 \(none) 23
               2: \(zeros):1F93 \(none) 24
               3: 00000000000000000000000001000000:1F94 \(none) 25
            """
        let sockets = BoundSocket.all(first, second, .tcp)
        #expect(sockets.map(\.inode) == [19, 20, 22, 23, 24, 25])
        #expect(
            sockets.map { $0.port.binding.place($0.port.number) } == [
                "0.0.0.0:8080", "127.0.0.1:9090", "127.0.0.1:8082",
                // nginx has one socket per address family.
                "[::]:8080", "0.0.0.0:8083", "[::1]:8084",
            ])
        #expect(sockets.map(\.port.binding)[3...4] == [.allIPv6, .everywhere])
        #expect(BoundSocket.all(first, second, .tcp, ipv6Only: [24]).map(\.port.binding)[4] == .allIPv6)
        let other = BoundPort(protocol: .tcp, number: 8080, binding: .ipv4(IPv4Address(192, 0, 2, 1)))
        #expect(all.covers(local) && !local.covers(all) && local.overlaps(all) && !local.overlaps(other))
        #expect(!all.overlaps(BoundPort(protocol: .udp, number: 8080)))
    }

    @Test(.enabled(if: File.exists("/proc/net/if_inet6"), "the kernel has no IPv6"))
    func `An IPv6 wildcard socket also holds the IPv4 port unless IPV6_V6ONLY is set`() throws {
        /// Listens on a free port.
        func port(isIPv6Only: Bool) throws -> BoundPort {
            let socket = OwnedDescriptor(adopting: Glibc.socket(AF_INET6, Int32(SOCK_STREAM.rawValue), 0))
            var option: Int32 = isIPv6Only ? 1 : 0
            let size = socklen_t(MemoryLayout<Int32>.size)
            var status = stat()
            let results = [
                setsockopt(socket.number, Int32(IPPROTO_IPV6), IPV6_V6ONLY, &option, size), listen(socket.number, 1),
                fstat(socket.number, &status),
            ]
            try #require(results == [0, 0, 0])
            let sockets = try BoundSocket.all(.tcp)
            return try #require(sockets.first { $0.inode == UInt64(status.st_ino) }).port
        }
        #expect(try port(isIPv6Only: false).binding == .everywhere)
        #expect(try port(isIPv6Only: true).binding == .allIPv6)
    }
}
