import NIOCore
import NIOPosix

/// The threads that serve all connections of this process, inbound and outbound.
public enum EventLoops {
    /// The loop that serves only links, so that Raft's heartbeats never queue behind the nodes' sessions. Its thread
    /// starts at the first use.
    static var ofLinks: any EventLoop { linkGroup.next() }
    private static let linkGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    /// Schedules `body` on each event loop and returns without waiting.
    public static func runOnEach(_ body: @escaping @Sendable () -> Void) {
        for loop in MultiThreadedEventLoopGroup.singleton.makeIterator() { loop.execute(body) }
        ofLinks.execute(body)
    }
}
