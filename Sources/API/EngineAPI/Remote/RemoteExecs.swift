import EnginePorts
import NIOCore
import Synchronization

/// Remembers the node of each exec that was created on another node, because an exec's id does not identify its
/// container.
final class RemoteExecs: Sendable {
    private struct State {
        var places: [String: ContainerPlace] = [:]
        var order: [String] = []
    }

    private let state = Mutex(State())

    func place(of id: String) -> ContainerPlace? { state.withLock { $0.places[id] } }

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
        }
    }
}
