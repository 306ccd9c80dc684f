public import ClusterModel
public import Primitives
public import SourceSchema

/// The stored facts by which commits are held, approved, or found to change nothing.
extension StackSource {
    /// The baseline for the run in ``attempt``.
    public var baseline: CommitBaseline {
        var baseline = CommitBaseline()
        (baseline.Revision, baseline.UnsetVariables) = (deployed?.revision, deployed?.inputs?.unsetVariables)
        guard let attempt else { return baseline }
        baseline.Approved = attempt.approvedBy.isEmpty ? nil : attempt.commit
        if let deployed, let digest = deployed.inputs?.digest, !digest.isEmpty, deployed.commit != attempt.commit,
            deployed.request >= attempt.request
        {
            baseline.Digest = digest
        }
        return baseline
    }

    /// Lets the held commit be deployed, with the same rights as any other.
    ///
    /// - Parameter commit: its id, or the beginning of it.
    /// - Throws: ``Failure`` `failedPrecondition` unless that commit is the held one.
    public mutating func approve(_ commit: String, by user: String, now: Timestamp) throws(Failure) {
        guard commit.utf8.count >= StackSource.approvalDigits else {
            throw Failure(
                .invalidArgument, "name the held commit by at least \(StackSource.approvalDigits) digits of its id")
        }
        guard let held = attempt, held.fault?.cause == .held else {
            throw Failure(.failedPrecondition, "no commit of the stack is held: \(Remedy.listSources) shows its state")
        }
        guard held.commit.hasPrefix(commit.lowercased()) else {
            throw Failure(
                .failedPrecondition,
                "the held commit is \(held.commit.prefix(StackSource.approvalDigits)), not \(commit.debugDescription): "
                    + "\(Remedy.inspectSource) shows what it would lose")
        }
        if let pause {
            throw Failure(
                .failedPrecondition, "the stack is paused (\(pause.message)): run \(Remedy.resumeSource) first")
        }
        attempt?.approvedBy = user
        requestPoll(deploys: true, now: now)
    }

    /// After a failure or an interruption the stack may differ from the deployed commit, so a revert has to be deployed.
    mutating func forgetDigest() {
        if !history.isEmpty { history[0].inputs?.digest = "" }
    }

    /// Notes variables that an administrator has removed on purpose.
    public mutating func noteRemoval(ofVariables names: [String]) {
        guard let known = deployed?.inputs?.unsetVariables else { return }
        history[0].inputs?.unsetVariables = Array((names + known).prefix(FollowLimits.unsetVariables))
    }

    /// The last line counts the warnings that are left out.
    static func stored(_ warnings: [String], limit: Int) -> [String] {
        let kept = warnings.prefix(warnings.count > limit ? limit - 1 : limit)
        let rest = warnings.count - kept.count
        return kept.map { $0.clipped(to: FollowLimits.warningBytes) } + (rest > 0 ? ["and \(rest) more"] : [])
    }

    private static let approvalDigits = 7
}

extension SourceDeployment {
    /// The deployment as the history keeps it once another has followed.
    var asEarlier: SourceDeployment {
        var earlier = self
        (earlier.inputs, earlier.warnings) = (nil, StackSource.stored(warnings, limit: FollowLimits.earlierWarnings))
        return earlier
    }
}

extension DeployedInputs {
    init(_ report: CommitReport) {
        self.init()
        digest = (report.Digest ?? "").clipped(to: FollowLimits.textBytes)
        unsetVariables = (report.UnsetVariables ?? []).prefix(FollowLimits.unsetVariables).map {
            $0.clipped(to: FollowLimits.textBytes)
        }
    }
}
