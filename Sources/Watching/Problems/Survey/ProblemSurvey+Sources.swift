import Access
import ClusterModel
import ClusterState
import DockerSchema
import Following
import Primitives

extension ProblemSurvey {
    /// The stacks that do not run the head of their branch. A paused stack is as its user wants it.
    func ofSources() -> [Problem] {
        var found: [Problem] = []
        tables.stacks.forEachUnordered { record in
            guard let source = record.source?.settled(in: tables, now: now), !source.isEnding, source.pause == nil
            else { return }
            let name = record.name
            if let fault = source.pollFault {
                var problem = problem(.sourceUnreachable, of: name, "The branch of stack \(name) cannot be read", fault)
                problem.remedies = [
                    Docker.Remedy("See the details", .inspectSource, name),
                    Docker.Remedy("Poll again", .pollSource, name),
                ]
                found.append(problem)
            }
            if let attempt = source.attempt, let fault = fault(of: attempt, isFollowed: source.isFollowed) {
                let (commit, isHeld) = (String(attempt.commit.prefix(7)), fault.cause == .held)
                if isHeld, !attempt.approvedBy.isEmpty { return }
                let summary = "The deployment of commit \(commit) as stack \(name) \(isHeld ? "is held" : "has failed")"
                var problem = problem(.deploymentFailed, of: name, summary, fault)
                problem.remedies = [Docker.Remedy("See why", .showStack, name)]
                if isHeld, source.isFollowed {
                    problem.remedies.append(
                        Docker.Remedy("Deploy it all the same", .approveCommit, name, commit))
                }
                found.append(problem)
            }
        }
        return found
    }

    private func fault(of attempt: SourceDeployment, isFollowed: Bool) -> SourceFault? {
        if isFollowed, attempt.runs > ProblemLimits.ordinaryRuns {
            return attempt.fault ?? SourceFault(.other, "it is being tried again", since: attempt.time)
        }
        if let fault = attempt.fault { return isFollowed && attempt.retryAt != nil ? nil : fault }
        guard let end = attempt.leaseEnd, end <= now else { return nil }
        return SourceFault(.interrupted, "the push was interrupted: push again", since: end)
    }

    private func problem(_ kind: Problem.Kind, of stack: String, _ summary: String, _ fault: SourceFault) -> Problem {
        var problem = Problem(kind, .failure, of: .stack(stack), name: stack, summary, since: fault.since)
        // The further lines are the output of a task or a build.
        let line = String(fault.message.prefix { !$0.isNewline })
        (problem.stack, problem.details) = (stack, [.init(text: line, outline: fault.outline)])
        return problem
    }
}
