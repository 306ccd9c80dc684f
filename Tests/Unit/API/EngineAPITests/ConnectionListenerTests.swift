import ContainerAPI
import EngineFakes
import EnginePorts
import LinuxSystem
import NIOCore
import Testing

@Suite struct ConnectionListenerTests {
    /// NIO crashes the process if an accepted connection is dropped.
    @Test func aListenerMayEndWhileItsClientsConnect() async throws {
        for _ in 1...20 {
            try await FakeEngine.serve { engine in
                for _ in 1...50 { _ = try LocalSocket.connect(to: engine.socketPath) }
            }
        }
    }
}
