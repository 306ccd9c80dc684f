import NIOCore
import NIOHTTP1

extension ChannelPipeline.SynchronousOperations {
    /// Adds a handler after the connection's request decoder.
    ///
    /// - Parameter handler: receives the encoder's context, for writing raw bytes that bypass the encoder.
    func addRequestHandler(_ handler: (ChannelHandlerContext) -> some ChannelHandler) throws {
        let encoder = try context(handlerType: HTTPResponseEncoder.self)
        let decoder = try self.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        try addHandler(handler(encoder), position: .after(decoder))
    }
}
