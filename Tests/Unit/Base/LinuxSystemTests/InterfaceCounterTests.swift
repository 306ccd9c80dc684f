import Glibc
import Testing

@testable import LinuxSystem

@Suite struct InterfaceCounterTests {
    @Test func receiveAndTransmitCountersAreParsed() {
        let text = """
            Inter-|   Receive                                                |  Transmit
             face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
                lo:       0       0    0    0    0     0          0         0        0       0    0    0    0     0       0          0
              eth0:18446744073709551615 2 3 4 0 0 0 9 5 6 7 8 0 0 0 0
              eth1: 1 2 3

            """
        let found = InterfaceCounters.all(in: Array(text.utf8))
        #expect(found.map(\.name) == ["lo", "eth0"])
        #expect(found[1].received == .init(bytes: .max, packets: 2, errors: 3, drops: 4))
        #expect(found[1].sent == .init(bytes: 5, packets: 6, errors: 7, drops: 8))
        #expect(InterfaceCounters.all(in: []).isEmpty)
    }

    @Test func theKernelsOwnFileIsRead() throws {
        #expect(try InterfaceCounters.all(ofProcess: getpid()).contains { $0.name == "lo" })
    }
}
