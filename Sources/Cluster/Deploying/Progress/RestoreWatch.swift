public import ClusterModel
public import Primitives

/// Applies the ``StackWatch`` to services that start on restored data, as to the new services of a deployment. It leaves
/// out what happened before the restore: former tasks, the result of the last update, and jobs that had ended.
public struct RestoreWatch: Sendable {
    public private(set) var verdict = StackWatch.Verdict.waiting
    /// The services that are not up, ordered by name.
    public private(set) var open: [StackProgress.Member] = []

    private var watch: StackWatch
    private let neighbours: Set<String>
    /// IDs of the tasks that had been replaced at the first look.
    private var former: Set<String>?
    private var runningJobs: Set<String> = []

    /// - Parameter neighbours: the names of the services that were failing before, and have none of the restored data.
    ///   They may stay ``open`` in a success.
    public init(_ specs: [ServiceSpec], timeout: Duration?, neighbours: Set<String>) {
        (watch, self.neighbours) = (StackWatch(restarting: specs, timeout: timeout), neighbours)
    }

    /// Why a service is not up at this moment; nil if it is. Only a watch shows whether it stays up.
    public static func glance(at service: ServiceFacts) -> String? {
        var watch = RestoreWatch([], timeout: nil, neighbours: [])
        watch.former = []
        watch.judge([service], at: .zero, date: .zero)
        return watch.open.first?.reason
    }

    /// - Parameters:
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    public mutating func judge(_ services: [ServiceFacts], at now: Duration, date: Timestamp) {
        former = former ?? Set(services.flatMap(\.tasks).filter { !$0.isWanted }.map(\.id))
        let judged = services.compactMap { sinceRestore($0) }
        let result = watch.judge(judged, neighbours: neighbours, at: now, date: date)
        (verdict, open) = (result.verdict, result.progress.open)
        // A neighbour may recover with the others, so it is awaited until it fails again.
        let isExcused = open.allSatisfy { service in
            let hasFailed = service.facts.tasks.contains { !$0.error.isEmpty || $0.state.isTerminal }
            return neighbours.contains(service.name)
                && (hasFailed && service.progress.watchTime == .zero || verdict != .waiting)
        }
        if isExcused, !open.isEmpty { verdict = .converged }
    }

    private mutating func sinceRestore(_ service: ServiceFacts) -> ServiceFacts? {
        var facts = service
        if case .job = service.mode {
            if service.tasks.contains(where: { $0.isWanted && !$0.state.isTerminal }) { runningJobs.insert(service.id) }
            return runningJobs.contains(service.id) && !service.isScheduled ? service : nil
        }
        if service.update?.isCanary != true { facts.update = nil }
        facts.tasks.removeAll { former?.contains($0.id) == true }
        for index in facts.tasks.indices {
            // After a failed update, replicas start again with the version that they had.
            if facts.update == nil { facts.tasks[index].isCurrent = true }
            if facts.tasks[index].knownCause == .portClosed { facts.tasks[index].isReady = false }
        }
        return facts
    }
}

extension StackProgress.Member {
    /// Why the service is not up.
    public var reason: String {
        if case .failed(let text) = progress.verdict { return text }
        let failure = facts.tasks.last { $0.state == .failed }.map(facts.problem)?.description
        return progress.problems.first?.description ?? facts.activity ?? failure ?? progress.summary
    }
}
