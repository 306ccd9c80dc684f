import FoundationEssentials
import GRPCCore
import LinuxSystem
import NIOCore
import NIOPosix
import Primitives
import SwiftProtobuf

extension BuildKitServer {
    /// Runs a session that is tunnelled through a gRPC call. Clients that build several targets from one directory
    /// share one such session.
    func carry(
        _ id: String, _ pieces: RPCAsyncSequence<BuildKitPiece, any Error>, to writer: RPCWriter<BuildKitPiece>
    ) async throws {
        let number = try await openSession(id).descriptor.duplicate().release()
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .withConnectedSocket(number) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
                }
            }
        try await channel.executeThenClose { sent, received in
            // When either direction ends, close both.
            try await withWatchdog {
                for try await piece in pieces { try await received.write(ByteBuffer(bytes: piece.data)) }
            } watchdog: {
                for try await piece in sent {
                    try await writer.write(.with { $0.data = Data(piece.readableBytesView) })
                }
            }
        }
    }
}
