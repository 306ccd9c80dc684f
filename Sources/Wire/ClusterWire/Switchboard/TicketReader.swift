import Glibc
import NIOCore

/// Hands an accepted connection to the ``Switchboard`` if it begins with a ticket instead of TLS; otherwise leaves the
/// pipeline. ``LinkRecognizer`` closes a connection whose ticket stays incomplete.
final class TicketReader: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let switchboard: Switchboard
    private var held: ByteBuffer?

    init(_ switchboard: Switchboard) { self.switchboard = switchboard }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        held.setOrWriteImmutableBuffer(unwrapInboundIn(data))
        guard var bytes = held.take() else { return }
        guard zip(bytes.readableBytesView, Preface.ticket).allSatisfy({ $0 == $1 }) else {
            context.fireChannelRead(wrapInboundOut(bytes))
            return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
        guard let head = bytes.readBytes(length: Preface.ticket.count + SwitchboardLimits.ticketBytes) else {
            held = bytes
            return
        }
        let socket = context.channel.withSocket { fcntl($0, F_DUPFD_CLOEXEC, 3) }
        // The duplicate keeps the connection open. TLS comes after this handler, so it sends no alert.
        context.close(promise: nil)
        guard let socket, socket >= 0 else { return }
        switchboard.present(Array(head.dropFirst(Preface.ticket.count)), .init(socket: socket, early: bytes))
    }
}
