import Compose
import DockerSchema
import SwarmClient

/// Thrown after waiting for another deployment's job, so that the step is decided again.
struct ConcurrentJobFinished: Error {
    /// The conflict that prevented the job from starting.
    var failure: CommandFailure
}

/// The texts for a deployment that waits for another one's x-pre-deploy.
enum ConcurrentHook {
    static func progress(of service: String) -> String {
        "Waiting for x-pre-deploy of service \(service), which another deployment began (service "
            + "\(PreDeploy.jobName(for: service)))"
    }

    static func failure(of service: String, inStack stack: String, after limit: Duration) -> CommandFailure {
        let name = PreDeploy.jobName(for: service)
        return CommandFailure(
            "x-pre-deploy of service \(service), which another deployment of stack \(stack) began, is not done after "
                + "\(Humanize.seconds(limit)): deploy again once it is. `swarmctl service logs \(name)` says what it does; "
                + "`swarmctl service rm \(name)` stops it if it is no longer needed",
            status: .timedOut)
    }
}

/// Waits for the x-pre-deploy jobs of a deployment that has lost its client, or takes no turn. They always run to
/// completion.
extension StackDeployment {
    /// Fetches the cluster's state once no job of another deployment is left.
    mutating func fetchAfterConcurrentJobs() async throws {
        try await look()
        while objects.services(of: plan.name).contains(where: \.isPreDeploy) {
            try await awaitConcurrentJobs()
            try await look()
        }
        warnOfEnvFiles()
    }

    /// Waits until the stack has no x-pre-deploy job, even with `--detach`.
    ///
    /// - Throws: ``CommandFailure`` if a job still runs after `--timeout`.
    mutating func awaitConcurrentJobs() async throws {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = try wait.limit()
        var printer = ProgressPrinter(isQuiet: wait.quiet)
        defer { printer.end() }
        var ends: [String: ContinuousClock.Instant] = [:]
        while true {
            let look = try await StackSnapshot(at: plan.name, engine)
            let jobs = look.services.filter(\.isPreDeploy)
            guard let job = jobs.first else { return }
            for job in jobs where look.hasEnded(job) {
                let end = ends[job.ID] ?? clock.now
                ends[job.ID] = end
                // The deployment that created the job normally reads its result and removes it. Remove it here only
                // after a grace period, in case that deployment was killed.
                guard clock.now - end >= .seconds(CommandLimits.jobRemovalSeconds) else { continue }
                await removeJob(job.ID, job.Spec.Name ?? job.ID)
            }
            let service = job.Spec.Labels?[PreDeploy.label] ?? ""
            printer.show(ConcurrentHook.progress(of: service), problems: [])
            if let limit, clock.now - start >= limit {
                throw ConcurrentHook.failure(of: service, inStack: plan.name, after: limit)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}

extension Docker.Service {
    /// Whether this is an x-pre-deploy job.
    var isPreDeploy: Bool { Spec.Labels?[PreDeploy.label] != nil }
}

extension StackSnapshot {
    fileprivate func hasEnded(_ job: Docker.Service) -> Bool {
        let (tasks, current) = tasks(of: job)
        return ServiceProgress(job, tasks: tasks, current: current, expectsRun: true).verdict != .working
    }
}
