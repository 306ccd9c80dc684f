import ClusterModel
import Compose
import Deploying
package import DockerSchema
import SwarmClient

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
        let limit = wait.limit
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: engine.output)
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
            let service = job.Spec.Labels?[ServiceSpec.hookLabel] ?? ""
            printer.show(ConcurrentHook.progress(of: service), problems: [])
            if let limit, clock.now - start >= limit {
                throw CommandFailure(
                    ConcurrentHook.failure(of: service, inStack: plan.name, after: limit), status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    func removeJob(_ id: String, _ name: String) async {
        do {
            // Keep the stack's history, even if it has no other service yet.
            try await engine.send("DELETE", ["services", id], [("history", "keep")])
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // Already removed.
        } catch { engine.output.warning("the temporary service \(name) could not be removed: \(error)") }
    }
}

extension Docker.Service {
    /// Whether this is an x-pre-deploy job.
    package var isPreDeploy: Bool { Spec.Labels?[ServiceSpec.hookLabel] != nil }
}

extension StackSnapshot {
    fileprivate func hasEnded(_ job: Docker.Service) -> Bool {
        let (tasks, current) = tasks(of: job)
        return ServiceProgress(job, tasks: tasks, current: current, expectsRun: true).verdict != .working
    }
}
