public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Executes the plans of deployments, ends those whose client has detached or is gone, and trims their history.
///
/// Silence is measured on this leader's clock, from the last renewal that it has seen. So no clocks are compared, and a
/// new leader gives each client its whole time again.
public struct DeploymentLoop: ControlLoop, FencingLoop {
    /// Checks a planned spec against the cluster, which may have changed since the plan was submitted.
    public typealias Validation = @Sendable (ServiceSpec, ClusterTables) throws(Failure) -> Void

    /// What this leader remembers of an unfinished deployment.
    private struct Attention: Sendable {
        var renewals: UInt64
        var heardAt: Timestamp
        var steadySince: Timestamp
        /// The transactions of its plan since the last pause.
        var burst = 0
        var nextStep = Timestamp.zero
        var watch: UnattendedWatch?
    }

    public var steadySince = Timestamp.zero
    private let validate: Validation
    private var attended: [DeploymentID: Attention] = [:]
    /// Nil while there is no deployment.
    private var nextReview: Timestamp?

    public init(validate: @escaping Validation) { self.validate = validate }

    /// - Parameter zones: time zones for the schedules of backups.
    public init(zones: @escaping TimeZones = { _ in .utc }) {
        self.init { (spec: ServiceSpec, tables: ClusterTables) throws(Failure) in
            let existing = tables.service(named: spec.name)
            try ServiceValidation.validate(spec, existing: existing, in: tables)
            try ServiceValidation.checkRepositories(spec, existing, tables, zones: zones)
        }
    }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        guard tables.deployments.count > 0 else {
            (attended, nextReview) = ([:], nil)
            return LoopOutput()
        }
        if let nextReview, now < nextReview, changes?.contains(where: \.concernsDeployments) == false {
            return LoopOutput(wakeAt: nextReview)
        }
        let all = tables.deployments.sorted.sorted { $0.meta.specVersion < $1.meta.specVersion }
        let known = exchange(&attended, with: [:])
        var transactions: [Transaction] = []
        var busyStacks: Set<String> = []
        var wake = now + DeploymentLimits.historyInterval
        for deployment in all where !deployment.isFinished {
            var own = attention(to: deployment, known[deployment.id], now: now)
            // Each step is planned from the present state of its stack.
            if !busyStacks.contains(deployment.stack) {
                let step = step(for: deployment, &own, tables, now: now, random: &random)
                if !step.isEmpty {
                    busyStacks.insert(deployment.stack)
                    transactions.append(Transaction(step, time: now).checked)
                }
            }
            attended[deployment.id] = own
            wake = min(wake, now + DeploymentLimits.reviewInterval)
            if deployment.isExecuting { wake = min(wake, max(now, own.nextStep)) }
        }
        nextReview = wake
        return LoopOutput(transactions: transactions + Self.trimming(all, tables, now: now), wakeAt: wake)
    }

    private func attention(to deployment: StoredDeployment, _ known: Attention?, now: Timestamp) -> Attention {
        var own = known ?? Attention(renewals: deployment.renewals, heardAt: now, steadySince: steadySince)
        if own.renewals != deployment.renewals { (own.renewals, own.heardAt) = (deployment.renewals, now) }
        own.heardAt = min(now, max(own.heardAt, steadySince))
        // The clock has jumped.
        if own.steadySince != steadySince { (own.steadySince, own.nextStep, own.watch) = (steadySince, .zero, nil) }
        if deployment.client == .attached { own.watch = nil }
        return own
    }

    private func step(
        for deployment: StoredDeployment, _ own: inout Attention, _ tables: ClusterTables, now: Timestamp,
        random: inout SeededRandom
    ) -> [Change] {
        let silence = now - own.heardAt
        if deployment.client == .attached, silence >= DeploymentLimits.turnTimeout {
            var silent = deployment
            silent.client = .silent
            // The turn of a plan is the leader's.
            if !deployment.isExecuting { silent.turn = .released }
            return [.update(silent)]
        }
        if case let choice = deployment.emptyStart(in: tables, now: now, random: &random), !choice.isEmpty {
            return choice
        }
        let isDropped = isMutant("PLAN_ENDS_WITH_CLIENT") && deployment.client == .detached
        if deployment.isExecuting, !isDropped { return execute(deployment, &own, tables, now: now, random: &random) }
        guard
            deployment.client == .detached || deployment.client == .silent && silence >= DeploymentLimits.clientTimeout
        else { return [] }
        func verdict() -> UnattendedWatch.Verdict {
            var watch = own.watch ?? UnattendedWatch(deployment, in: tables, now: now, steadySince: steadySince)
            defer { own.watch = watch }
            return watch.verdict(on: deployment, in: tables, now: now)
        }
        return DeploymentEnding(deployment, in: tables, now: now).step(verdict: verdict, random: &random)
    }

    private func execute(
        _ deployment: StoredDeployment, _ own: inout Attention, _ tables: ClusterTables, now: Timestamp,
        random: inout SeededRandom
    ) -> [Change] {
        guard now >= own.nextStep else { return [] }
        guard let plan = tables.plan(of: deployment) else {
            var lost = deployment
            lost.append(DeploymentEvent(.failed, "", at: .zero, .other, "its plan is gone: deploy again"))
            return [.update(lost)]
        }
        var execution = PlanExecution(
            deployment, plan, in: tables, now: now, steadySince: steadySince, validate: validate)
        let (changes, tasks) = execution.step(random: &random)
        own.burst = changes.isEmpty ? 0 : (own.burst + 1) % DeploymentLimits.transactionsPerBurst
        if own.burst == 0 {
            own.nextStep = now + DeploymentLimits.executionInterval + DeploymentLimits.intervalPerTask * tasks
        }
        return changes
    }

    /// Moves the expired deployments to the history, and deletes the plans that nothing can execute or retry.
    private static func trimming(_ all: [StoredDeployment], _ tables: ClusterTables, now: Timestamp) -> [Transaction] {
        var batch = ChangeBatch()
        let expired = expired(among: all, tables, now: now)
        for old in expired where !batch.isFull {
            let entry = HistoryEntry(old)
            if tables.history[entry.id] == nil { batch.add(.create(.history(entry))) }
            batch.add(.delete(.deployment(old.id), version: old.meta.version))
        }
        for deployment in all where deployment.isFinished && !batch.isFull {
            let removals = tables.planRemovals(of: deployment.id)
            guard !removals.isEmpty, !expired.contains(where: { $0.id == deployment.id }),
                DeploymentQueue(ofStack: deployment.stack, in: tables).obstacle(toRetrying: deployment) != nil
            else { continue }
            batch.add(removals)
        }
        return batch.transactions(at: now)
    }

    /// The finished deployments beyond the limits, and those of removed stacks. A stack whose first deployment failed
    /// has no services either, so failures stay for a while, unless a success has followed them.
    ///
    /// - Parameter all: oldest first.
    private static func expired(among all: [StoredDeployment], _ tables: ClusterTables, now: Timestamp)
        -> [StoredDeployment]
    {
        var living = Set(all.filter { !$0.isFinished }.map(\.stack))
        tables.services.forEachUnordered { if let stack = $0.spec.stack { living.insert(stack) } }
        var (counts, total, succeeded) = ([String: Int](), 0, Set<String>())
        return all.reversed().filter { deployment in
            guard deployment.isFinished else { return false }
            if deployment.phase == .succeeded { succeeded.insert(deployment.stack) }
            let isRemoved =
                !living.contains(deployment.stack)
                && (succeeded.contains(deployment.stack) || deployment.since + DeploymentLimits.orphanRetention <= now)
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
