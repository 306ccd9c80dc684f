import ClusterModel
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct InnerPortsTests {
    private static func table(_ ports: [BoundPort]) -> PortTable {
        var table = PortTable()
        table.ports = ports.map { port in
            PortTranslation(
                protocol: port.protocol, port: port.number, binding: port.binding, innerPort: port.number,
                targets: [PortTranslation.Target(address: IPv4Address(10, 0, 1, 2), port: 80)])
        }
        return table
    }

    private static func loopback(_ numbers: UInt16...) -> [BoundPort] {
        numbers.map { BoundPort(protocol: .tcp, number: $0, binding: .ipv4(IPv4Address(127, 0, 0, 1))) }
    }

    private func given(_ table: PortTable) -> [UInt16: UInt16] {
        Dictionary(uniqueKeysWithValues: table.ports.map { ($0.port, $0.innerPort) })
    }

    @Test func `A port keeps its inner port while other ports are added and removed`() {
        var numbers = InnerPorts()
        #expect(given(numbers.assign(Self.table(Self.loopback(3001)))) == [3001: 20_000])
        numbers.hostFollowed(relaysChanged: false)
        #expect(given(numbers.assign(Self.table(Self.loopback(3000, 3001)))) == [3000: 20_001, 3001: 20_000])
        numbers.hostFollowed(relaysChanged: false)
        #expect(given(numbers.assign(Self.table(Self.loopback(3001)))) == [3001: 20_000])
    }

    @Test func `An inner port is reused only after the host rules and the relays are updated`() {
        var numbers = InnerPorts(in: 20_000...20_001)
        _ = numbers.assign(Self.table(Self.loopback(1)))
        numbers.hostFollowed(relaysChanged: false)
        // The host's rules could not be replaced, so they still map port 1 to 20000.
        #expect(given(numbers.assign(Self.table(Self.loopback(2)))) == [2: 20_001])
        #expect(given(numbers.assign(Self.table(Self.loopback(2, 3)))) == [2: 20_001])
        numbers.hostFollowed(relaysChanged: true)
        #expect(given(numbers.assign(Self.table(Self.loopback(2, 3)))) == [2: 20_001], "a relay may lead there")
        numbers.relaysFollowed(numbers.round)
        numbers.hostFollowed(relaysChanged: false)
        #expect(given(numbers.assign(Self.table(Self.loopback(2, 3)))) == [2: 20_001, 3: 20_000])
    }

    @Test func `Inner ports are recovered from the host rules and relays after a restart`() {
        let ports =
            [BoundPort(protocol: .tcp, number: 80), BoundPort(protocol: .udp, number: 80, binding: .allIPv6)]
            + Self.loopback(3001, 3002)
        var numbers = InnerPorts()
        _ = numbers.assign(Self.table(Self.loopback(1, 2, 3)))
        let before = numbers.assign(Self.table(ports))
        #expect(before.ports.map(\.innerPort) == [80, 20_003, 20_004, 20_005])
        var next = InnerPorts(PortRules(Rulesets.host(before)), relays: before.relays)
        // One port is added at the front, and one was removed in the meantime.
        let after = next.assign(Self.table(Self.loopback(4) + ports.dropLast()))
        #expect(after.ports.map(\.innerPort) == [20_000, 80, 20_003, 20_004])
        #expect(next.former.values.contains(20_005))
    }

    /// The current port mappings in the kernel and in the network process.
    private struct Ways {
        var host = PortRules(PortTable())
        var node = PortTable()
        var relays: [PortRelay: UInt16] = [:]

        /// Published ports whose traffic reaches the target of a different port.
        var wrong: [String] {
            let led = host.led.map { ($0.key, $0.value) }
            let relayed = relays.map { relay, number in
                let kind: PortProtocol = relay.transport == .tcp ? .tcp : .udp
                return (BoundPort(protocol: kind, number: relay.port, binding: .ipv6(relay.address)), number)
            }
            return (led + relayed).flatMap { port, number in
                node.ports.filter { $0.protocol == port.protocol && $0.innerPort == number }
                    .filter { !$0.hostPort.covers(port) }.map { "\(port.title) leads to \($0.hostPort.title)" }
            }
        }
    }

    private static let all: [BoundPort] = {
        let numbers: [UInt16] = [80, 81, 20_000, 20_001, 20_002]
        let addresses = [nil, "0.0.0.0", "127.0.0.1", "10.0.0.1", "::", "::1"]
        let bindings = addresses.compactMap { HostBinding($0) }
        return [PortProtocol.tcp, .udp].flatMap { kind in
            numbers.flatMap { number in bindings.map { BoundPort(protocol: kind, number: number, binding: $0) } }
        }
    }()

    @Test(arguments: 0..<60 as Range<UInt64>)
    func `An inner port never reaches the wrong target, in any order of rule updates`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        // A small range, so that each number is reused often.
        let range: ClosedRange<UInt16> = 20_000...20_015
        var (numbers, ways, duties) = (InnerPorts(in: range), Ways(), [PortRelay: UInt16]())
        // The node's rules are not read back after a restart, so they must be replaced first, as the daemon always
        // does.
        var isRestarted = false
        for step in 0..<120 {
            let published = Self.all.filter { _ in Int.random(in: 0..<6, using: &random) == 0 }
            let wanted = numbers.assign(Self.table(published))
            var isDone = true
            for isHost in !isRestarted && Bool.random(using: &random) ? [true, false] : [false, true] {
                isDone = Int.random(in: 0..<4, using: &random) > 0
                if !isDone { break }
                if isHost { ways.host = PortRules(wanted) } else { ways.node = wanted }
                try #require(ways.wrong.isEmpty, "seed \(seed), step \(step)")
            }
            if isDone {
                numbers.hostFollowed(relaysChanged: duties.contains { wanted.relays[$0.key] != $0.value })
                (duties, isRestarted) = (wanted.relays, false)
            }
            if Bool.random(using: &random) {
                ways.relays = duties
                numbers.relaysFollowed(numbers.round)
                try #require(ways.wrong.isEmpty, "relays, seed \(seed), step \(step)")
            }
            if Int.random(in: 0..<10, using: &random) == 0 {
                (duties, isRestarted) = (ways.relays, true)
                numbers = InnerPorts(ways.host, relays: duties, in: range)
            }
        }
    }
}
