import Primitives

/// The measurements of the path to one peer.
public struct PathFigures: Hashable, Sendable {
    /// The median; nil if no probe was answered.
    public var roundTrip: Duration?
    public var probes = 0
    public var lost = 0
    /// The largest UDP payload that is known to arrive; nil during a search.
    public var datagramBytes: Int?
    /// Whether larger frames are split.
    public var isNarrow = false

    public init() {}
}

/// Finds the largest datagram that reaches a peer, without relying on ICMP (compare RFC 8899).
///
/// A round consists of padded probes, followed by a small one. The loss of a padded probe counts only if the small one
/// was answered, so an outage or a stalled peer says nothing about sizes. Every round tries the full size, so a single
/// answer undoes a wrong result.
struct PathMeter: Sendable {
    private enum Width {
        case untested
        case wide(Int)
        case searching(passes: Int, fails: Int)
        case narrow(Int)
    }

    private struct Round {
        var fullBytes: Int
        var sizes: [Int]
        var largestAnswered = 0
        /// When the small probe was answered.
        var answeredAt: Instant?
    }

    private var width = Width.untested
    private var round: Round?
    private var number: UInt32 = 0
    private var misses = 0
    /// The latest round trips, with nil for a lost probe.
    private var history: [Duration?] = []
    private(set) var startedAt = Instant(nanoseconds: 0)
    private(set) var figures: PathFigures?

    /// The size above which datagrams must be split.
    var limit: Int {
        switch width {
        case .untested, .wide: .max
        case .searching(let bytes, _), .narrow(let bytes): bytes
        }
    }

    /// - Parameter largeSentAt: when this node last sent a frame that a path could be too narrow for.
    func isDue(largeSentAt: Instant, now: Instant) -> Bool {
        guard round == nil else { return false }
        if case .searching = width { return true }
        if misses > 0 || history.isEmpty { return true }
        let isBusy = largeSentAt >= startedAt || history.count < PathLimits.firstRounds
        return now >= startedAt + (isBusy ? PathLimits.busyInterval : PathLimits.idleInterval)
    }

    /// Returns the probes to send, in order.
    ///
    /// - Parameter fullBytes: the largest datagram that this node's networks can cause.
    mutating func startRound(fullBytes: Int, now: Instant) -> [PathProbe] {
        let full = max(fullBytes, PathLimits.smallestDatagramBytes)
        let candidates: [Int] =
            switch width {
            case .untested, .wide: []
            case .narrow(let bytes): [bytes, bytes + 1]
            case .searching(let passes, let fails):
                (1..<PathLimits.searchParts).map { passes + max(1, (fails - passes) * $0 / PathLimits.searchParts) }
            }
        let sizes = Set(candidates).filter { $0 < full }.sorted() + [full]
        number &+= 1
        startedAt = now
        round = Round(fullBytes: full, sizes: sizes)
        return (sizes + [PathProbe.smallBytes]).map { PathProbe(round: number, datagramBytes: $0) }
    }

    mutating func onAnswer(to probe: PathProbe, now: Instant) {
        guard let open = round, probe.round == number else { return }
        if probe.datagramBytes == PathProbe.smallBytes {
            round?.answeredAt = open.answeredAt ?? now
        } else if open.sizes.contains(probe.datagramBytes) {
            round?.largestAnswered = max(open.largestAnswered, probe.datagramBytes)
        }
    }

    /// Evaluates the open round, unless answers may still arrive.
    mutating func finishRound(now: Instant) {
        guard let open = round else { return }
        let end = open.answeredAt.map { $0 + PathLimits.reorderTime } ?? startedAt + PathLimits.roundTimeout
        guard now >= end else { return }
        round = nil
        if open.largestAnswered == open.fullBytes {
            (width, misses) = (.wide(open.fullBytes), 0)
        } else if open.answeredAt != nil {
            adjustWidth(after: open)
        }
        record(open.answeredAt.map { $0 - startedAt })
    }

    /// Discards the open round, so that an outage does not count as loss.
    mutating func cancelRound() { round = nil }

    /// Forgets the figures, which no longer describe the path. The limit stays until new rounds correct it.
    mutating func suspend() {
        (round, misses, history, figures) = (nil, 0, [], nil)
    }

    /// Handles a round in which the peer answered, but not at the full size.
    private mutating func adjustWidth(after round: Round) {
        let largest = round.largestAnswered
        switch width {
        case .searching(let passes, let fails):
            let passes = max(passes, largest)
            search(passes: passes, fails: min(fails, round.sizes.first { $0 > passes } ?? passes))
        case .narrow(let bytes) where largest > bytes: search(passes: largest, fails: round.fullBytes)
        case .narrow(let bytes) where largest == bytes || bytes == PathLimits.smallestDatagramBytes: misses = 0
        case .untested, .wide, .narrow:
            misses += 1
            guard misses >= PathLimits.missesToNarrow else { return }
            search(passes: PathLimits.smallestDatagramBytes, fails: min(limit, round.fullBytes))
        }
    }

    private mutating func search(passes: Int, fails: Int) {
        misses = 0
        width = fails > passes + 1 ? .searching(passes: passes, fails: fails) : .narrow(passes)
    }

    private mutating func record(_ roundTrip: Duration?) {
        if history.count == PathLimits.recordedRounds { history.removeFirst() }
        history.append(roundTrip)
        let times = history.compactMap { $0 }.sorted()
        var new = PathFigures()
        new.roundTrip = times.isEmpty ? nil : times[times.count / 2]
        (new.probes, new.lost, new.isNarrow) = (history.count, history.count - times.count, limit != .max)
        switch width {
        case .wide(let bytes), .narrow(let bytes): new.datagramBytes = bytes
        case .untested, .searching: break
        }
        figures = new
    }
}
