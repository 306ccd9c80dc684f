import ClusterModel
import ClusterState
import Primitives

/// The leader's verdict on the services that a deployment has changed. Other services of the stack do not count.
struct DeploymentWatch {
    enum Verdict: Hashable {
        case waiting
        case succeeded
        case failed(DeploymentCause, String)
    }

    private enum Standing {
        case working, converged
        case failed(String)
    }

    let deployment: StoredDeployment
    let tables: ClusterTables
    let now: Timestamp
    /// The timeout counts from this leader's start at the earliest: after an outage or a restore, tasks need their time.
    let steadySince: Timestamp

    var verdict: Verdict {
        var (open, replaced) = ([Service](), [String]())
        for change in deployment.changes where change.fingerprint != nil {
            let service = tables.service(named: change.name)
            guard let service, change.holds(for: service.spec) else {
                // An automatic rollback leaves no previous spec.
                if let service, service.previousSpec == nil, service.update != nil {
                    return .failed(.tasksFailed, "\(change.name): the update was rolled back")
                }
                replaced.append(change.name)
                continue
            }
            switch standing(of: service) {
            case .converged: break
            case .working: open.append(service)
            case .failed(let reason): return .failed(.tasksFailed, "\(change.name): \(reason)")
            }
        }
        if open.isEmpty {
            let names = replaced.joined(separator: ", ")
            return replaced.isEmpty
                ? .succeeded : .failed(.superseded, "changed by another command meanwhile: \(names)")
        }
        let timeout = min(deployment.timeout ?? DeploymentLimits.watchTimeout, DeploymentLimits.watchTimeout)
        // As for a client, the trial of a canary and the watch of a new task do not count.
        let extra = open.map { ($0.spec.canary?.promoteAfter ?? .zero) + monitor(of: $0) }.max() ?? .zero
        guard max(deployment.since, steadySince) + timeout + extra <= now else { return .waiting }
        let names = open.map(\.spec.name).joined(separator: ", ")
        return .failed(.timedOut, "not complete after \(timeout.components.seconds) s: \(names)")
    }

    /// How long the tasks of a new service must run. The leader watches those of an update anyway.
    private func monitor(of service: Service) -> Duration {
        deployment.rollsBack && service.update == nil ? service.spec.update.monitor : .zero
    }

    private func standing(of service: Service) -> Standing {
        if service.isAsleep || service.spec.schedule != nil { return .converged }
        if service.spec.mode.isJob {
            let progress = JobProgress(service, in: tables)
            if let task = progress.failure { return .failed("task \(task.name) failed") }
            return progress.isOver ? .converged : .working
        }
        if service.isUpdatePaused { return .failed("the update is paused") }
        let tasks = tables.activeTasks(of: service.id)
        if service.isTestingCanary, service.spec.canary?.promoteAfter == nil {
            let canaries = tasks.filter(\.isCanary)
            return !canaries.isEmpty && canaries.allSatisfy(\.status.isServing) ? .converged : .working
        }
        if service.isRollingOut { return .working }
        var wanted = max(1, tasks.count)
        if case .replicated(let count) = service.spec.mode { wanted = Int(clamping: count) }
        let done = tasks.count { task in
            if task.status.state == .complete { return service.spec.task.restart.condition != .any }
            return task.status.isServing && task.status.timestamp.past(at: now) + monitor(of: service) <= now
        }
        return done == wanted && tasks.count == wanted ? .converged : .working
    }
}
