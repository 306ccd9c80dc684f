public import ClusterModel
public import ClusterState
public import Primitives
public import SourceSchema

/// How a run ended.
public enum RunOutcome: Hashable, Sendable {
    case reported(CommitReport)
    /// The child could not be started, for this reason.
    case notStarted(String)
    /// The child was ended after ``FollowLimits/runTimeout``.
    case timedOut

    /// Whether the stack was left alone. It keeps the revision of the commit before, so changes by hand still show.
    var isUnchanged: Bool { if case .reported(let report) = self { report.IsUnchanged == true } else { false } }
}

/// The changes of a source that the follower and the API share.
extension StackSource {
    public var deployed: SourceDeployment? { history.first }

    /// Whether the managers deploy the stack: it follows a repository, or is a preview.
    public var isFollowed: Bool { repository != nil || !previewOf.isEmpty }

    /// Whether a run has begun, and has no outcome yet.
    public var isDeploying: Bool { attempt.map { $0.fault == nil } ?? false }

    /// Whether the pushed commit is due to be deployed again. A pushed stack has no polls, so `awaitsPoll` asks for that.
    public var awaitsRepeat: Bool { !isFollowed && awaitsPoll && !isDeploying && returnRevision == nil }

    /// Asks for a poll. The request may announce the image that a commit waits for, so that commit is tried again.
    public mutating func requestPoll(deploys: Bool, now: Timestamp) {
        pollRequests &+= 1
        awaitsPoll = true
        if deploys { deployRequests &+= 1 }
        if attempt?.fault?.cause == .imageMissing { attempt?.retryAt = now }
    }

    /// Pauses after a rollback by hand, and disowns a deployment under way, which would undo it.
    public mutating func noteRollback(to revision: UInt64, by user: String, now: Timestamp) {
        returnRevision = nil
        if isDeploying { attempt = nil }
        pause = SourceFault(.rolledBack, "\(user) rolled the stack back to revision \(revision)", since: now)
    }

    /// After a rollback the stack does not run its deployed commit, so the branch's head is deployed in any case.
    public mutating func resume(now: Timestamp) {
        guard let pause else { return }
        requestPoll(deploys: pause.cause == .rolledBack, now: now)
        self.pause = nil
    }

    /// Ends the run in ``attempt``.
    ///
    /// - Parameters:
    ///   - wasWhole: whether the run began on a stack that no earlier run had left deployed in part.
    ///   - retries: whether a run that could not deploy is repeated.
    mutating func finish(_ outcome: RunOutcome, wasWhole: Bool, retries: Bool, now: Timestamp) {
        guard var run = attempt else { return }
        (run.time, run.leaseEnd, run.retryAt) = (now, nil, nil)
        var (cause, message, mayRetry) = (SourceCause.interrupted, "", retries)
        switch outcome {
        case .reported(let report):
            if let commit = report.Commit, GitName.isCommit(commit), commit != run.commit {
                (run.commit, run.approvedBy) = (commit, "")
            }
            run.warnings = StackSource.stored(report.Warnings ?? [], limit: FollowLimits.warnings)
            run.author = (report.Author ?? run.author).clipped(to: FollowLimits.textBytes)
            run.subject = (report.Subject ?? run.subject).clipped(to: FollowLimits.textBytes)
            message = report.Message.clipped(to: FollowLimits.messageBytes)
            switch report.Outcome {
            case .deployed:
                run.addresses = report.Addresses.prefix(FollowLimits.addresses).map {
                    $0.clipped(to: FollowLimits.textBytes)
                }
                if outcome.isUnchanged { run.revision = deployed?.revision }
                run.inputs = DeployedInputs(report)
                history = [run] + history.prefix(FollowLimits.rememberedDeployments - 1).map(\.asEarlier)
                (attempt, returnRevision) = (nil, nil)
                return
            case .failed: (cause, mayRetry, returnRevision) = (.commitFailed, false, nil)
            case .held: (cause, mayRetry, returnRevision) = (.held, false, nil)
            case .waiting: cause = .imageMissing
            case .unreachable: cause = .serverUnreachable
            case .interrupted: break
            }
        case .notStarted(let reason): (cause, message) = (.cannotRun, reason.clipped(to: FollowLimits.messageBytes))
        case .timedOut:
            message = "the deployment was ended after \(FollowLimits.runTimeout.components.seconds / 60) minutes"
            mayRetry = false
        }
        if [.commitFailed, .interrupted].contains(cause) { forgetDigest() }
        if cause == .commitFailed { endImageRequests(of: run) }
        if wasWhole, cause != .interrupted { returnRevision = nil }
        if mayRetry, run.runs < FollowLimits.runsPerCommit {
            run.retryAt = now + FollowLimits.runBackoff.pause(after: Int(run.runs))
        } else if let returnRevision, returnRevision > 0 {
            message +=
                "\nThe stack may be deployed in part: \(Remedy.rollBackStack(returnRevision)) undoes that."
                + " If a new image has converted a service's data, a rollback could damage it: deploy again instead."
        }
        run.fault = SourceFault(cause, message, since: now)
        if case .reported(let report) = outcome {
            run.fault?.statedCause.subject = (report.Cause ?? "").clipped(to: FollowLimits.textBytes)
        }
        attempt = run
    }

