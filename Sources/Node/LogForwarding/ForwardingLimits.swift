import NIOCore
import Primitives

enum ForwardingLimits {
    static let connectTimeout = TimeAmount.seconds(10)
    /// Reconnect if a collector accepts nothing for this long.
    static let sendTimeout = Duration.seconds(30)
    static let retry = Backoff(first: .milliseconds(500), ceiling: .seconds(30))
    /// How often the sent position is saved. If the daemon is killed, lines after it are sent again.
    static let markPeriod = Duration.seconds(1)
    /// When a container is removed, its remaining lines are dropped once the collector has accepted none for this long.
    static let farewell = Duration.seconds(10)
    /// Retry interval while a datagram socket's queue is full.
    static let queueRetryInterval = Duration.milliseconds(20)
}
