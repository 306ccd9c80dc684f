import ClusterModel
import ClusterState
import Primitives

extension Incident {
    /// The kind of an incident that is over before any manager can see it.
    static let restartKind = "node-restarted"

    /// An ended incident for each node that has lately come back without its containers and their exit codes.
    static func powerCuts(in tables: ClusterTables, now: Timestamp) -> [Incident] {
        var returns: [NodeID: Timestamp] = [:]
        for service in tables.servicesWithTasks where tables.tally(of: service)[.failed] > 0 {
            for task in tables.tasks(of: service) where task.status.cause == .containerLost {
                let time = task.status.timestamp
                guard let node = task.nodeID, time <= now, now - time < NotificationLimits.powerCutAge else { continue }
                returns[node] = max(time, returns[node] ?? time)
            }
        }
        return returns.sorted { $0.key < $1.key }.map { node, time in
            var incident = Incident()
            (incident.problem, incident.kind, incident.object) = ("\(restartKind)/\(node)", restartKind, "node")
            incident.name = tables.shownName(of: node).singleLine(bytes: NotificationLimits.lineBytes)
            incident.summary = "Node \(incident.name) has lost its containers without a shutdown, as in a power cut"
            incident.lines = ["See what followed: \(Remedy.statusOfLastHour.line())"]
            (incident.since, incident.endedAt) = (time, now)
            return incident
        }
    }
}

extension Notifications {
    /// Announces each power cut once, unless the receivers have heard that its node was down.
    mutating func announce(powerCuts: [Incident]) {
        for cut in powerCuts {
            let loss = Problem.Kind.nodeDown.name + cut.problem.dropFirst(cut.kind.count)
            let isKnown = incidents.contains {
                ($0.problem == cut.problem || $0.problem == loss) && $0.endedAt ?? cut.since >= cut.since
            }
            if !isKnown { announce(cut) }
        }
    }
}
