import ClusterModel
public import Primitives

/// Names the usual mistakes while a wait goes on. None of them proves that waiting is in vain: a program may crash until
/// its database is up, or open another port first.
public struct MistakeWatch: Sendable {
    public struct Notice: Hashable, Sendable {
        /// The ID of the task whose log to show.
        public let task: String
        public let problem: TaskProblem
        public let isFormerVersionServing: Bool
    }

    private struct Mistake: Hashable {
        let service: String
        let cause: Cause
    }

    private static let silentOutageDelay = Duration.seconds(30)

    private var firstSeen: [Mistake: Duration] = [:]
    private var named: Set<Mistake> = []
    private var downSince: [String: Duration] = [:]
    private var namedOutages: Set<String> = []

    public init() {}

    /// The services whose update has left no serving task, each once. Call it after ``notices(about:at:date:)``.
    ///
    /// - Parameter includesSilent: whether a task counts that shows no mistake, but is late.
    public mutating func outages(among services: [ServiceFacts], includesSilent: Bool, at now: Duration)
        -> [ServiceFacts]
    {
        var found: [ServiceFacts] = []
        for service in services where service.update?.state == .updating {
            if case .job = service.mode { continue }
            let wanted = service.tasks.filter(\.isWanted)
            if wanted.contains(where: \.isServing) {
                downSince[service.id] = nil
                continue
            }
            let since = downSince[service.id] ?? now
            downSince[service.id] = since
            // Only the successor of a version that has served has this cause.
            let lacksPort = wanted.contains { $0.knownCause == .portClosed }
            let hasStoppedOne = service.tasks.contains { !$0.isCurrent && $0.state == .shutdown }
            let isLate = includesSilent && now - since >= Self.silentOutageDelay
            guard lacksPort || hasStoppedOne, isLate || named.contains(where: { $0.service == service.id }),
                namedOutages.insert(service.id).inserted
            else { continue }
            found.append(service)
        }
        return found
    }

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
                // A paused update starts the former version again, in a younger task and after an outage.
                let isServing = service.tasks.prefix { $0.id != task.id }.contains { !$0.isCurrent && $0.isServing }
                found.append(
                    Notice(task: task.id, problem: service.problem(of: task), isFormerVersionServing: isServing))
            }
        }
        return found
    }
}

extension TaskFacts {
    fileprivate var isServing: Bool { isWanted && isRunningAndReady && knownCause != .portClosed }

    fileprivate func showsMistake(at date: Timestamp) -> Bool {
        switch knownCause {
        case .nonZeroExit?, .outOfMemory?, .unhealthy?: !state.isTerminal || hasFailed(within: .zero, of: date)
        // A task that serves gets a warning at the end instead.
        case .portUnused?: isWanted && !isRunningAndReady
        default: isWanted && cause?.listenerFault != nil
        }
    }
}
