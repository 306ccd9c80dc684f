public import ClusterModel
public import Primitives

/// The state of a dependency of `stack run`, which waits for it as a hook does.
public enum CommandDependency: Hashable, Sendable {
    case met
    /// The condition is met, and the service may be about to listen. A timeout ends this wait without a failure.
    case silent(String)
    case waiting(String)
    case failed(String)

    /// - Parameter isOwner: whether the command runs in the service's network namespace.
    public init(
        _ condition: ServiceProcedure.Dependency.Condition, of service: ServiceFacts, isOwner: Bool, waited: Duration,
        date: Timestamp
    ) {
        switch isOwner ? DependencyState(condition, ofOwner: service) : DependencyState(condition, of: service) {
        case .failed(let reason): self = .failed("\(service.name) \(condition.denial): \(reason)")
        case .waiting(let text, let problem):
            self = .waiting("\(service.name) \(condition.infinitive): \(text)" + (problem.map { "; \($0)" } ?? ""))
        case .met:
            self = .met
            guard condition != .completed, !isOwner,
                let listener = AwaitedListener(of: service, waited: waited, date: date), !listener.isOverdue
            else { return }
            self = .silent("\(service.name) to listen at port \(listener.ports)")
        }
    }
}

extension ServiceFacts {
    /// Whether a command leaves this dependency as it is: it runs, is about to, or has done its work.
    public var servesCommands: Bool {
        if isAsleep || mode == .replicated(0) { return false }
        let current = tasks.filter(\.isCurrent)
        if isScheduled || tasks.contains(where: { $0.state == .running }) { return true }
        // A database that is not healthy yet may be recovering from a crash. If it keeps failing, the files may mend it.
        if tasks.contains(where: { $0.state == .starting }) { return current.count { $0.state == .failed } <= 1 }
        if restart.condition != .any, current.contains(where: { $0.state == .complete }) { return true }
        return !current.contains { $0.state.isTerminal } && current.contains { $0.state >= .assigned }
    }
}
