import NIOCore
import NIOPosix

/// The threads that serve all connections of this process, inbound and outbound.
public enum EventLoops {
    /// Schedules `body` on each event loop and returns without waiting.
    public static func runOnEach(_ body: @escaping @Sendable () -> Void) {
        for loop in MultiThreadedEventLoopGroup.singleton.makeIterator() { loop.execute(body) }
    }
}
