import ClusterModel
public import Primitives

/// Names the usual mistakes while a wait goes on. None of them proves that waiting is in vain: a program may crash until
/// its database is up, or open another port first.
public struct MistakeWatch: Sendable {
    public struct Notice: Hashable, Sendable {
        /// The ID of the task whose log to show.
        public let task: String
        /// `web.1: task: non-zero exit (1)`
        public let problem: String
        public let isFormerVersionServing: Bool
    }

    private struct Mistake: Hashable {
        let service: String
        let cause: Cause
    }

    private var firstSeen: [Mistake: Duration] = [:]
    private var named: Set<Mistake> = []

    public init() {}

    /// - Parameters:
    ///   - services: those that have not converged.
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    /// - Returns: each service's mistakes once.
    public mutating func notices(about services: [ServiceFacts], at now: Duration, date: Timestamp) -> [Notice] {
        var found: [Notice] = []
        for service in services {
            if case .job = service.mode { continue }
            for var task in service.tasks.reversed() where task.isCurrent {
                guard let cause = task.cause, task.showsMistake(at: date) else { continue }
                let mistake = Mistake(service: service.id, cause: cause)
                let since = firstSeen[mistake] ?? now
                firstSeen[mistake] = since
                guard now - since >= WaitLimits.noticeDelay, named.insert(mistake).inserted else { continue }
                if task.knownCause == .portUnused { task.error = task.message }
                let isServing = service.tasks.contains { !$0.isCurrent && $0.isWanted && $0.isRunningAndReady }
                found.append(
                    Notice(task: task.id, problem: service.problem(of: task), isFormerVersionServing: isServing))
            }
        }
        return found
    }
}

extension TaskFacts {
    fileprivate func showsMistake(at date: Timestamp) -> Bool {
        switch knownCause {
        case .nonZeroExit?, .outOfMemory?, .unhealthy?: !state.isTerminal || hasFailed(within: .zero, of: date)
        // A task that serves gets a warning at the end instead.
        case .portUnused?: isWanted && !isRunningAndReady
        default: isWanted && cause?.listenerFault != nil
        }
    }
}
