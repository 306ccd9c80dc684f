import Glibc
import LinuxSystem
import Testing

@Suite(.enabled(if: getuid() == 0, "namespaces need root")) struct NeighbourSocketTests {
    @Test func `A socket is created in another socket's network namespace without moving the thread`() throws {
        let found = try SystemThread.runWithOwnDescriptors(name: "neighbours") { Result { try Self.connect() } }
        #expect(try found.get() == [true, true])
    }

    /// Connects to a listener in a namespace that the thread has already left.
    private static func connect() throws -> [Bool] {
        let home = try File.open("/proc/thread-self/ns/net", O_RDONLY)
        try Namespaces.network.unshare()
        try Loopback.bringUp()
        let listener = try InternetSocket.listenTCP("127.0.0.1", port: 0)
        let port = try InternetSocket.port(of: listener)
        try Namespaces.network.enter(home)
        let client = try InternetSocket.connect("127.0.0.1", port: port, isStream: true, beside: listener)
        var polled = pollfd(fd: listener.number, events: Int16(POLLIN), revents: 0)
        let isCalled = poll(&polled, 1, 10_000) == 1 && client.number >= 0
        let now = try File.open("/proc/thread-self/ns/net", O_RDONLY)
        return [isCalled, try FileIdentity(now) == FileIdentity(home)]
    }
}
