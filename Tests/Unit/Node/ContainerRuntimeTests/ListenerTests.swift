import Primitives
import Testing

@testable import ContainerRuntime

@Suite struct ListenerTests {
    private let ipv4 = """
          sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
           0: 00000000:0001 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2201 1
           1: 0100007F:0002 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2202 1
           2: 0200000A:0003 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2203 1
           3: 0201000A:0004 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2204 1
           4: 0200000A:0050 0300000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 2205 1
           5: 0200000A:0051 0300000A:C350 06 00000000:00000000 00:00000000 00000000     0        0 0 1
           6: 0200000A:0052 0400000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 2206 1
        """
    private let ipv6 = """
          sl  local_address                         remote_address                        st tx_queue
           0: 00000000000000000000000000000000:0005 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 2207 1
           1: 00000000000000000000000000000000:0006 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 2208 1
           2: 00000000000000000000000001000000:0007 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 2209 1
           3: 0000000000000000FFFF00000200000A:0008 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 2210 1
           4: 0000000000000000FFFF00000200000A:0053 0000000000000000FFFF00000300000A:C350 01 0:0 0:0 0 0 0 2211 1
        """

    private var entries: [SocketTable.Entry] { [ipv4, ipv6, ""].flatMap(SocketTable.entries) }

    @Test func onlyListenersAtTheClientsAddressCount() {
        let listeners = entries.filter(\.isListening)
        let reachable = listeners.filter { $0.accepts(at: [IPv4Address(10, 0, 0, 2)]) }
        #expect(listeners.count == 8)
        #expect(reachable.map(\.port) == [1, 3, 5, 6, 8])
    }

    /// Port 81 has only a finished connection. The others of the table stand for the container's own, outgoing ones.
    @Test func aClientIsAnUnfinishedConnectionToAServedPort() {
        #expect(!SocketTable.hasClient(among: entries, at: [81]))
        #expect(SocketTable.hasClient(among: entries, at: [83]))
        let halfClosed = SocketTable.entries(in: "heading\n0: 0200000A:0001 0300000A:C350 08 0:0")
        #expect(SocketTable.hasClient(among: entries + halfClosed, at: []))
    }

    @Test func openConnectionsAreFoundByTheirPeer() {
        let open = entries.filter { $0.isOpen(to: [IPv4Address(10, 0, 0, 3)]) }
        #expect(open.map(\.port) == [80, 83])
    }
}
