import ClusterModel
package import SourceSchema
import Synchronization

/// The progress of a deployment, for the message when the user interrupts it.
package final class DeploymentNotes: Sendable {
    struct State {
        var stack: String
        /// Objects that already match the files, such as `network app_back`.
        var done: [String] = []
        var underWay: String?
        /// Services that have not been deployed yet.
        var left: [String]
        /// The pre-deploy job of the service in progress.
        var job: String?
        var returnPoint: UInt64?
        /// The services that get a new image on their volumes.
        var upgraded: [String] = []
        var isUndoing = false
        /// The leader has the rollback, or will decide on it because the daemon is out of reach.
        var isLeftToLeader = false
        /// The leader executes the plan, unless the deployment is cancelled.
        var isSubmitted = false
        /// The converged services, and the state of the others: `app_web: 2 running, 1 of 2 updated`. Nil before the
        /// first poll.
        var progress: (complete: [String], open: [String])?
    }

    private let state: Mutex<State>

    init(stack: String, services: [String]) {
        state = Mutex(State(stack: stack, left: services.map { "service \($0)" }))
    }

    package var text: String { state.withLock { $0.text } }

    func begin(_ object: String) {
        state.withLock { state in
            state.underWay = object
            state.left.removeAll { $0 == object }
        }
    }

    func finish(_ object: String) {
        state.withLock { state in
            state.underWay = nil
            if !state.done.contains(object) { state.done.append(object) }
        }
    }

    func take(_ event: DeploymentEvent) {
        let service = "service \(event.subject)"
        switch event.kind {
        case .removed: finish("removal of \(service)")
        case .hookStarted:
            begin(service)
            run(ServiceSpec.nameOfHook(for: event.subject))
        case .hookEnded: run(nil)
        case .written, .kept:
            guard state.withLock({ $0.left.contains(service) || $0.underWay == service }) else { return }
            begin(service)
            finish(service)
        default: break
        }
    }

    func setSubmitted(_ isSubmitted: Bool) { state.withLock { $0.isSubmitted = isSubmitted } }

    /// Takes the last view of a deployment that the client has cancelled.
    package func cancel(_ view: DeploymentView?) {
        guard let view else { return }
        for event in view.Events ?? [] { take(event.event) }
        state.withLock { state in
            state.isSubmitted = false
            state.returnPoint = state.returnPoint ?? view.ReturnTo
        }
    }

    func run(_ job: String?) { state.withLock { $0.job = job } }
    func remember(_ returnPoint: UInt64?) { state.withLock { $0.returnPoint = returnPoint } }
    func show(complete: [String], open: [String]) { state.withLock { $0.progress = (complete, open) } }
    func upgrade(_ names: [String]) { state.withLock { $0.upgraded = names } }
    func leaveToLeader() { state.withLock { $0.isLeftToLeader = true } }
    func undo() { state.withLock { $0.isUndoing = true } }
}

extension DeploymentNotes.State {
    /// Describes what is done and what is not, and how to continue or roll back.
    var text: String {
        if isUndoing, isLeftToLeader {
            return "interrupted: the leader goes on with the rollback, and `swarmctl stack status \(stack)` shows it"
        }
        if isUndoing {
            return "interrupted while stack \(stack) was being rolled back" + (wayBack.map { ": \($0)" } ?? "")
        }
        if isSubmitted, underWay != nil || !left.isEmpty {
            return
                "interrupted: the managers go on with the deployment of stack \(stack); `swarmctl stack status \(stack)` "
                + "shows it, and `swarmctl stack cancel \(stack)` stops it"
        }
        guard !done.isEmpty || underWay != nil else { return "interrupted: nothing was changed in stack \(stack)" }
        var lines = ["interrupted: stack \(stack) is only partly deployed"]
        if underWay == nil, left.isEmpty {
            lines = ["interrupted: the cluster goes on with the deployment of stack \(stack)"]
            if let progress {
                if !progress.complete.isEmpty { lines.append("  done: " + progress.complete.joined(separator: ", ")) }
                if !progress.open.isEmpty { lines.append("  not done: " + progress.open.joined(separator: ", ")) }
            }
            lines.append("`swarmctl stack ps \(stack)` shows how far it is")
        } else {
            if !done.isEmpty { lines.append("  done: " + done.joined(separator: ", ")) }
            if let underWay { lines.append("  in progress, and perhaps done: " + underWay) }
            if !left.isEmpty { lines.append("  not done: " + left.joined(separator: ", ")) }
            if let job { lines.append("  the job \(job) runs to its end; the next deployment waits for it") }
        }
        if isLeftToLeader {
            lines.append(
                "The managers roll it back unless it is complete and works: see `swarmctl stack status \(stack)`")
            return lines.joined(separator: "\n")
        }
        let written = upgraded.filter { !left.contains("service \($0)") }
        if let caution = WayBack.caution(about: written) { lines.append(caution + ".") }
        let ways = ["deploy again to continue", wayBack].compactMap { $0 }
        return lines.joined(separator: "\n") + "\nNothing is undone automatically: " + ways.joined(separator: ", or ")
    }

    private var wayBack: String? {
        switch returnPoint {
        case nil: nil
        case 0?: "run `swarmctl stack rm \(stack)` to remove the stack"
        case let number?:
            "run `swarmctl stack rollback --to \(number) \(stack)` to restore the previous state"
        }
    }
}
