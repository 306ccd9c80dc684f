public import ClusterModel
import ClusterState
import Deploying
import LoopCore
import Placing
import Primitives
import SettingParsers

/// Reads from the tasks of a service with writable data how far its present version has come.
struct DataService {
    let service: Service
    private let tasks: [ClusterTask]
    private let now: Timestamp

    /// - Parameter hasRemoteData: whether it may have converted the data of another service.
    /// - Returns: nil if its tasks write nothing that outlasts them.
    init?(_ service: Service, in tables: ClusterTables, now: Timestamp, hasRemoteData: Bool = false) {
        let task = service.spec.task
        guard
            hasRemoteData || task.writesNamedData || task.container.hasUnnamedDatabase || tables.handsOnVolumes(service)
        else {
            return nil
        }
        (self.service, self.now) = (service, now)
        tasks = tables.tasks(of: service.id).filter { tables.isUpToDate($0, of: service) }
    }

    private var isDatabase: Bool {
        let container = service.spec.task.container
        return container.runsDatabaseServer
            || service.spec.task.writtenStores.contains { container.hasDatabaseFiles(at: $0.mount.target) }
    }

    var hasRun: Bool { service.update?.state == .completed || live.contains(where: \.status.isFullyServing) }

    /// Whether a database has run with another image on the files of the former version.
    func hasUpgradedDatabase(of former: ServiceSpec) -> Bool {
        let task = service.spec.task
        guard isDatabase, hasListened, former.task.container.image != task.container.image else { return false }
        let usual = task.writtenStores.filter { task.container.hasDatabaseFiles(at: $0.mount.target) }
        let stores = usual.isEmpty ? task.writtenStores : usual
        return stores.isEmpty || stores.contains { former.task.writtenStores.contains(where: $0.overlaps) }
    }

    /// A new image may lack the program of the health check, while its server works.
    private var hasListened: Bool {
        (live + tasks.filter { $0.status.cause == .unhealthy }).contains(where: \.hasPorts)
            || service.provenPorts.map { $0.taskVersion == service.taskVersion && !$0.ports.isEmpty } == true
    }

    /// The tasks whose program runs, or may begin to before the node's next report.
    private var live: [ClusterTask] {
        tasks.filter { task in
            task.desiredState == .running && !task.isUnassigned && !task.status.state.isTerminal
                && (task.status.state >= .starting || task.status.error.isEmpty) && !task.answersWrongly
        }
    }

    private var failures: [ClusterTask] {
        tasks.filter { service.hasCrashedInUpdate($0) || $0.answersWrongly }
    }

    /// The live tasks, except for the restarts of failed ones since that time. A crash loop would otherwise start for ever.
    private func attempts(before time: Timestamp) -> [ClusterTask] {
        let failed = Set(failures.map(\.slotKey))
        return live.filter { $0.meta.createdAt <= time || !failed.contains($0.slotKey) }
    }

    /// A time far in the future is from a wrong clock, and must not prolong a wait.
    private func isWithin(_ period: Duration, of time: Timestamp) -> Bool { max(now - time, time - now) < period }

    /// The health checks of databases already pass while they set up their data, and listen only locally.
    private func isUp(_ task: ClusterTask) -> Bool {
        task.status.isFullyServing && (task.hasPorts || task.isChecked && !isDatabase)
    }

    /// Whether a task may be setting up or converting the data.
    ///
    /// - Parameters:
    ///   - verdict: when the deployment failed.
    ///   - takesWholePeriod: whether a task that is up still counts.
    func isStarting(after verdict: Timestamp, takesWholePeriod: Bool) -> Bool {
        attempts(before: verdict).contains { task in
            guard isWithin(service.spec.dataStartPeriod, of: task.startTime) else { return false }
            if takesWholePeriod || !isUp(task) { return true }
            if task.isChecked, !isDatabase { return false }
            // An open port proves less than an answer.
            return isWithin(service.spec.update.monitor, of: task.meta.updatedAt)
                || !isDatabase && service.spec.startPeriodWithoutProbe != nil
        }
    }

    /// Whether a task has started, and has neither served nor listened. Its node spares such a task too, because a changed
    /// variable or command can begin a conversion as a new image does.
    func mayConvert(after verdict: Timestamp) -> Bool {
        attempts(before: verdict).contains { task in
            task.status.state >= .starting && !task.isOfJob && !task.status.isFullyServing && !task.hasPorts
                && task.status.container?.health != .healthy && task.status.statedCause?.listenerFault == nil
                && isWithin(service.spec.dataStartPeriod, of: task.startTime)
        }
    }

    // MARK: The former version on trial

    enum Trial {
        case open, passed, failed
    }

    var hasFailedSinceRollback: Bool { service.isUpdatePaused || !failures.isEmpty }

    /// One failure decides nothing: the program may need another service that is returning too.
    ///
    /// - Parameter firstFailure: when the leader first saw ``hasFailedSinceRollback``.
    func trial(firstFailure: Timestamp?) -> Trial {
        let uptime = max(service.spec.rollback.monitor, firstFailure == nil ? .zero : GuardedUndo.recoveryTime)
        let works = live.contains { task in
            let mustListen = task.predecessorPorts?.ports.isEmpty == false
            return (mustListen ? isUp(task) : task.status.isFullyServing) && !isWithin(uptime, of: task.startTime)
        }
        let isAtRest = firstFailure == nil && tasks.allSatisfy(\.isGone)
        if works || isAtRest, !service.isRollingOut { return .passed }
        if let firstFailure, !isWithin(GuardedUndo.recoveryTime, of: firstFailure),
            attempts(before: firstFailure + GuardedUndo.recoveryTime).isEmpty
        {
            return .failed
        }
        let start = tasks.map(\.meta.createdAt).min() ?? service.changedAt
        let limit = service.spec.dataStartPeriod + uptime + GuardedUndo.recoveryTime
        if isWithin(tasks.isEmpty ? OrchestrationLimits.rollbackOrderTimeout + limit : limit, of: start) {
            return .open
        }
        return live.contains(where: \.status.isFullyServing) ? .passed : .failed
    }
}

extension ClusterTask {
    fileprivate var hasPorts: Bool { status.container?.listeningPorts.isEmpty == false }

    /// Whether a serving task has answered a check.
    fileprivate var isChecked: Bool {
        status.container?.health == .healthy || status.container?.isReady == true
            || !spec.httpPorts.isEmpty && spec.container.labels[FirstAnswer.label] != nil
    }

    fileprivate var answersWrongly: Bool {
        [.badAnswer, .refusal].contains(status.statedCause?.listenerFault) || status.cause == .wrongAnswer
    }

    /// The node's time, within the bounds that the leader's clock gives.
    fileprivate var startTime: Timestamp { max(meta.createdAt, min(status.stateSince, meta.updatedAt)) }
}

extension ClusterTables {
    /// Whether a rollback that cares for data leaves the service at its new image. Its paused update must do so too.
    func keepsUpgradedDatabase(_ service: Service) -> Bool {
        guard let former = service.previousSpec, let stack = service.spec.stack,
            DataService(service, in: self, now: service.meta.updatedAt)?.hasUpgradedDatabase(of: former) == true
        else { return false }
        if service.spec.undoesCrashes { return true }
        return deployments(ofStack: stack).filter(\.rollsBack).flatMap(\.changes).contains {
            $0.name == service.spec.name && $0.holds(for: service.spec)
        }
    }
}

extension ServiceSpec {
    /// The longest time for which a rollback waits for a task that starts with data.
    public var dataStartPeriod: Duration { max(startTimeout, task.container.healthcheck?.startPeriod ?? .zero) }
}
