/// Sizes and timers for measuring paths and for splitting frames. Datagram sizes exclude the IP and UDP headers.
enum PathLimits {
    /// Datagrams of this size are assumed to pass every path: with all headers they stay below IPv4's 576 bytes.
    static let smallestDatagramBytes = 512
    /// The reserved byte of the VXLAN header whose lowest bit says that the sender understands probes and pieces.
    static let markOffset = 1

    // MARK: Probes

    /// A path is measured for this long after its last frame.
    static let usedTime: Duration = .seconds(30)
    /// Interval of rounds on a new path, and on one that has carried a large frame since the last round.
    static let busyInterval: Duration = .seconds(1)
    static let idleInterval: Duration = .seconds(10)
    /// A path counts as new for this many rounds.
    static let firstRounds = 10
    static let roundTimeout: Duration = .seconds(2)
    /// How long after the small probe's answer those of the padded ones may still arrive.
    static let reorderTime: Duration = .milliseconds(100)
    /// Rounds in a row that must lose the padded probe, but not the small one, before a path counts as narrower. With
    /// 1 % of loss each way, that happens by chance once in 10^10 rounds.
    static let missesToNarrow = 6
    /// A round of a search divides the remaining range into this many parts.
    static let searchParts = 8
    /// Round trip and loss are computed over this many rounds.
    static let recordedRounds = 100
    static let roundsPerTick = 50

    // MARK: Tests of idle paths

    /// A path is reported as working for this long after the peer was last heard.
    static let confirmedTime: Duration = .seconds(3)
    /// A test skips peers that were heard within this time. They stay confirmed while the check waits for the others.
    static let retestTime: Duration = .milliseconds(1_500)
    /// Below ``OverlayLimits/initiationsPerTick``, so that no peer seems silent because its handshake is still queued.
    static let testsAtOnce = 32

    // MARK: Pieces

    /// Incomplete frames per peer and track. A further one displaces the oldest.
    static let partialFrames = 32
    static let partialFrameTime: Duration = .seconds(2)
}
