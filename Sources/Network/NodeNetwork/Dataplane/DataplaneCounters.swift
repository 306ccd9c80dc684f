public import OverlayProtocol

/// The data path's counters since it started.
public struct DataplaneCounters: Hashable, Sendable {
    /// Frames, bytes, handshakes and every drop with its reason.
    public var overlay = OverlayCounters()
    public var tapReads: UInt64 = 0
    /// TAP reads that returned more than one packet.
    public var superFrames: UInt64 = 0
    public var tapWrites: UInt64 = 0
    public var tapWriteFailures: UInt64 = 0
    /// Received segments that were coalesced with others into one TAP write.
    public var joinedSegments: UInt64 = 0
    public var datagramsSent: UInt64 = 0
    public var sendCalls: UInt64 = 0
    /// Datagrams that were not sent: refused by the kernel or too large.
    public var sendFailures: UInt64 = 0
    public var datagramsReceived: UInt64 = 0
    public var receiveCalls: UInt64 = 0
    /// TAPs that were dropped because their interface was removed while open.
    public var tapsLost: UInt64 = 0
    /// Frames and datagrams that one thread passed to another.
    public var packetsPassed: UInt64 = 0

    public init() {}

    /// Adds another thread's counters.
    mutating func add(_ other: DataplaneCounters) {
        overlay.add(other.overlay)
        tapReads += other.tapReads
        superFrames += other.superFrames
        tapWrites += other.tapWrites
        tapWriteFailures += other.tapWriteFailures
        joinedSegments += other.joinedSegments
        datagramsSent += other.datagramsSent
        sendCalls += other.sendCalls
        sendFailures += other.sendFailures
        datagramsReceived += other.datagramsReceived
        receiveCalls += other.receiveCalls
        tapsLost += other.tapsLost
        packetsPassed += other.packetsPassed
    }
}
