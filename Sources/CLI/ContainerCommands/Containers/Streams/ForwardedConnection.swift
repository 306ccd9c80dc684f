import ByteStreams
import Glibc
import LinuxSystem
import NIOCore
import Operations
import StackClient
import SwarmClient
import Synchronization

/// Copies one connection of a forwarded port. Each direction ends by itself, and a loss resets the local client.
final class ForwardedConnection: Sendable {
    private let client: any Channel
    private let hasSentAll = Atomic(false)
    private let hasReceivedAll = Atomic(false)

    init(_ client: any Channel) { self.client = client }

    func copy(
        _ received: NIOAsyncChannelInboundStream<ByteBuffer>, _ sender: NIOAsyncChannelOutboundWriter<ByteBuffer>,
        _ connection: inout EngineConnection
    ) async throws {
        let daemon: EngineConnection.Sender = connection.sender
        await resetOnClose(true)
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await self.send(received, to: daemon) }
            if try await receiveFrames(&connection, sender) { return }
            // A reset by the client needs no message.
            guard client.isActive || hasSentAll.load(ordering: .sequentiallyConsistent) else { return }
            try? await client.awaitWrites()
            await awaitReader()
            await resetOnClose(true)
            try? await client.close()
            throw CommandFailure("a connection was reset by the container, or lost on the way to it")
        }
    }

    private func send(
        _ received: NIOAsyncChannelInboundStream<ByteBuffer>, to daemon: EngineConnection.Sender
    ) async throws {
        var (isLost, isReset) = (false, false)
        do {
            // Reading goes on after a loss, because the client may read its answer only once it has written everything.
            for try await bytes in received where !isLost {
                do { try await daemon.send(ForwardedConnection.frame(bytes)) } catch {
                    isLost = true
                }
            }
            // A failed write ends the input without an error.
            isReset = !client.isActive && !hasReceivedAll.load(ordering: .sequentiallyConsistent)
        } catch { isReset = true }
        guard !isLost, !Task.isCancelled else { return }
        guard !isReset else { return try await daemon.finish() }
        hasSentAll.store(true, ordering: .sequentiallyConsistent)
        try await daemon.send(ForwardedConnection.frame(ByteBuffer()))
    }

    private static func frame(_ content: ByteBuffer) -> ByteBuffer {
        // The header of stream 0 is the length in eight bytes.
        var frame = ByteBuffer(integer: UInt64(content.readableBytes))
        frame.writeImmutableBuffer(content)
        return frame
    }

    /// - Returns: whether both directions were complete when the daemon closed the connection.
    private func receiveFrames(
        _ connection: inout EngineConnection, _ sender: NIOAsyncChannelOutboundWriter<ByteBuffer>
    ) async throws -> Bool {
        var frames = OutputFrames()
        while true {
            let bytes: ByteBuffer?
            do { bytes = try await connection.next() } catch { return false }
            guard let bytes else { return frames.hasEnded && hasSentAll.load(ordering: .sequentiallyConsistent) }
            let hadEnded = frames.hasEnded
            let pieces = frames.add(bytes)
            for piece in pieces where piece.stream == 1 { try await sender.write(piece.bytes) }
            if frames.hasEnded, !hadEnded { try await endOutput(sender) }
            if pieces.contains(where: { $0.stream != 1 }) { return false }
        }
    }

    private func endOutput(_ sender: NIOAsyncChannelOutboundWriter<ByteBuffer>) async throws {
        try await client.awaitWrites()
        await resetOnClose(false)
        hasReceivedAll.store(true, ordering: .sequentiallyConsistent)
        sender.finish()
    }

    /// The kernel also does this if this process is killed.
    private func resetOnClose(_ isOn: Bool) async {
        guard let socket = client as? any SocketOptionProvider else { return }
        try? await socket.setSoLinger(linger(l_onoff: isOn ? 1 : 0, l_linger: 0)).get()
    }

    /// Waits while the client takes what the kernel holds for it, which a reset would discard.
    private func awaitReader() async {
        var (last, since) = (0, ContinuousClock.now)
        while !Task.isCancelled, since.duration(to: .now) < .seconds(CommandLimits.lastOutputSeconds) {
            let count = try? await client.eventLoop.submit { [client] in
                try client.pipeline.syncOperations.withUnsafeTransportIfAvailable { (socket: NIOBSDSocket.Handle) in
                    try sendQueueBytes(on: socket)
                }
            }.get()
            guard let count, count > 0 else { return }
            if count != last { (last, since) = (count, .now) }
            try? await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}
