package import ClusterModel
package import ClusterState
import DockerSchema
import LinuxSystem
package import Logging

/// The shell of ``SuspensionWatch``. It outlasts the node's managers, and has no timer until one is suspended.
package struct SuspensionNotifier: Sendable {
    /// The node's id while it is in a cluster, and the error while its manager is suspended.
    package typealias Membership = (nodeID: NodeID?, suspension: String?)

    private let courier: Courier
    private let log: Logger
    private let lastTables: @Sendable () -> ClusterTables?
    private let hasLeader: @Sendable () -> Bool
    private let readMembership: @Sendable () async -> Membership
    private let wakeUps = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    /// - Parameter lastTables: the state of the node's running or suspended manager; nil until it has replayed its log.
    package init(
        courier: Courier, log: Logger, lastTables: @escaping @Sendable () -> ClusterTables?,
        hasLeader: @escaping @Sendable () -> Bool, membership: @escaping @Sendable () async -> Membership
    ) {
        self.courier = courier
        self.log = log
        self.lastTables = lastTables
        self.hasLeader = hasLeader
        readMembership = membership
    }

    package func onSuspended() { wakeUps.continuation.yield() }

    /// Runs until it is cancelled.
    package func run() async {
        var watch = SuspensionWatch()
        for await _ in wakeUps.stream {
            do { try await follow(&watch) } catch {
                if !Task.isCancelled {
                    log.warning("the receivers are not told of this manager's suspension: \(error)")
                }
            }
        }
    }

    /// Returns once the manager works again, and the receivers know it.
    private func follow(_ watch: inout SuspensionWatch) async throws {
        guard let node = await readMembership().nodeID, var cluster = lastTables()?.cluster,
            let name = lastTables()?.shownName(of: node)
        else { return }
        var calmSurveys = 0
        while calmSurveys < NotificationLimits.recoverySurveys || !watch.isSettled {
            let membership = await readMembership()
            guard membership.nodeID == node else {
                // The node has left the cluster, and must not keep its addresses.
                watch = SuspensionWatch()
                return
            }
            cluster = lastTables()?.cluster ?? cluster
            try watch.adopt(cluster.notifications.receivers)
            var problem = Problem.unavailability(.suspended(membership.suspension ?? "", []), of: node, name: name)
            problem.summary = "Manager \(name) is suspended until its disk has room, and reaches no leader"
            watch.survey(
                membership.suspension != nil ? Docker.ClusterProblem(problem, isWhole: false) : nil,
                hasLeader: hasLeader(),
                now: courier.cluster.now())
            calmSurveys = membership.suspension != nil ? 0 : calmSurveys + 1
            await send(&watch, of: cluster)
            try await Clock.sleep(for: cluster.spec.surveyInterval)
        }
    }

    private func send(_ watch: inout SuspensionWatch, of cluster: Cluster) async {
        let interval = cluster.spec.surveyInterval
        await withTaskGroup(of: (DeliverySchedule.Attempt, NotificationOutcome).self) { group in
            for attempt in watch.start(interval: interval, at: courier.cluster.now(), now: Clock.now) {
                // The leader gives the same numbers to other events.
                var unnumbered = attempt.incidents
                for index in unnumbered.indices { unnumbered[index].event = 0 }
                let message = NotificationMessage(
                    cluster: cluster.id, receiver: attempt.receiver, incidents: unnumbered)
                group.addTask { [courier] in
                    let outcome = await courier.deliver(message)
                    return (attempt, outcome)
                }
            }
            for await (attempt, outcome) in group {
                if let warning = attempt.warning(after: outcome) { log.warning("\(warning)") }
                watch.finish(attempt, outcome, interval: interval, now: Clock.now)
            }
        }
    }
}
