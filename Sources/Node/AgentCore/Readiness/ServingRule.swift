import ClusterModel
import Primitives

/// Decides whether a new task whose checks pass takes clients, and whether it counts against its version.
///
/// `docs/reference/behaviour.md` has the same rule as a table.
struct ServingRule: Sendable {
    struct Verdict: Hashable, Sendable {
        var takesClients: Bool
        /// The closed ports that the task is expected to open.
        var awaited: Set<UInt16> = []
        /// Whether an update fails if this still holds at the end of the start period.
        var failsUpdate = false
        /// Whether the task counts as running although it listens nowhere.
        var isMaintenance = false

        static let serves = Verdict(takesClients: true)
    }

    var routed: Set<UInt16>
    /// The routed ports, and those published by ingress.
    var entry: Set<UInt16>
    var predecessor: VersionPorts?
    /// Whether the task has a health check or a readiness probe.
    var isChecked: Bool
    /// The task's version. The leader accepts that it listens nowhere by making it its own predecessor, without ports.
    var version: UInt64
    /// Whether one of ``entry`` is open only at an address that clients do not reach. No repair by hand does that.
    var isOnLoopback: Bool

    /// - Parameters:
    ///   - open: the ports at which the task listens, at an address that clients reach.
    ///   - age: the time since the task's start.
    ///   - openFor: the time since it opened the first of ``entry``.
    func verdict(open: Set<UInt16>, age: Duration, openFor: Duration, otherServes: Bool) -> Verdict {
        let former = Set(predecessor?.ports ?? [])
        let isYoung = age < AgentLimits.listenTimeout
        if entry.isEmpty {
            let waits = isYoung && otherServes && !former.isEmpty && former.isDisjoint(with: open)
            return waits ? Verdict(takesClients: false, awaited: former) : .serves
        }
        let closed = entry.subtracting(open)
        if closed.isEmpty { return .serves }
        if !isYoung, open.isEmpty, former.isEmpty, predecessor?.taskVersion == version {
            // The front door goes on holding requests, since the program may only be slow.
            return Verdict(
                takesClients: routed.isEmpty, awaited: closed, failsUpdate: isOnLoopback, isMaintenance: !isOnLoopback)
        }

        let lost = lostPorts(among: closed, former)
        // Waiting helps only while another task takes the clients, or the front door holds them.
        let mayWait = isYoung && (otherServes || !routed.isEmpty)
        let waits: Bool
        if !routed.isEmpty, routed.isSubset(of: closed) {
            waits = true
        } else if !lost.isEmpty {
            waits = otherServes || mayWait
        } else if !closed.isDisjoint(with: former) {
            waits = mayWait
        } else if closed == entry || predecessor == nil && otherServes {
            waits = isYoung && otherServes && !isChecked
        } else {
            waits = (otherServes || !routed.isEmpty) && openFor < AgentLimits.furtherPortTimeout
        }
        if isMutant("CLOSED_PORT_IGNORED"), !isYoung { return .serves }
        if !lost.isEmpty { return Verdict(takesClients: !waits, awaited: lost, failsUpdate: true) }
        return waits ? Verdict(takesClients: false, awaited: closed) : .serves
    }

    /// The closed ports that make this task worse than its predecessor.
    private func lostPorts(among closed: Set<UInt16>, _ former: Set<UInt16>) -> Set<UInt16> {
        let lostRoutes = closed.intersection(routed).intersection(former)
        if !lostRoutes.isEmpty { return lostRoutes }
        // Ports that the predecessor left unused too are no loss, even if no other one is published any more.
        let isCutOff = predecessor.map { $0.hasEntryPort && !closed.isSubset(of: $0.unusedEntryPorts) } ?? false
        if closed == entry, isCutOff || !closed.isDisjoint(with: former) { return closed }
        // A task without any open route never takes clients, so its update could not end otherwise.
        return !former.isEmpty && routed.isSubset(of: closed) ? routed : []
    }
}
