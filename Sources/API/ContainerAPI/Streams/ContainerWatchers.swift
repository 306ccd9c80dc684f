import Synchronization

/// Links the two connections of an attached client: one carries a container's streams, the other waits for its exit
/// code. The protocol does not say which belong together, so they are linked by their container.
package final class ContainerWatchers: Sendable {
    package enum Role: Hashable, Sendable {
        case attached, waiting
    }

    struct Key: Hashable, Sendable {
        var role: Role
        var container: String
    }

    private struct State {
        var watchers: [Key: [Int: @Sendable () -> Void]] = [:]
        var lastNumber = 0
    }

    private let state = Mutex(State())

    /// - Returns: a function that removes the watcher.
    package func add(_ role: Role, of container: String, onNotice: @escaping @Sendable () -> Void = {})
        -> @Sendable () -> Void
    {
        let key = Key(role: role, container: container)
        let number = state.withLock { state in
            state.lastNumber += 1
            state.watchers[key, default: [:]][state.lastNumber] = onNotice
            return state.lastNumber
        }
        return { [self] in
            state.withLock { state in
                state.watchers[key]?[number] = nil
                if state.watchers[key]?.isEmpty == true { state.watchers[key] = nil }
            }
        }
    }

    package func isAwaited(_ container: String) -> Bool {
        state.withLock { $0.watchers[Key(role: .waiting, container: container)] != nil }
    }

    package func notify(_ role: Role, of container: String) {
        let watchers = state.withLock { $0.watchers[Key(role: role, container: container)] ?? [:] }
        for onNotice in watchers.values { onNotice() }
    }
}
