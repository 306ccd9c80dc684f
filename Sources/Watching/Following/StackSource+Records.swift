import Access
public import ClusterModel
public import ClusterState
public import Orchestration
public import Primitives
import SourceSchema

extension StackSource {
    /// The deployment that the run in ``attempt`` has submitted. It has the run's id.
    func record(in tables: ClusterTables) -> StoredDeployment? {
        attempt.flatMap { DeploymentID($0.runID) }.flatMap { tables.deployments[$0] }
    }

    /// The earlier run whose revision a user has restored since the last deployment, perhaps with changes by hand.
    ///
    /// - Parameter revisions: the stack's, oldest first.
    public func restoredRun(among revisions: [RevisionHistory.Entry]) -> SourceDeployment? {
        guard let last = deployed?.revision else { return nil }
        func versions(_ entry: RevisionHistory.Entry) -> [UInt64] { entry.services.map(\.fingerprint) }
        for later in revisions.reversed() where later.number > last {
            let own = versions(later)
            guard let target = revisions.last(where: { $0.number <= last && versions($0) == own }) else { continue }
            if target.number == last { return nil }
            if let run = history.first(where: { $0.revision ?? .max <= target.number }) { return run }
            var run = SourceDeployment()
            (run.commit, run.time) = (target.author?.commit ?? "", target.since)
            return run
        }
        return nil
    }

    /// The source of a pushed stack, with what the leader has made of a push whose process is gone. That push keeps its
    /// lease until its deployment ends, and then has its outcome.
    public func settled(in tables: ClusterTables, now: Timestamp) -> StackSource {
        guard !isFollowed, let run = attempt,
            run.fault?.cause == .interrupted || run.leaseEnd.map({ $0 <= now }) == true,
            let record = record(in: tables), record.hasPlan
        else { return self }
        var source = self
        if !record.isFinished {
            source.attempt?.fault = nil
            source.attempt?.leaseEnd = now + PushUpdate.leaseDuration
        }
        guard let report = record.report else { return source }
        source.finish(.reported(report), wasWhole: false, retries: false, now: record.since)
        guard report.Outcome == .deployed else { return source }
        source.history[0].inputs = nil
        source.history[0].revision =
            RevisionHistory(of: .stack(record.stack), in: tables).entries
            .last { $0.author?.commit == run.commit }?.number
        return source
    }
}

extension StoredDeployment {
    /// What its client would have reported. Nil until it has ended, and if it has ended without a verdict on its commit.
    var report: CommitReport? {
        let verdicts: [DeploymentCause?] = [nil, .refused, .tasksFailed, .timedOut, .cancelled]
        guard isFinished, verdicts.contains(cause?.kind(DeploymentCause.self)) else { return nil }
        var report = CommitReport(
            Outcome: phase == .succeeded ? .deployed : .failed, Commit: author.commit, Author: commitAuthor,
            Subject: commitSubject, Message: message)
        (report.Cause, report.Warnings) = (cause?.name, warnings)
        return report
    }

    /// Whether it ends for a newer commit: it only waits for tasks, and they do not come up.
    ///
    /// The newer one continues as after an interruption, and undoes both if it fails. So a deployment that makes
    /// progress is completed.
    func givesWay(to commit: String, in tables: ClusterTables, now: Timestamp) -> Bool {
        guard onlyWaitsForTasks, author.commit != commit else { return false }
        let isOverdue = since + FollowLimits.firstTaskTimeout <= now
        return phase == .rollingBack
            || changes.contains { change in
                guard let service = tables.service(named: change.name), !service.spec.mode.isJob else { return false }
                let new = tables.tasks(of: service.id).filter { $0.meta.createdAt >= meta.createdAt }
                if new.isEmpty || new.contains(where: { $0.status.isServing || $0.status.state == .complete }) {
                    return false
                }
                return isOverdue || new.contains { [.failed, .rejected].contains($0.status.state) }
            }
    }
}

extension SourceFault {
    /// The message as a viewer sees it. Its further lines are the output of a task or a build, and the first one may
    /// repeat a task's error.
    public var outline: String {
        let line = String(message.prefix { !$0.isNewline })
        guard !statedCause.subject.isEmpty else { return line.outline }
        switch DeploymentCause(rawValue: statedCause.subject) {
        case .refused, .cancelled, .superseded: return line.withoutVersions
        case .tasksFailed: return "tasks of the commit have failed: \(HiddenLabels.value)"
        case .timedOut: return "the commit was not deployed in time: \(HiddenLabels.value)"
        default: return "the deployment has failed: \(HiddenLabels.value)"
        }
    }
}
