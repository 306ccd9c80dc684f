import ClusterModel
import Deploying
package import DockerSchema
import SwarmClient

/// The x-pre-deploy jobs of a deployment that has lost its client, or takes no turn, always run to completion.
extension EngineClient {
    /// Waits until the stack has no x-pre-deploy job, even with `--detach`.
    ///
    /// - Throws: ``CommandFailure`` if a job still runs after `--timeout`.
    func awaitHookJobs(ofStack stack: String, _ wait: Waiting) async throws {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = wait.limit
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: output)
        defer { printer.end() }
        var ends: [String: ContinuousClock.Instant] = [:]
        while true {
            let look = try await StackSnapshot(at: stack, self)
            let jobs = look.services.filter(\.isPreDeploy)
            guard let job = jobs.first else { return }
            for job in jobs where look.hasEnded(job) {
                let end = ends[job.ID] ?? clock.now
                ends[job.ID] = end
                // The deployment that created the job normally reads its result and removes it. Remove it here only
                // after a grace period, in case that deployment was killed.
                guard clock.now - end >= .seconds(CommandLimits.jobRemovalSeconds) else { continue }
                await removeHookJob(job.ID, job.Spec.Name ?? job.ID)
            }
            let service = job.Spec.Labels?[ServiceSpec.hookLabel] ?? ""
            printer.show(ConcurrentHook.progress(of: service), problems: [])
            if let limit, clock.now - start >= limit {
                throw CommandFailure(
                    ConcurrentHook.failure(of: service, inStack: stack, after: limit), status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    func removeHookJob(_ id: String, _ name: String) async {
        do {
            try await removeKeepingHistory(service: id)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // Already removed.
        } catch { output.warning("the temporary service \(name) could not be removed: \(error)") }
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
