import ClusterModel
import LinuxSystem
public import Primitives
import Synchronization

/// The result of checking a node's network.
public struct NetworkFindings: Hashable, Sendable {
    /// Deviations of the kernel's state, one sentence each.
    public var differences: [String] = []
    /// Nil if the network process does not respond or is not needed.
    public var counters: NetworkCounters?
    /// Oldest first.
    public var repairs: [NetworkRepair] = []
    public var refusals: [RefusedTraffic] = []
    /// Nil if there are none to expect.
    public var paths: [NetworkPath]? = []
}

/// An external change that was repaired.
public struct NetworkRepair: Hashable, Sendable {
    /// The text from ``NetworkFindings/differences``.
    public var difference: String
    /// The time of the latest repair.
    public var time: Timestamp
    public var count: Int
}

/// The recent repairs, with one entry per difference.
struct RepairLog: Hashable, Sendable {
    private(set) var repairs: [NetworkRepair] = []

    mutating func note(_ differences: [String], at time: Timestamp) {
        for difference in differences {
            let former = repairs.first { $0.difference == difference }
            repairs.removeAll { $0.difference == difference }
            repairs.append(NetworkRepair(difference: difference, time: time, count: (former?.count ?? 0) + 1))
        }
        repairs.removeFirst(max(0, repairs.count - NetworkLimits.repairs))
    }
}

extension KernelNetwork {
    struct RepairState {
        /// The state that the kernel last matched, so that any deviation from it is an external change. Nil while that
        /// is uncertain.
        var settled: DesiredState?
        var log = RepairLog()
    }

    func noteRepairs(of differences: [String]) {
        if differences.isEmpty { return }
        let now = Clock.wallTime
        repairs.withLock { $0.log.note(differences, at: now) }
    }

    /// The external changes among the planned steps, as opposed to the usual steps for containers that start or exit.
    func changes(
        among steps: [ReconcileStep], since settled: DesiredState?, _ observed: ObservedState,
        namespaces: [TaskID: SharedDescriptor]
    ) -> [String] {
        guard let settled else { return [] }
        let areNew = steps.allSatisfy { step in
            if case .attach(let endpoint, _) = step { !settled.endpoints.contains(endpoint) } else { false }
        }
        if areNew { return [] }
        return possible(Reconciler.plan(settled, observed), namespaces: namespaces).map(\.description)
    }

    /// External changes to settings, addresses, routes and the uplink. Changes to other links and to rules are noted
    /// when they are repaired. Called in the host's namespace.
    func changes() throws -> [String] {
        guard let settled = repairs.withLock({ $0.settled }) else { return [] }
        let found = try linkDifferences(settled.locals) + forwardingLinkDifferences()
        var netlink = try NetlinkSocket()
        // If the host's link is gone, so is its peer in the node's namespace.
        guard try netlink.link(named: NetworkLimits.hostLink) != nil else { return found }
        let inner = try thread.inside(namespace) {
            try nodeDifferences()
                + KernelNetwork.differences(ofLinks: settled.networks.flatMap(KernelNetwork.settings))
        }
        return try found + inner + ipv6PlaceDifferences(settled)
    }

    /// Records those of the earlier ``changes()`` that are now repaired.
    func noteRepairs(after changes: [String]) {
        if changes.isEmpty { return }
        guard let left = try? self.changes() else { return }
        noteRepairs(of: changes.filter { !left.contains($0) })
    }
}
