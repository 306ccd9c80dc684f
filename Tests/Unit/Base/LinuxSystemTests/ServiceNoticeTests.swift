import Foundation
import Glibc
import Testing

@testable import LinuxSystem

@Suite struct ServiceNoticeTests {
    /// systemd and other supervisors use either a socket path or a name in the abstract namespace.
    @Test(arguments: [false, true])
    func theReadyNotificationReachesPathAndAbstractSockets(isAbstract: Bool) throws {
        let name = "notice-\(UUID().uuidString)"
        let path = isAbstract ? "@" + name : FileManager.default.temporaryDirectory.appendingPathComponent(name).path
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        var bytes = Array(path.utf8)
        if isAbstract { bytes[0] = 0 }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: bytes) }
        let socket = OwnedDescriptor(
            adopting: try checked(Glibc.socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)))
        let number = socket.number
        let length = socklen_t(MemoryLayout<sa_family_t>.size + bytes.count + (isAbstract ? 0 : 1))
        _ = try checked(
            withUnsafePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(number, $0, length) }
            })
        defer { if !isAbstract { unlink(path) } }
        try ServiceNotice.send("READY=1", to: path)
        var received = [UInt8](repeating: 0, count: 64)
        let count = recv(number, &received, received.count, Int32(MSG_DONTWAIT))
        #expect(String(decoding: received.prefix(max(0, count)), as: UTF8.self) == "READY=1")
    }
}
