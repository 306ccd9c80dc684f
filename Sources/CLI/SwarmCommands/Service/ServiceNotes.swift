import Synchronization

/// The progress of a service change, for the message when the user interrupts it.
final class ServiceNotes: Sendable {
    enum Step: Hashable {
        case notBegun
        /// The daemon has not answered.
        case sent
        /// `progress` summarizes the tasks: `3 running, 1 of 3 updated`. It is nil before the first poll.
        case made(progress: String?, caution: String? = nil)
    }

    let service: String
    /// `update` or `rollback`.
    let change: String
    private let step = Mutex(Step.notBegun)

    init(_ change: String, of service: String) {
        self.change = change
        self.service = service
    }

    func reach(_ step: Step) { self.step.withLock { $0 = step } }

    var text: String {
        switch step.withLock({ $0 }) {
        case .notBegun: "interrupted: service \(service) was not changed"
        case .sent:
            "interrupted: service \(service) may have been changed; `swarmctl service inspect --pretty \(service)` shows what it is"
        case .made(let progress, let caution):
            "interrupted: the cluster goes on with the \(change) of service \(service)"
                + (progress.map { ": " + $0 } ?? "") + (caution.map { "\n\($0)." } ?? "")
                + "\n`swarmctl service ps \(service)` shows how far it is. Nothing is undone automatically: "
                + "`swarmctl service rollback \(service)` goes back"
        }
    }
}
