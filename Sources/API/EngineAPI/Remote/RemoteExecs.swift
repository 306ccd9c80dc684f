import NIOCore
import Primitives
import Synchronization

/// Remembers the node of each exec that was created on another node, because an exec's id does not identify its
/// container.
final class RemoteExecs: Sendable {
    private struct State {
        var places: [String: ContainerPlace] = [:]
        var order: [String] = []
        var broken: Set<String> = []
    }

    private let state = Mutex(State())

    /// - Throws: if the exec's streams broke off. Clients ask for the exit code next, and would take incomplete output
    ///   for a success.
    func place(of id: String) throws(Failure) -> ContainerPlace? {
        let (place, isBroken) = state.withLock { ($0.places[id], $0.broken.contains(id)) }
        guard let place, isBroken else { return place }
        throw Failure(
            .unavailable,
            "node \(place.node) went away during the command, so its input or output is incomplete: run it again"
        )
    }

    func noteBrokenStreams(of id: String) {
        state.withLock { if $0.places[id] != nil { $0.broken.insert(id) } }
    }

    /// Records the node of the exec whose id is in the node's response, `{"Id":"…"}`.
    func note(_ answer: ByteBuffer, at place: ContainerPlace) {
        let text = String(buffer: answer)
        guard let start = text.firstRange(of: "\"Id\":\"")?.upperBound else { return }
        let id = String(text[start...].prefix { $0 != "\"" })
        guard id.utf8.count == 64 else { return }
        state.withLock { state in
            if state.places.updateValue(place, forKey: id) == nil { state.order.append(id) }
            guard state.order.count > EngineLimits.remoteExecs else { return }
            let oldest = state.order.removeFirst()
            state.places[oldest] = nil
            state.broken.remove(oldest)
        }
    }
}
