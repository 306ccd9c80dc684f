import DockerSchema
package import EnginePorts
import LinuxSystem
package import Primitives
import Synchronization

/// This node's events. Retains the latest for `docker events --since`, and broadcasts new ones to listeners.
public final class NodeEventLog: Sendable {
    private struct State {
        var past: [NodeEvent] = []
        /// By container: a `die` event that is held back while attached clients read the output, and the events after
        /// it.
        var held: [String: [NodeEvent]] = [:]
        var listeners: [Int: AsyncThrowingStream<NodeEvent, any Error>.Continuation] = [:]
        var lastNumber = 0
    }

    private let state = Mutex(State())
    private let source: AsyncStream<NodeEvent>
    package let clients = AttachedClients()

    init(_ events: AsyncStream<NodeEvent>) { source = events }

    /// Records the events until the task is cancelled.
    public func run() async {
        for await event in source { take(event) }
    }

    /// Publishes the event now, or once the container's attached clients have read its output.
    private func take(_ event: NodeEvent) {
        let isAwaited = event.isEndOfContainer && clients.areThere(at: event.id)
        let (isHeld, isFirst) = state.withLock { state in
            let isFirst = state.held[event.id] == nil
            if isAwaited || !isFirst { state.held[event.id, default: []].append(event) }
            return (isAwaited || !isFirst, isFirst)
        }
        if !isHeld {
            tell(event)
        } else if isFirst {
            // The task is never cancelled: the wait for clients is bounded.
            Task { await tellHeld(event) }
        }
    }

    private func tellHeld(_ first: NodeEvent) async {
        var next: NodeEvent? = first
        while let event = next {
            if event.isEndOfContainer { await clients.awaitOutput(of: event.id) }
            next = tell(event, wasHeld: true)
        }
    }

    /// Records the event and sends it to the listeners.
    ///
    /// - Returns: the container's next held event. After the last one, ``take(_:)`` publishes directly again.
    @discardableResult
    private func tell(_ event: NodeEvent, wasHeld: Bool = false) -> NodeEvent? {
        let (slow, next) = state.withLock { state in
            var event = event
            var next: NodeEvent?
            if wasHeld {
                state.held[event.id]?.removeFirst()
                next = state.held[event.id]?.first
                if next == nil { state.held[event.id] = nil }
                // Never date a held event before the previous event: a reconnecting client asks for events since the
                // last one it has.
                event.time = max(event.time, state.past.last?.time ?? event.time)
            }
            state.past = state.past.suffix(EngineLimits.rememberedEvents - 1) + [event]
            let slow = state.listeners.values.filter { listener in
                if case .dropped = listener.yield(event) { true } else { false }
            }
            return (slow, next)
        }
        // Outside the lock, because finishing a listener synchronously removes it from the list.
        for listener in slow {
            listener.finish(
                throwing: Failure(
                    .resourceExhausted,
                    "the reader is more than \(EngineLimits.waitingEvents) events behind: reconnect, and use `since` for missing events"
                ))
        }
        return next
    }

    /// The past events from `since` on, and a stream of future ones, with no gap in between.
    ///
    /// - Parameter duration: the time after which the stream ends, with the events that are still held then.
    package func events(
        since: Timestamp?, for duration: Duration?
    ) -> (past: [NodeEvent], coming: AsyncThrowingStream<NodeEvent, any Error>) {
        let (coming, listener) = AsyncThrowingStream.makeStream(
            of: NodeEvent.self, bufferingPolicy: .bufferingOldest(EngineLimits.waitingEvents))
        let (past, number): ([NodeEvent], Int) = state.withLock { state in
            state.lastNumber += 1
            state.listeners[state.lastNumber] = listener
            guard let since else { return ([], state.lastNumber) }
            // Drop a prefix instead of filtering by time: a container's start is published slightly after its
            // timestamp, so a reconnecting client may already have a later event.
            return (Array(state.past.drop { $0.time < since }), state.lastNumber)
        }
        let timer = duration.map { duration in
            Task { [weak self] in
                try await Clock.sleep(for: duration)
                self?.finish(listener: number, since: since ?? .zero)
            }
        }
        listener.onTermination = { [weak self] _ in
            timer?.cancel()
            self?.state.withLock { _ = $0.listeners.removeValue(forKey: number) }
        }
        return (past, coming)
    }

    private func finish(listener number: Int, since: Timestamp) {
        let (listener, held) = state.withLock { ($0.listeners.removeValue(forKey: number), $0.held.values.joined()) }
        for event in held where event.time >= since { listener?.yield(event) }
        listener?.finish()
    }

    /// The retained events in a time range, including held ones that listeners have not received yet.
    package func past(since: Timestamp, until: Timestamp) -> [NodeEvent] {
        state.withLock { state in
            (state.past + state.held.values.joined()).filter { $0.time >= since && $0.time <= until }
        }
    }
}

extension NodeEvent {
    fileprivate var isEndOfContainer: Bool { kind == "container" && action == "die" }
}
