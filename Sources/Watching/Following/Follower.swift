public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives
public import SourceSchema

/// Decides when repositories are polled, commits deployed, and previews made and removed.
///
/// One manager at a time has an instance, for as long as ``isDuty(of:isLeader:in:)`` holds. A run is stored before it
/// starts, so the next manager's instance finds one that has no outcome. Polls are kept in memory only.
public struct Follower: Sendable {
    public enum Directive: Hashable, Sendable {
        /// The shell completes the writes of a pass before it asks for the next pass.
        case write(SourceWrite)
        /// Answered by ``onPolled(_:_:knownHosts:now:)``.
        case poll(GitRemote)
        /// Answered by ``onEnded(_:_:)``, also after `cancel`.
        case deploy(CommitJob, GitRemote)
        /// Removes a preview's services and other objects. Answered like `deploy`, with the outcome `deployed`.
        case remove(stack: String)
        case cancel(stack: String)
        /// Answered by ``onNotified(_:isDelivered:now:)``.
        case notify(url: String, FailureNotice)
    }

    public struct Pass: Sendable {
        public var directives: [Directive] = []
        /// When the next pass is due if nothing happens.
        public var wakeUp: Timestamp?

        mutating func wake(at time: Timestamp) { wakeUp = min(wakeUp ?? time, time) }
    }

    struct Run: Sendable {
        var id: String
        var commit = ""
        /// Nil for a removal.
        var remote: GitRemote?
        var isPreview = false
        /// Whether the stack had no return revision before this run.
        var wasWhole = false
        var isStarted = false
        var isCancelled = false
        /// Whether it is being ended for a newer commit. Its outcome is stored, unlike that of a cancelled run.
        var isSuperseded = false
        var outcome: RunOutcome?
    }

    struct Retry: Sendable {
        var failures = 0
        var time = Timestamp.zero

        mutating func fail(now: Timestamp) {
            failures += 1
            time = now + FollowLimits.runBackoff.pause(after: failures)
        }
    }

    struct Delivery: Sendable {
        var notice: SourceFault
        var isRunning = false
        var isOver = false
        var retry = Retry()
    }

    private let runner: String
    private let tenure: UInt64
    private var runCount: UInt64 = 0
    var polls = Polls()
    /// By stack.
    var runs: [String: Run] = [:]
    var removals: [String: Retry] = [:]
    private var deliveries: [String: Delivery] = [:]
    /// The stacks whose present poll fault has been stored as a notice.
    private var noticed: Set<String> = []

    /// - Parameters:
    ///   - runner: this manager's host name.
    ///   - tenure: a random number, which makes the ids of runs unique.
    public init(runner: String, tenure: UInt64) {
        self.runner = runner
        self.tenure = tenure
    }

    /// Whether a manager follows the repositories: the first labelled one that is not down, or else the leader.
    ///
    /// Labelled managers with a sound disk come first. Memory does not count: a build may use it up, and would then be
    /// handed from manager to manager.
    public static func isDuty(of manager: NodeID, isLeader: Bool, in tables: ClusterTables) -> Bool {
        if tables.cluster?.isDrill == true { return false }
        var builders: [(Handicap, NodeID)] = []
        tables.nodes.forEachUnordered { node in
            guard node.manager != nil, node.spec.role == .manager, node.status.state != .down,
                node.spec.labels[CommitJob.builderLabel] == "true"
            else { return }
            builders.append((Handicap.ofDisk(of: node), node.id))
        }
        return builders.min { $0 < $1 }.map { $0.1 == manager } ?? isLeader
    }

    // MARK: Events

    /// - Parameter knownHosts: the server's keys after the poll.
    public mutating func onPolled(_ remote: GitRemote, _ outcome: PollOutcome, knownHosts: String, now: Timestamp) {
        polls.finish(remote, outcome, knownHosts: knownHosts, now: now)
    }

    public mutating func onEnded(_ stack: String, _ outcome: RunOutcome) {
        guard let run = runs[stack] else { return }
        runs[stack]?.outcome = outcome
        // The branch has moved since the poll, whose head must not be deployed over the newer one.
        if case .reported(let report) = outcome, report.Commit ?? run.commit != run.commit, let remote = run.remote {
            polls.discard(remote)
        }
    }

    public mutating func onNotified(_ stack: String, isDelivered: Bool, now: Timestamp) {
        guard var delivery = deliveries[stack] else { return }
        delivery.retry.fail(now: now)
        delivery.isRunning = false
        delivery.isOver = isDelivered || delivery.retry.failures >= FollowLimits.noticeAttempts
        deliveries[stack] = delivery
    }

