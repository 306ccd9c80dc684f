import ClusterModel
package import DockerSchema
import SwarmClient

extension Docker.Task {
    /// A preparing task's activity: `pulling web:2 from node n1: 12.3 of 80.0 MB`, or the ports at which a started one
    /// has yet to listen. Nil if its node does not say.
    package var activity: String? {
        let awaitsPort = !hasEnded && (Status.cause == .awaitingListener || Status.cause == .portClosed)
        guard Status.State == "preparing" || awaitsPort, !["shutdown", "remove"].contains(DesiredState) else {
            return nil
        }
        // The daemon appends other notes after a semicolon.
        let text = (Status.Message ?? "").prefix { $0 != ";" }
        return text.isEmpty || text == Status.State ? nil : String(text)
    }
}

/// The activity of one preparing or starting task, for a progress line.
package struct TaskActivity: Hashable {
    /// `web.1`
    var place: String
    package var text: String

    package var line: String { "\(place): \(text)" }
    /// The line without its byte counts, which would add a line per second to a log.
    var steadyLine: String { "\(place): \(text.split(separator: ": ").first ?? "")" }

    /// The activities of the tasks, ordered by slot.
    package static func all(of tasks: [Docker.Task]) -> [TaskActivity] {
        tasks.filter { $0.activity != nil }.sortedByPlace
            .map { TaskActivity(place: $0.place, text: $0.activity ?? "") }
    }
}