    /// Takes, renews or ends the lease of a push.
    ///
    /// - Parameter revision: the stack's present revision; needed unless the update renews a lease.
    /// - Throws: ``Failure`` `alreadyExists` while another push holds the lease or after it has taken over,
    ///   `failedPrecondition` unless the stack is pushed.
    public mutating func apply(
        _ push: PushUpdate, by user: String, revision: UInt64?, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) {
        try check(push, in: tables, now: now)
        if deployed?.runID == push.ID { return }
        if attempt?.runID != push.ID {
            if isDeploying { forgetDigest() }
            var run = SourceDeployment()
            (run.runID, run.commit, run.time, run.runs, run.runner) = (push.ID, push.Commit, now, 1, user)
            (run.request, awaitsPoll) = (deployRequests, false)
            run.author = push.Author.clipped(to: FollowLimits.textBytes)
            run.subject = push.Subject.clipped(to: FollowLimits.textBytes)
            (attempt, branch, returnRevision) = (run, push.Branch, returnRevision ?? revision)
        } else if !isDeploying {
            return
        }
        guard let report = push.Report else {
            attempt?.leaseEnd = now + PushUpdate.leaseDuration
            return
        }
        finish(.reported(report), wasWhole: returnRevision == revision, retries: false, now: now)
        if report.Outcome == .deployed, report.IsUnchanged != true { history[0].revision = revision }
    }

    /// Throws as ``apply(_:by:revision:in:now:)`` does.
    public func check(_ push: PushUpdate, in tables: ClusterTables, now: Timestamp) throws(Failure) {
        guard !isFollowed else {
            throw Failure(
                .failedPrecondition,
                "the stack follows a repository: push there, or have an administrator run \(Remedy.unfollowSource)")
        }
        guard GitName.isCommit(push.Commit), GitName.isBranch(push.Branch),
            (1...FollowLimits.textBytes).contains(push.ID.utf8.count)
        else { throw Failure(.invalidArgument, "a push needs an ID, a valid branch, and the full id of a commit") }
        guard let other = attempt ?? deployed, other.runID != push.ID, deployed?.runID != push.ID else { return }
        if push.HasLease == true {
            throw Failure(.alreadyExists, "\(other.runner) has pushed \(other.commit.prefix(7)), which took over")
        }
        if let end = other.leaseEnd, end > now,
            record(in: tables)?.givesWay(to: push.Commit, in: tables, now: now) != true
        {
            throw Failure(.alreadyExists, "\(other.runner) is pushing \(other.commit.prefix(7)) to this stack")
        }
    }
}
