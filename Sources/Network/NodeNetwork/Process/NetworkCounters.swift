import ClusterModel
import OverlayProtocol

/// The counters of the data path and the resolver since their process started, by metric name.
public struct NetworkCounters: Hashable, Sendable {
    public var values: [String: UInt64] = [:]
    var paths: [PathReading] = []
    /// ``AssignmentsAnswer/droppedTasks``.
    var droppedTasks: [TaskID] = []

    public init() {}

    /// Dropped frames and datagrams by reason; empty if there is no data path.
    public var dropped: [String: UInt64] {
        let prefix = NetworkCounters.dropped
        let drops = values.filter { $0.key.hasPrefix(prefix) }
        return Dictionary(uniqueKeysWithValues: drops.map { (String($0.key.dropFirst(prefix.count)), $0.value) })
    }

    /// Datagrams that the kernel refused to send.
    public var failedSends: UInt64? { values["send_failures"] }

    static let dropped = "dropped_"

    init(_ counters: DataplaneCounters, sessions: Int) {
        let overlay = counters.overlay
        values = [
            "sessions": UInt64(sessions),
            "frames_sealed": overlay.framesSealed, "frames_opened": overlay.framesOpened,
            "bytes_sealed": overlay.bytesSealed, "bytes_opened": overlay.bytesOpened,
            "arp_replies": overlay.arpReplies, "keepalives": overlay.keepalives,
            "initiations_sent": overlay.initiationsSent, "sessions_initiated": overlay.sessionsInitiated,
            "sessions_answered": overlay.sessionsAnswered, "endpoints_refused": overlay.endpointsRefused,
            "tap_write_failures": counters.tapWriteFailures, "send_failures": counters.sendFailures,
            "datagrams_sent": counters.datagramsSent, "datagrams_received": counters.datagramsReceived,
            "taps_lost": counters.tapsLost, "packets_passed": counters.packetsPassed,
        ]
        for (reason, count) in overlay.dropped { values[NetworkCounters.dropped + reason.rawValue] = count }
    }
}