    // MARK: Passes

    public mutating func pass(_ tables: ClusterTables, now: Timestamp) -> Pass {
        var pass = Pass()
        let stacks = FollowedStack.all(in: tables)
        let byName = Dictionary(uniqueKeysWithValues: stacks.map { ($0.name, $0) })
        polls.start(for: stacks, now: now, &pass)
        dropRuns(byName, &pass)
        deliveries = deliveries.filter { $1.isRunning || byName[$0]?.source.pendingNotice == $1.notice }
        removals = removals.filter { byName[$0.key] != nil }
        noticed = noticed.filter { byName[$0] != nil }
        let previews = Dictionary(grouping: stacks.filter(\.isPreview), by: \.source.previewOf)
        var claimed: Set<String> = []
        for var stack in stacks {
            let stored = stack.source
            var revision: SourceWrite.RevisionUse?
            let answer = stack.remote.flatMap { polls.answer(of: $0, for: stack.name) }
            if stack.source.isEnding {
                end(stack, now: now, &pass)
                continue
            }
            if stack.isPreview { stack.followParent(answer?.heads) }
            if !stack.source.isEnding {
                if let answer, !stack.isPreview {
                    note(answer, in: &stack, now: now)
                    let made = stack.newPreviews(answer.heads, besides: previews[stack.name] ?? [], tables, &claimed)
                    pass.directives += made.map { .write(.create(stack: $0.name, $0.source)) }
                }
                deliver(&stack, now: now, &pass)
                revision = advance(&stack, answer, tables, now: now, &pass)
                if let answer { stack.endPollRequest(after: answer) }
            }
            if stack.source != stored { pass.directives.append(.write(.update(stack.record, revision))) }
        }
        return pass
    }

    /// Forgets or cancels the runs that are not the stored ones: finished, never stored, or disowned.
    private mutating func dropRuns(_ stacks: [String: FollowedStack], _ pass: inout Pass) {
        for (name, run) in runs.sorted(by: { $0.key < $1.key }) {
            let source = stacks[name]?.source
            let isOwned =
                source.map { $0.isEnding ? run.remote == nil : $0.isDeploying && $0.attempt?.runID == run.id } ?? false
            if isOwned, !run.isCancelled { continue }
            if !run.isStarted || run.outcome != nil {
                runs[name] = nil
            } else if !run.isCancelled {
                runs[name]?.isCancelled = true
                pass.directives.append(.cancel(stack: name))
            }
        }
    }

    /// Notes what a poll found. A fault is stored only when its cause changes, so repeated polls write nothing.
    private mutating func note(_ answer: Polls.Answer, in stack: inout FollowedStack, now: Timestamp) {
        if stack.source.repository?.knownHosts == "" { stack.source.repository?.knownHosts = answer.knownHosts }
        var fault: SourceFault?
        switch answer.outcome {
        case .fault(let cause, let message): fault = SourceFault(cause, message, since: now)
        case .heads(let heads) where heads[stack.source.branch] == nil:
            fault = SourceFault(.branchMissing, "the repository has no branch \(stack.source.branch)", since: now)
        case .heads: noticed.remove(stack.name)
        }
        if fault?.cause != stack.source.pollFault?.cause {
            stack.source.pollFault = fault
            if fault?.cause == .branchMissing { stack.notify(of: fault) }
        }
        guard answer.failures >= FollowLimits.pollFailuresBeforeNotice, !noticed.contains(stack.name) else { return }
        if stack.source.pendingNotice == stack.source.pollFault { noticed.insert(stack.name) }
        stack.notify(of: stack.source.pollFault)
    }

    private mutating func deliver(_ stack: inout FollowedStack, now: Timestamp, _ pass: inout Pass) {
        guard let notice = stack.source.pendingNotice else { return }
        var delivery = deliveries[stack.name] ?? Delivery(notice: notice)
        guard !delivery.isRunning, delivery.notice == notice else { return }
        guard !delivery.isOver, let url = stack.repository?.noticeURL, !url.isEmpty else {
            stack.source.pendingNotice = nil
            return
        }
        guard delivery.retry.time <= now else { return pass.wake(at: delivery.retry.time) }
        // A notice that this pass has made is sent once it is stored.
        guard stack.storedNotice == notice else { return }
        delivery.isRunning = true
        deliveries[stack.name] = delivery
        pass.directives.append(.notify(url: url, FailureNotice(notice, of: stack)))
    }

