import EnginePorts
import LinuxSystem
import Synchronization

/// The clients that are attached to containers' output.
///
/// A container's `die` event is held back until they have all its output, because Compose stops reading as soon as it
/// sees the event.
package final class AttachedClients: Sendable {
    /// Returns the number of sent bytes that a client has not read yet; nil once its stream has ended and is fully
    /// read, or it has disconnected.
    package typealias Unread = @Sendable () async -> Int?

    private struct State {
        /// Keyed by container id and registration number.
        var clients: [String: [Int: Unread]] = [:]
        var lastNumber = 0
    }

    private let state = Mutex(State())

    package func add(to container: String, _ unread: @escaping Unread) -> Int {
        state.withLock { state in
            state.lastNumber += 1
            state.clients[container, default: [:]][state.lastNumber] = unread
            return state.lastNumber
        }
    }

    package func remove(_ number: Int, from container: String) {
        state.withLock { state in
            state.clients[container]?[number] = nil
            if state.clients[container]?.isEmpty ?? false { state.clients[container] = nil }
        }
    }

    func areThere(at container: String) -> Bool { state.withLock { $0.clients[container] != nil } }

    /// Returns when the clients have read the container's output. Gives up on clients that make no progress.
    func awaitOutput(of container: String) async {
        let clients = state.withLock { Array(($0.clients[container] ?? [:]).values) }
        if clients.isEmpty { return }
        // Wait concurrently, so that the timeouts of stalled clients do not add up.
        await withDiscardingTaskGroup { group in
            for unread in clients { group.addTask { await AttachedClients.awaitReader(unread) } }
        }
        // Give the clients time to display what they read last.
        try? await Clock.sleep(for: EngineLimits.lastOutputWait)
    }

    private static func awaitReader(_ unread: Unread) async {
        var last: Int?
        var idleLooks = 0
        for _ in 0..<EngineLimits.maxOutputPolls {
            guard let count = await unread(), idleLooks < EngineLimits.idleOutputPolls else { return }
            idleLooks = count == last ? idleLooks + 1 : 0
            last = count
            try? await Clock.sleep(for: EngineLimits.outputPollInterval)
        }
    }
}
