import EnginePorts
package import NIOCore

/// Backpressure for TLS connections. They accept writes without limit and the disk is faster than encryption, so most
/// of a large response would pile up in memory.
package struct TLSBackpressure {
    package let eventLoop: any EventLoop
    private var unsent = 0

    package init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    package mutating func wait(after bytes: ByteBuffer) async throws {
        unsent += bytes.readableBytes
        guard unsent >= EngineLimits.unsentBytes else { return }
        try await eventLoop.submit {}.get()
        unsent = 0
    }
}
