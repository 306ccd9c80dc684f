import ClusterModel
import ClusterState
import Primitives

/// Ends the deployments whose client is gone, and trims the history of deployments.
///
/// Silence is measured on this leader's clock, from the last renewal that it has seen. So no clocks are compared, and a
/// new leader gives each client its whole time again.
struct DeploymentLoop: FencingLoop {
    var steadySince = Timestamp.zero
    private var heard: [DeploymentID: (renewals: UInt64, time: Timestamp)] = [:]
    /// Nil while there is no deployment.
    private var nextReview: Timestamp?

    mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        guard tables.deployments.count > 0 else {
            (heard, nextReview) = ([:], nil)
            return LoopOutput()
        }
        if let nextReview, now < nextReview, changes?.contains(where: \.concernsDeployments) == false {
            return LoopOutput(wakeAt: nextReview)
        }
        let all = tables.deployments.sorted.sorted { $0.meta.specVersion < $1.meta.specVersion }
        let known = exchange(&heard, with: [:])
        var transactions: [Transaction] = []
        var busyStacks: Set<String> = []
        for deployment in all where !deployment.isFinished {
            let last = known[deployment.id].flatMap { $0.renewals == deployment.renewals ? $0.time : nil } ?? now
            let since = min(now, max(last, steadySince))
            heard[deployment.id] = (deployment.renewals, since)
            // Each step is planned from the present state of its stack.
            if busyStacks.contains(deployment.stack) { continue }
            let step = step(for: deployment, silence: now - since, tables, now: now, random: &random)
            if step.isEmpty { continue }
            busyStacks.insert(deployment.stack)
            transactions.append(Transaction(step, time: now).checked(in: tables))
        }
        var batch = ChangeBatch()
        for old in Self.expired(among: all, tables, now: now) where !batch.isFull {
            batch.add(.delete(.deployment(old.id), version: old.meta.version))
        }
        nextReview = now + (heard.isEmpty ? DeploymentLimits.historyInterval : DeploymentLimits.reviewInterval)
        return LoopOutput(transactions: transactions + batch.transactions(at: now), wakeAt: nextReview)
    }

    private func step(
        for deployment: StoredDeployment, silence: Duration, _ tables: ClusterTables, now: Timestamp,
        random: inout SeededRandom
    ) -> [Change] {
        switch deployment.client {
        case .attached where silence >= DeploymentLimits.turnTimeout:
            var silent = deployment
            (silent.client, silent.turn) = (.silent, .released)
            return [.update(silent)]
        case .silent where silence >= DeploymentLimits.clientTimeout, .detached:
            return DeploymentEnding(deployment, in: tables, now: now).step(steadySince: steadySince, random: &random)
        case .attached, .silent: return []
        }
    }

    /// The finished deployments beyond the limits, and those of removed stacks. A stack whose first deployment failed
    /// has no services either, so failures stay for a while.
    ///
    /// - Parameter all: oldest first.
    private static func expired(among all: [StoredDeployment], _ tables: ClusterTables, now: Timestamp)
        -> [StoredDeployment]
    {
        var living = Set(all.filter { !$0.isFinished }.map(\.stack))
        tables.services.forEachUnordered { if let stack = $0.spec.stack { living.insert(stack) } }
        var (counts, total) = ([String: Int](), 0)
        return all.reversed().filter { deployment in
            guard deployment.isFinished else { return false }
            let isRemoved =
                !living.contains(deployment.stack)
                && (deployment.phase == .succeeded || deployment.since + DeploymentLimits.orphanRetention <= now)
            counts[deployment.stack, default: 0] += 1
            if isRemoved || counts[deployment.stack, default: 0] > DeploymentLimits.historyPerStack { return true }
            total += 1
            return total > DeploymentLimits.history
        }
    }
}

extension StateChange {
    fileprivate var concernsDeployments: Bool {
        switch (before, after) {
        case (.deployment, _), (_, .deployment): true
        case (.service(let removed), nil): removed.spec.stack != nil
        default: false
        }
    }
}
