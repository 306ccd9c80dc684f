import CLinux
import ClusterModel
import Glibc
import Primitives
import Testing

@testable import NodeNetwork
@testable import OverlayProtocol

@Suite struct ThreadTests {
    @Test func `The thread count follows the CPU count, and an explicit count is validated`() throws {
        let expected = [1: 1, 2: 1, 3: 1, 4: 2, 8: 4, 16: 8, 128: 8]
        for (processors, threads) in expected { #expect(OverlayThreads.fitting(processors: processors) == threads) }
        #expect(try OverlayThreads.number("3") == 3)
        for text in ["0", "9", "-1", "two", ""] {
            #expect(throws: Failure.self, "\(text)") { try OverlayThreads.number(text) }
        }
    }

    /// A UDP port with several sockets, as in the data path, and a socket that sends to it.
    private struct Port {
        let sockets: [Int32]
        let sender: Int32
        private let address = UnsafeMutableRawPointer.allocate(byteCount: 32, alignment: 8)
        private let addressBytes: UInt32

        init(sockets count: Int) throws {
            let loopback: [UInt8] = [127, 0, 0, 1]
            let first = overlay_udp_open(loopback, 0)
            sockets = [first] + (1..<count).map { _ in overlay_udp_join(first) }
            sender = overlay_udp_open(loopback, 0)
            try #require(sender >= 0 && sockets.allSatisfy { $0 >= 0 })
            var name = sockaddr_in()
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            let status = withUnsafeMutablePointer(to: &name) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(first, $0, &length) }
            }
            try #require(status == 0)
            addressBytes = UInt32(
                overlay_udp_address(AF_INET, loopback, 4, UInt16(bigEndian: name.sin_port), address))
        }

        func close() {
            for socket in sockets + [sender] { overlay_close(socket) }
            address.deallocate()
        }

        /// Sends the datagrams one by one, and returns how many each socket received.
        func received(_ datagrams: [[UInt8]]) -> [Int] {
            for datagram in datagrams {
                datagram.withUnsafeBytes { bytes in
                    var item = overlay_send(
                        base: bytes.baseAddress, length: UInt32(bytes.count), segment_bytes: 0,
                        address: UnsafeRawPointer(address), address_bytes: addressBytes)
                    #expect(overlay_udp_send(sender, &item, 1) == 1)
                }
            }
            return sockets.map { socket in
                var buffer = [UInt8](repeating: 0, count: 2_000)
                return buffer.withUnsafeMutableBytes { memory in
                    var slot = overlay_receive(
                        base: memory.baseAddress, capacity: UInt32(memory.count), length: 0, segment_bytes: 0,
                        truncated: 0, source_port: 0, source_is_ipv6: 0, source_high: 0, source_low: 0)
                    var count = 0
                    while overlay_udp_receive(socket, &slot, 1) == 1 { count += 1 }
                    return count
                }
            }
        }
    }

    @Test func `Datagrams are steered to their track's socket, or all to the first with one track`() throws {
        let port = try Port(sockets: 3)
        defer { port.close() }
        var datagrams: [[UInt8]] = (0..<12).map { [2, 3, 0, UInt8($0 % 4)] + [UInt8](repeating: 7, count: 60) }
        datagrams.append([2])
        #expect(overlay_udp_steer(port.sockets[0], Int32(OverlayLimits.trackOffset), 3) == 0)
        #expect(port.received(datagrams) == [7, 3, 3], "there is no fourth, and one is too short")
        #expect(overlay_udp_steer(port.sockets[0], Int32(OverlayLimits.trackOffset), 1) == 0)
        #expect(port.received(datagrams) == [13, 0, 0])
    }

    @Test func `A parcel holds packets in order, up to its capacity`() {
        let parcel = Parcel()
        let packet = [UInt8](repeating: 1, count: 60_000)
        let added = (0..<6).count { _ in packet.withUnsafeBytes { parcel.add($0, .datagram(from: nil)) } }
        #expect(added == 4 && parcel.count == 4)
        #expect([2, 3].withUnsafeBytes { parcel.add($0, .frame(vni: 7)) })
        var lengths: [Int] = []
        var networks: [UInt32] = []
        parcel.forEach { packet, kind in
            lengths.append(packet.count)
            if case .frame(let vni) = kind { networks.append(vni) }
        }
        #expect(lengths == [60_000, 60_000, 60_000, 60_000, 16] && networks == [7])
    }

    @Test func `A thread's mailbox limits queued parcels and coalesces consecutive table updates`() throws {
        let thread = DataplaneShared(wakeup: overlay_wakeup_open())
        let taken = (0..<DataplaneLimits.waitingParcels + 3).count { _ in thread.post(.parcel(Parcel())) }
        #expect(taken == DataplaneLimits.waitingParcels && thread.hasMail)
        #expect(thread.takeCommands().count == taken && !thread.hasMail)
        #expect(thread.post(.parcel(Parcel())))
        for _ in 0..<3 { thread.post(.tables(OverlayTables())) }
        #expect(thread.takeCommands().count == 2)
        let key = try #require(PublicKey(bytes: [UInt8](repeating: 1, count: 32)))
        thread.post(.tables(OverlayTables()))
        thread.post(.message(TrackMessage(node: NodeID(value: 1), publicKey: key, content: .call(7))))
        for _ in 0..<3 { thread.post(.tables(OverlayTables())) }
        #expect(thread.takeCommands().count == 3, "the message may be about a peer that the first ones name")
    }
}
