import EngineAPI
import LinuxSystem
import NIOCore

/// A local socket that forwards to a client's `ssh-agent`. Only root may connect.
final class AgentSocket: Sendable {
    let path: String
    private let serving: Task<Void, Never>

    /// - Parameter forward: handles one connection.
    init(
        at path: String,
        _ forward: @escaping @Sendable (NIOAsyncChannel<ByteBuffer, ByteBuffer>) async throws -> Void
    ) async throws {
        self.path = path
        let socket = try LocalSocket(at: path, mode: 0o600)
        let listener = try await ConnectionListener(try socket.descriptor.duplicate().release()) { channel in
            channel.eventLoop.makeCompletedFuture {
                try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
            }
        } handle: {
            try? await forward($0)
        }
        serving = Task { try? await listener.run() }
    }

    func close() {
        serving.cancel()
        try? File.remove(path)
    }
}
