import ClusterModel
import DockerSchema
import SwarmClient

/// Remembers the server errors of starting tasks. A service's first task gets requests after 30 seconds even without a
/// good answer, and its status then no longer tells which it was. Pure.
struct UnansweredStarts {
    /// A node reports the error for 20 of those seconds at least, so one that ends much sooner ends with a good answer.
    private static let lastingError: Duration = .seconds(18)

    /// By the task's ID.
    private var errors: [String: (text: String, first: Duration, last: Duration)] = [:]

    mutating func note(_ tasks: [Docker.Task], at now: Duration) {
        for task in tasks where [.badAnswer, .unavailable].contains(task.Status.knownCause?.listenerFault) {
            errors[task.ID] = (TerminalText.line(task.Status.Err ?? ""), errors[task.ID]?.first ?? now, now)
        }
    }

    /// A warning for each service that was never updated, and has such a task.
    func warnings(about services: [Docker.Service], tasks: [Docker.Task]) -> [String] {
        let late: [Docker.Task] = tasks.filter { task in
            task.isRunningAndReady && errors[task.ID].map { $0.last - $0.first >= Self.lastingError } == true
        }
        return services.filter { $0.UpdateStatus == nil }.compactMap { service -> String? in
            guard let task = late.sortedByPlace.first(where: { $0.ServiceID == service.ID }),
                let error = errors[task.ID]
            else { return nil }
            return "\(task.place) may still answer with an error, since a first task gets requests after 30 s in any "
                + "case. Its last report was: \(error.text)"
        }
    }
}