    /// Takes the next step of a stack's deployment: store a run, start it, or store its outcome.
    private mutating func advance(
        _ stack: inout FollowedStack, _ answer: Polls.Answer?, _ tables: ClusterTables, now: Timestamp,
        _ pass: inout Pass
    ) -> SourceWrite.RevisionUse? {
        guard let remote = stack.remote else { return nil }
        if let run = runs[stack.name] {
            if run.isCancelled { return nil }
            if let outcome = run.outcome {
                stack.finish(outcome, wasWhole: run.wasWhole, now: now)
                return stack.source.attempt == nil && !outcome.isUnchanged ? .outcome : nil
            }
            if !run.isStarted { pass.directives.append(.deploy(stack.job(commit: run.commit, in: tables), remote)) }
            runs[stack.name]?.isStarted = true
            guard run.isStarted, !run.isSuperseded, let head = answer?.heads?[stack.source.branch], head != run.commit
            else { return nil }
            if stack.givesWay(to: head, in: tables, now: now) {
                runs[stack.name]?.isSuperseded = true
                pass.directives.append(.cancel(stack: stack.name))
            } else {
                pass.wake(at: now + FollowLimits.takeoverInterval)
            }
            return nil
        }
        if awaitsLeader(&stack, head: answer?.heads?[stack.source.branch], tables, now: now, &pass) { return nil }
        if stack.source.isDeploying {
            let message = "the deployment on \(stack.source.attempt?.runner ?? "") was interrupted"
            stack.finish(.reported(CommitReport(Outcome: .interrupted, Message: message)), wasWhole: false, now: now)
            // The commit is not to blame for a change of manager, so it needs no pause.
            if stack.source.attempt?.retryAt != nil { stack.source.attempt?.retryAt = now }
            return nil
        }
        // A commit waits for the stack's start: its hooks and its verdict need tasks.
        if tables.isStopped(stack: stack.name) { return nil }
        // A run uses only stored host keys.
        guard stack.source.pause == nil, let answer, answer.knownHosts == remote.knownHosts,
            let head = answer.heads?[stack.source.branch],
            var next = stack.nextRun(of: head, request: answer.deployRequests, now: now, &pass),
            hasRoom(forPreview: stack.isPreview)
        else { return nil }
        runCount += 1
        var random = SeededRandom(seed: tenure ^ runCount << 32)
        (next.runID, next.runner) = (DeploymentID(using: &random).description, runner)
        let isWhole = stack.source.returnRevision == nil || stack.hasCompletedByItself(in: tables)
        runs[stack.name] = Run(
            id: next.runID, commit: head, remote: remote, isPreview: stack.isPreview, wasWhole: isWhole)
        stack.source.attempt = next
        return isWhole ? .returnPoint : nil
    }

    /// Leaves the deployment of an interrupted run to the leader, and takes over its failure, so that no hook runs again.
    /// After a success the run is repeated, which changes no service and completes the report.
    private func awaitsLeader(
        _ stack: inout FollowedStack, head: String?, _ tables: ClusterTables, now: Timestamp, _ pass: inout Pass
    ) -> Bool {
        guard stack.source.isDeploying || stack.source.attempt?.fault?.cause == .interrupted,
            let record = stack.source.record(in: tables), record.hasPlan
        else { return false }
        if let report = record.report, report.Outcome == .failed {
            stack.finish(.reported(report), wasWhole: false, now: now)
            return true
        }
        if record.isFinished || head.map({ stack.givesWay(to: $0, in: tables, now: now) }) == true { return false }
        pass.wake(at: now + FollowLimits.takeoverInterval)
        return true
    }

    /// Whether another deployment may start. Previews alone never hold production up, because each may wait for minutes.
    private func hasRoom(forPreview isPreview: Bool) -> Bool {
        let deployments = runs.values.filter { $0.remote != nil }
        return deployments.count < FollowLimits.concurrentRuns || !isPreview && deployments.allSatisfy(\.isPreview)
    }

    /// Removes a preview's objects, and then its record.
    private mutating func end(_ stack: FollowedStack, now: Timestamp, _ pass: inout Pass) {
        if let run = runs[stack.name] {
            guard let outcome = run.outcome else { return }
            if case .reported(let report) = outcome, report.Outcome == .deployed {
                return pass.directives.append(.write(.delete(stack.record)))
            }
            runs[stack.name] = nil
            removals[stack.name, default: Retry()].fail(now: now)
        }
        if let time = removals[stack.name]?.time, time > now { return pass.wake(at: time) }
        // A removal waits for the tasks of a node that is down, so it takes no deployment's place.
        guard runs.values.count(where: { $0.remote == nil }) < FollowLimits.concurrentRuns else { return }
        runs[stack.name] = Run(id: "", isStarted: true)
        pass.directives.append(.remove(stack: stack.name))
    }
}
