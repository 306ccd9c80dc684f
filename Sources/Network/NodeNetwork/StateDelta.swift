import ClusterModel
import Primitives

/// Two desired states without the endpoints that they share, so that reconciling one container need not observe the
/// links of all others. The kernel's dump of a thousand links takes longer than the rest of a container's start.
///
/// External changes to the other endpoints are left to the periodic repair.
struct StateDelta: Hashable, Sendable {
    var settled: DesiredState
    var desired: DesiredState
    /// The links to observe, sorted.
    var links: [String]

    /// Nil if all links have to be observed, or if a dump of them is cheaper.
    ///
    /// - Parameters:
    ///   - settled: the state that the kernel last matched.
    ///   - task: a container whose endpoints count as changed, because its namespace is new.
    init?(from settled: DesiredState, to desired: DesiredState, attaching task: TaskID? = nil) {
        guard settled.networks == desired.networks, settled.isComplete == desired.isComplete else { return nil }
        let (old, new) = (settled.endpoints, desired.endpoints)
        func isShared(_ pair: (DesiredEndpoint, DesiredEndpoint)) -> Bool { pair.0 == pair.1 && pair.0.task != task }
        // Endpoints are sorted by task, so only those between the first and the last change need hashing.
        let head = zip(old, new).prefix(while: isShared).count
        let tail = zip(old[head...].reversed(), new[head...].reversed()).prefix(while: isShared).count
        let (before, after) = (old[head..<old.count - tail], new[head..<new.count - tail])
        let shared = Set(before.filter { $0.task != task }).intersection(after)
        (self.settled, self.desired) = (settled, desired)
        self.settled.endpoints = before.filter { !shared.contains($0) }
        self.desired.endpoints = after.filter { !shared.contains($0) }
        var names = Set((self.settled.endpoints + self.desired.endpoints).map(\.link) + [NetworkLimits.uplink])
        for network in desired.networks { names.formUnion([network.bridge, network.tap].compactMap { $0 }) }
        links = names.sorted()
        guard links.count < head + tail + shared.count else { return nil }
    }
}
