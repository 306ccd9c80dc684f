import ClusterModel
import Primitives
import Testing

@testable import LocalContainers
@testable import NodeDaemon

@Suite struct ReservedPortsTests {
    private let first = TaskID(value: 1)
    private let second = TaskID(value: 2)
    private let now = Instant(nanoseconds: 1_000_000_000)

    /// A range serves one container per port, for example `-p 8000-8001:80` twice.
    @Test func `A port stays reserved for its container until it is released or expires`() {
        var ports = ReservedPorts()
        ports.promise(8000, to: first, now: now)
        #expect(ports.taken(besides: first, now: now) == [])
        #expect(ports.taken(besides: second, now: now) == [8000] && ports.taken(now: now) == [8000])
        ports.promise(8001, to: second, now: now)
        ports.forget(those: first)
        #expect(ports.taken(now: now) == [8001])
        #expect(ports.taken(now: now + .seconds(LocalNetworkLimits.portSeconds)) == [])
    }
}
