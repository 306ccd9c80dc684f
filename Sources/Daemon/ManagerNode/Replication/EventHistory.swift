import ClusterModel
public import ClusterState
import Consensus
import DequeModule
import LinuxSystem
public import Primitives
import Synchronization

/// This manager's recent events and their subscribers.
public final class EventHistory: Sendable {
    public typealias Stream = AsyncThrowingStream<ClusterEvent, any Error>

    private struct Follower {
        var until: Timestamp?
        var stream: Stream.Continuation
    }

    /// The time at which changes were applied, and the roster at that time.
    private final class Moment: Sendable {
        let roster: Roster
        let time: Timestamp

        init(_ roster: Roster, _ time: Timestamp) { (self.roster, self.time) = (roster, time) }
    }

    /// An event, or a task change that is converted to one on demand: in a busy cluster most changes are task changes,
    /// and their events are rarely read.
    private enum Recorded: Sendable {
        indirect case event(ClusterEvent)
        case task(StateChange, Moment)

        /// Nil if the change produces no event.
        init?(_ change: StateChange, _ moment: Moment) {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)) where !ClusterEvent.isEvent(before, after): return nil
            case (.task, .task), (.task, nil), (nil, .task): self = .task(change, moment)
            default:
                guard let event = ClusterEvent(change, in: moment.roster, at: moment.time) else { return nil }
                self = .event(event)
            }
        }

        var time: Timestamp {
            switch self {
            case .event(let event): event.time
            case .task(_, let moment): moment.time
            }
        }

        var event: ClusterEvent? {
            switch self {
            case .event(let event): event
            case .task(let change, let moment): ClusterEvent(change, in: moment.roster, at: moment.time)
            }
        }
    }

    private struct State {
        var recent: Deque<Recorded> = []
        var followers: [UInt64: Follower] = [:]
        var nextFollower: UInt64 = 0
        var end: Failure?
        /// Entries through this index were written before this manager started.
        var past: LogIndex = 0
        var applied: LogIndex = 0
    }

    private let state = Mutex(State())

    /// Entries through `index` produce no events.
    func begin(behind index: LogIndex) { state.withLock { $0.past = index } }

    /// Records the events of applied changes. Called only by the Raft thread, whether or not anything changed.
    func onApplied(_ changes: [StateChange], _ roster: Roster, through index: LogIndex, at now: Timestamp) {
        let isPast = state.withLock { state in
            defer { state.applied = index }
            return state.applied < state.past
        }
        if !changes.isEmpty, !isPast { record(changes, roster, at: now) }
    }

    func record(_ changes: [StateChange], _ roster: Roster, at now: Timestamp) {
        if changes.contains(where: { $0.before == nil && $0.after == nil }) {
            // A snapshot was installed. Drop the history, or a later request for past events would not notice the gap.
            state.withLock { $0.recent = [] }
            return endAll(
                Failure(
                    .unavailable,
                    "this manager caught up by a snapshot: what happened in between is not known here; follow again"))
        }
        let moment = Moment(roster, now)
        let recorded = changes.compactMap { Recorded($0, moment) }
        if recorded.isEmpty { return }
        let (tooSlow, atEnd) = state.withLock { state in
            state.recent.append(contentsOf: recorded)
            state.recent.removeFirst(max(0, state.recent.count - ManagerLimits.recentEvents))
            var ended: (tooSlow: [Stream.Continuation], atEnd: [Stream.Continuation]) = ([], [])
            let events = state.followers.isEmpty ? [] : recorded.compactMap(\.event)
            for (id, follower) in state.followers {
                if let until = follower.until, until < now {
                    ended.atEnd.append(follower.stream)
                    state.followers[id] = nil
                } else if !EventHistory.give(events, to: follower.stream) {
                    ended.tooSlow.append(follower.stream)
                    state.followers[id] = nil
                }
            }
            return ended
        }
        // Outside the lock, since finishing a stream runs its termination handler.
        for stream in atEnd { stream.finish() }
        for stream in tooSlow { stream.finish(throwing: EventHistory.tooSlow) }
    }

    /// The retained events since a given time, followed by new ones without a gap.
    ///
    /// - Parameters:
    ///   - since: nil means from now on.
    ///   - until: nil means until the reader disconnects.
    /// - Returns: the retained events, and a stream that fails with ``Failure`` `resourceExhausted` if its reader is
    ///   too slow.
    public func follow(
        since: Timestamp?, until: Timestamp?, now: Timestamp
    ) -> (past: [ClusterEvent], coming: Stream) {
        let (stream, source) = Stream.makeStream(bufferingPolicy: .bufferingOldest(ManagerLimits.followedEvents))
        let isOver = until.map { $0 <= now } ?? false
        let (past, id, failure): ([ClusterEvent], UInt64?, Failure?) = state.withLock { state in
            var past: [ClusterEvent] = []
            if let since {
                let kept = state.recent.filter { recorded in
                    recorded.time >= since && until.map { recorded.time <= $0 } ?? true
                }
                past = kept.compactMap(\.event)
            }
            if isOver || state.end != nil { return (past, nil, isOver ? nil : state.end) }
            state.nextFollower += 1
            state.followers[state.nextFollower] = Follower(until: until, stream: source)
            return (past, state.nextFollower, nil)
        }
        guard let id else {
            source.finish(throwing: failure)
            return (past, stream)
        }
        // The timer ends at `until` or with the stream.
        let timer = until.map { until in
            Task {
                try await Clock.sleep(for: .nanoseconds(until.nanoseconds - now.nanoseconds))
                source.finish()
            }
        }
        source.onTermination = { [weak self] _ in
            timer?.cancel()
            self?.state.withLock { _ = $0.followers.removeValue(forKey: id) }
        }
        return (past, stream)
    }

    /// Ends all streams, including future ones, with `failure`.
    func end(_ failure: Failure) {
        state.withLock { $0.end = failure }
        endAll(failure)
    }

    private func endAll(_ failure: Failure) {
        let all = state.withLock { state in
            defer { state.followers = [:] }
            return state.followers.values.map(\.stream)
        }
        for stream in all { stream.finish(throwing: failure) }
    }

    private static func give(_ events: [ClusterEvent], to stream: Stream.Continuation) -> Bool {
        for event in events {
            if case .dropped = stream.yield(event) { return false }
        }
        return true
    }

    private static let tooSlow = Failure(
        .resourceExhausted,
        "the reader is more than \(ManagerLimits.followedEvents) events behind: read faster, ask for less with filters, "
            + "or begin again with since")
}
