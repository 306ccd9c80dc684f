public import Primitives

/// How the network process or the proxy responds to swarmd's probes.
public struct ProcessHealth: Hashable, Sendable {
    /// When a probe was first overdue, whether the process is slow or hung. A replacement does not clear it; an answer
    /// does.
    public var unresponsiveSince: Instant?
    /// When this run of swarmd last found the process hung.
    public var lastHang: Instant?

    package init(unresponsiveSince: Instant? = nil, lastHang: Instant? = nil) {
        self.unresponsiveSince = unresponsiveSince
        self.lastHang = lastHang
    }
}

/// Decides whether a program that does not answer is hung or only slow.
///
/// Elapsed time cannot tell them apart. The detector adds up only the time in which the program could have answered,
/// according to the states of its threads. It counts samples and not the clock, so a pause of the machine adds nothing.
package struct HangDetector: Sendable {
    package enum Action: Hashable, Sendable {
        case probe, wait, replace
    }

    /// The interval between two calls of ``onSample(now:threads:)``.
    package static let intervalMilliseconds: Int64 = 2_000
    /// The stall at which a program is hung.
    static let hungMilliseconds: Int64 = 20_000
    /// The stall after which a probe is repeated, because a restart may have lost it. Repeating it by the clock would fill
    /// the socket of a slow program.
    static let repeatMilliseconds: Int64 = 4_000
    /// A program may compute this many times longer than it may sleep. The proxy may need
    /// `ProxyLimits.startSeconds` for a reload.
    static let computingFactor: Int64 = 2

    private struct PendingProbe {
        var threads: [Int32: ThreadSample] = [:]
        var stallMilliseconds: Int64 = 0
        var repeatAtMilliseconds = HangDetector.repeatMilliseconds
    }

    private var pending: PendingProbe?
    package private(set) var health = ProcessHealth()

    package init() {}

    /// Also applies when the program is no longer needed.
    package mutating func onAnswer() {
        pending = nil
        health.unresponsiveSince = nil
    }

    /// Forgets the stall, which the next process must not inherit.
    package mutating func onExit() { pending = nil }

    package var isWaiting: Bool { pending != nil }

    /// - Parameter threads: the threads of all the program's processes, by id. Needed only if ``isWaiting``.
    package mutating func onSample(now: Instant, threads: [Int32: ThreadSample]) -> Action {
        guard var probe = pending else {
            pending = PendingProbe()
            return .probe
        }
        health.unresponsiveSince = health.unresponsiveSince ?? now
        probe.stallMilliseconds += HangDetector.stallMilliseconds(from: probe.threads, to: threads)
        probe.threads = threads
        if probe.stallMilliseconds >= HangDetector.hungMilliseconds {
            pending = nil
            health.lastHang = now
            return .replace
        }
        let repeats = probe.stallMilliseconds >= probe.repeatAtMilliseconds
        if repeats { probe.repeatAtMilliseconds += HangDetector.repeatMilliseconds }
        pending = probe
        return repeats ? .probe : .wait
    }

    /// The part of one interval that the machine's load does not explain.
    private static func stallMilliseconds(from before: [Int32: ThreadSample], to after: [Int32: ThreadSample]) -> Int64
    {
        let pairs = after.compactMap { id, new in before[id].map { (old: $0, new: new) } }
        if pairs.contains(where: { $0.old.state == .stopped && $0.new.state == .stopped }) {
            return intervalMilliseconds
        }
        if pairs.isEmpty || pairs.count < after.count { return 0 }
        if pairs.contains(where: { $0.new.state == .uninterruptible || $0.new.majorFaults != $0.old.majorFaults }) {
            return 0
        }
        // The answer may depend on any runnable thread, so the one with the least CPU time counts.
        let computed = pairs.filter { $0.new.state == .runnable }.map {
            $0.new.cpuMilliseconds - $0.old.cpuMilliseconds
        }
        guard let least = computed.min() else { return intervalMilliseconds }
        return min(max(0, least), intervalMilliseconds) / computingFactor
    }
}
