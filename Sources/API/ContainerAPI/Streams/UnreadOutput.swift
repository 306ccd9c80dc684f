import EnginePorts
import LinuxSystem
import NIOCore

/// Passes on the output that the kernel still holds when a program's channel closes.
///
/// NIO closes both directions when a write fails, so input that the program no longer takes would cost its last output.
final class UnreadOutput: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private static let pieceBytes = 64 << 10
    /// A duplicate of the channel's descriptor, with which it shares the non-blocking mode.
    private var source: SharedDescriptor?
    private var context: ChannelHandlerContext?

    init(_ source: SharedDescriptor) { self.source = source }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { (self.context, source) = (nil, nil) }

    func channelInactive(context: ChannelHandlerContext) {
        drain()
        source = nil
        context.fireChannelInactive()
    }

    /// Reads what is available now, regardless of backpressure.
    func drain() {
        guard let source, let context else { return }
        var count = 0
        while count < EngineLimits.bytesInTransit,
            let bytes = try? source.descriptor.read(upTo: UnreadOutput.pieceBytes), !bytes.isEmpty
        {
            count += bytes.count
            context.fireChannelRead(wrapInboundOut(ByteBuffer(bytes: bytes)))
        }
    }
}
