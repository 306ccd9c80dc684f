package import EnginePorts
import Synchronization

/// Broadcasts this node's container events. A listener that falls too far behind loses the newest events.
package final class EventHub: Sendable {
    private struct State {
        var listeners: [Int: AsyncStream<NodeEvent>.Continuation] = [:]
        var nextNumber = 0
    }

    private let state = Mutex(State())

    package init() {}

    /// Subscribes to future events.
    func events() -> AsyncStream<NodeEvent> {
        let (stream, source) = AsyncStream.makeStream(
            of: NodeEvent.self, bufferingPolicy: .bufferingOldest(ContainerLimits.eventsWaiting))
        let number = state.withLock { state in
            state.nextNumber += 1
            state.listeners[state.nextNumber] = source
            return state.nextNumber
        }
        source.onTermination = { [weak self] _ in self?.state.withLock { _ = $0.listeners.removeValue(forKey: number) }
        }
        return stream
    }

    package func publish(_ event: NodeEvent) {
        for listener in state.withLock({ Array($0.listeners.values) }) { listener.yield(event) }
    }
}
