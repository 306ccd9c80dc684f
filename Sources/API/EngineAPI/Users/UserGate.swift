import Access
import ClusterModel
import ClusterState
import EngineCore
import LinuxSystem
import NIOCore
import Primitives
import Synchronization
import UserAPI

/// Ends the connections of users whose grants no longer hold.
final class UserGate: Sendable {
    private struct State {
        var connections: [Grant: [ObjectIdentifier: any Channel]] = [:]
        var isWatching = false
    }

    let applied: @Sendable () -> ClusterTables?
    private let now: @Sendable () -> Timestamp
    private let state = Mutex(State())

    /// - Parameter applied: the state that this manager has applied, without waiting; nil unless it is a manager.
    init(applied: @escaping @Sendable () -> ClusterTables?, now: @escaping @Sendable () -> Timestamp) {
        self.applied = applied
        self.now = now
    }

    private func holds(_ grant: Grant) -> Bool { (try? grant.check(applied()?.users[grant.user], at: now())) != nil }

    /// Makes the connection end with the grant. Called on the connection's event loop.
    func bind(_ channel: any Channel, to grant: Grant) throws {
        try ConnectionEnd.of(channel).mayContinue = { self.holds(grant) }
        let id = ObjectIdentifier(channel)
        let isFirst = try state.withLock { state in
            let count = state.connections.reduce(0) { $0 + ($1.key.user == grant.user ? $1.value.count : 0) }
            guard count < UserLimits.connectionsPerUser else {
                throw Failure(
                    .resourceExhausted,
                    "the user \(grant.name) has \(count) connections to this manager, which is the limit")
            }
            state.connections[grant, default: [:]][id] = channel
            defer { state.isWatching = true }
            return !state.isWatching
        }
        channel.closeFuture.whenComplete { _ in
            self.state.withLock { state in
                state.connections[grant]?[id] = nil
                if state.connections[grant]?.isEmpty == true { state.connections[grant] = nil }
            }
        }
        // The task ends with the last connection.
        if isFirst { Task { await watch() } }
    }

    private func watch() async {
        repeat {
            try? await Clock.sleep(for: UserLimits.revocationInterval)
            revoke()
        } while state.withLock({ state in
            state.isWatching = !state.connections.isEmpty
            return state.isWatching
        })
    }

    /// Ends all connections if `read` fails. A manager that is cut off from the others hears of no removal.
    func confirm(by read: () async throws -> Void) async {
        guard state.withLock({ !$0.connections.isEmpty }) else { return }
        do { try await read() } catch {
            for channel in state.withLock({ $0.connections.values.flatMap(\.values) }) { ConnectionEnd.cut(channel) }
        }
    }

    func revoke() {
        for (grant, channels) in state.withLock({ $0.connections }) where !holds(grant) {
            for channel in channels.values { ConnectionEnd.cut(channel) }
        }
    }
}
