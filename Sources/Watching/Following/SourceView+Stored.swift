public import ClusterModel
public import Primitives
public import SourceSchema

extension SourceView {
    /// The view without the history and the settings.
    ///
    /// - Parameters:
    ///   - production: the source of a preview's production.
    ///   - drift: the services that differ from the deployed revision.
    ///   - isOutline: whether the caller may only view the stack.
    public init(
        stack: String, _ source: StackSource, production: StackSource?, drift: [String], isOutline: Bool = false,
        now: Timestamp
    ) {
        let kind: Origin = source.repository != nil ? .followed : source.previewOf.isEmpty ? .pushed : .preview
        self.init(Stack: stack, Kind: kind, Branch: source.branch, State: .pending)
        let repository = source.repository ?? production?.repository
        (URL, PreviewOf) = (repository?.url, kind == .preview ? source.previewOf : nil)
        Host = source.host.isEmpty ? nil : source.host
        (Deployed, Attempt) = (source.deployed.map(Deployment.init), source.attempt.map(Deployment.init))
        SkippedPreviews = source.skippedPreviews
        // A push is repeated right after the run before it, or not at all.
        let lastRun = (source.attempt ?? source.deployed)?.time ?? .zero
        let isExpected =
            source.isFollowed || now < lastRun + FollowLimits.repeatCheckInterval * FollowLimits.repeatChecks
        AwaitsPoll = source.awaitsPoll && isExpected ? true : nil
        DeployKey = source.repository.flatMap { $0.publicKey.isEmpty ? nil : $0.publicKey }
        // During an unfinished deployment the differences are the deployment's own.
        Drift = source.returnRevision == nil ? drift : []
        let fault: SourceFault?
        (State, fault) = SourceView.phase(of: source, pollFault: source.pollFault ?? production?.pollFault, now: now)
        (Cause, Why) = (fault?.statedCause.name, isOutline ? fault?.outline : fault?.message)
        if State == .deployed, !Drift.isEmpty {
            (State, Why) = (.drifted, "changed or removed by hand: " + Drift.joined(separator: ", "))
        } else if State == .deployed, let first = SkippedPreviews.first {
            Why = "no preview of " + first
        }
        // Drift lets the same commit be pushed again, in case no manager repeats its push.
        guard kind == .pushed, let deployed = source.deployed, deployed.request < source.deployRequests else { return }
        if State != .deploying { Drift.append(SourceView.variablesDrift) }
        if State == .deployed { (State, Why) = (.drifted, "its stored variables have changed: push again") }
    }

    private static let variablesDrift = "stored variables"

    public var isChangedByHand: Bool { Drift.contains { $0 != SourceView.variablesDrift } }

    private static func phase(of source: StackSource, pollFault: SourceFault?, now: Timestamp) -> (Phase, SourceFault?)
    {
        if source.isEnding { return (.ending, nil) }
        if let run = source.attempt, run.fault == nil {
            guard let end = run.leaseEnd, end <= now else { return (.deploying, nil) }
            return (.failed, SourceFault(.interrupted, "the push was interrupted: push again", since: end))
        }
        if let pause = source.pause { return (.paused, pause) }
        // The lack of production's branch is no fault of a preview.
        if let pollFault, source.previewOf.isEmpty || pollFault.cause != .branchMissing {
            return (.unreachable, pollFault)
        }
        guard let last = source.attempt ?? source.deployed, last.request >= source.deployRequests || !source.isFollowed
        else {
            return (.pending, nil)
        }
        if last.fault?.cause == .held { return (.held, last.fault) }
        return (last.fault == nil ? .deployed : last.retryAt == nil ? .failed : .waiting, last.fault)
    }
}

extension SourceView.Deployment {
    public init(_ run: SourceDeployment) {
        self.init(Commit: run.commit, Author: run.author, Subject: run.subject, Time: run.time.rfc3339, By: run.runner)
        (Revision, Addresses, Runs, RetryAt) = (run.revision, run.addresses, run.runs, run.retryAt?.rfc3339)
        if !run.warnings.isEmpty { (Warnings, WarningCount) = (run.warnings, run.warnings.count) }
        ApprovedBy = run.approvedBy.isEmpty ? nil : run.approvedBy
    }
}
