public import ClusterModel
public import ClusterState
public import Primitives

/// The progress of a job's newest run, as shown to users.
public struct JobProgress: Hashable, Sendable {
    /// Slots whose work is done.
    public var complete = 0
    /// Slots that have a task which has not ended.
    public var underWay = 0
    /// A task that failed permanently.
    public var failure: ClusterTask?
    /// Whether no task of the run is running or will run.
    public var isOver = true
    /// Like ``isOver``, but for all runs, including earlier ones that a schedule lets continue.
    public var areAllOver = true

    public init(_ service: Service, in tables: ClusterTables) {
        // Any `now` will do: it decides when a task is retried, not whether.
        let runs = JobRuns(service, tables, now: .zero)
        if let newest = runs.newest {
            complete = newest.completeSlots
            underWay = newest.slotsUnderWay
            failure = newest.failure
            isOver = newest.isOver(service, tables)
        }
        areAllOver = runs.unfinished(service, tables) == 0
    }

    /// The job after its user submits the same spec again: a permanently failed job starts a new run.
    public func resumed(_ service: Service, now: Timestamp) -> Service {
        isOver && failure != nil && service.spec.schedule == nil ? ServiceUpdates.started(service, now: now) : service
    }
}

extension Service {
    /// Adjusts a job's runs after a user's change that does not start a run by itself.
    ///
    /// - Parameter former: the service before the change.
    public func withRuns(of former: Service, in tables: ClusterTables, now: Timestamp) -> Service {
        guard spec.mode.isJob, taskVersion == former.taskVersion else { return self }
        let progress = JobProgress(former, in: tables)
        // A scheduled run that is over stays over; any additional work is left to the next run.
        guard spec.schedule != nil, progress.areAllOver, !JobProgress(self, in: tables).areAllOver else {
            return progress.resumed(self, now: now)
        }
        var result = self
        result.taskVersion = ServiceUpdates.nextTaskVersion(self)
        result.job?.startedAt = nil
        return result
    }
}
