/// The counters of the datagrams that a relay has been asked to forward, so that replays do not use up its limit.
///
/// The relay has no part in the sessions, but the envelope's code authenticates their key ids and counters.
struct RelayedCounters: Sendable {
    private struct Stream: Hashable {
        var sender: UInt64
        var destination: UInt64
        var keyID: UInt32
        var track: UInt8
        /// Nil for sealed datagrams, whose kinds share a counter.
        var handshake: DatagramHeader.Kind?
    }

    /// When `recent` is full it replaces `older`, so only streams that have been idle for a whole turn are forgotten.
    private var recent: [Stream: ReplayWindow] = [:]
    private var older: [Stream: ReplayWindow] = [:]

    var streamCount: Int { recent.count + older.count }

    /// Records an unwrapped datagram, which may be of a later version's kind. Returns false for a replay.
    mutating func admit(_ datagram: UnsafeRawBufferPointer, in envelope: RelayEnvelope) -> Bool {
        let (kind, counter) = (DatagramHeader.Kind(rawValue: datagram[1]), datagram.bigEndianUInt64(at: 8))
        let stream = Stream(
            sender: envelope.sender, destination: envelope.destination, keyID: datagram.bigEndianUInt32(at: 4),
            track: datagram[OverlayLimits.trackOffset], handshake: kind == .initiation || kind == .response ? kind : nil
        )
        if let index = recent.index(forKey: stream) { return recent.values[index].admit(counter) }
        var window = older.removeValue(forKey: stream) ?? ReplayWindow()
        if recent.count >= OverlayLimits.relayedStreams { (older, recent) = (recent, [:]) }
        let isFresh = window.admit(counter)
        recent[stream] = window
        return isFresh
    }
}

extension ReplayWindow {
    fileprivate mutating func admit(_ counter: UInt64) -> Bool {
        guard check(counter) == .fresh else { return false }
        accept(counter)
        return true
    }
}
