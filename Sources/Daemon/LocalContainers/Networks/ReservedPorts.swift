import ClusterModel
import Primitives

/// Host ports that are reserved for containers but not published yet.
struct ReservedPorts: Hashable, Sendable {
    private struct Promise: Hashable, Sendable {
        var container: TaskID
        var end: Instant
    }

    private var promises: [UInt16: Promise] = [:]

    /// - Parameter own: a container whose own reservations are left out.
    func taken(besides own: TaskID? = nil, now: Instant) -> Set<UInt16> {
        Set(promises.filter { $0.value.end > now && $0.value.container != own }.keys)
    }

    mutating func promise(_ port: UInt16, to container: TaskID, now: Instant) {
        promises = promises.filter { $0.value.end > now }
        promises[port] = Promise(container: container, end: now + .seconds(LocalNetworkLimits.portSeconds))
    }

    /// Drops a container's reservations, once its ports are published or no longer needed.
    mutating func forget(those container: TaskID) {
        promises = promises.filter { $0.value.container != container }
    }
}
