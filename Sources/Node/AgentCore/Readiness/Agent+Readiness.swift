public import ClusterModel
public import Primitives

extension Agent {
    /// Handles the result of a running task's readiness probe.
    ///
    /// - Parameter answer: nil if the task is ready, otherwise a human-readable reason.
    public mutating func onReadinessAnswer(
        _ id: TaskID, _ answer: String?, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        guard let record = records[id], record.phase == .running, let before = readiness[id]?.isReady else { return [] }
        readiness[id]?.onAnswer(answer, now: now)
        var status = judged(record.status, of: id)
        guard status != record.status else { return [] }
        let isReady = status.container?.isReady ?? before
        // A changed reason alone is not a state change.
        if isReady != before { status.timestamp = wallClock }
        return move(id, to: .running, status) + (isReady == before ? [] : [.admit(id, isReady)])
    }

    /// Adds readiness to a running task's status. The task serves only after passing its health check, if it has one.
    func judged(_ status: TaskStatus, of id: TaskID) -> TaskStatus {
        guard let monitor = readiness[id] else { return status }
        var status = status
        status.container?.isReady = monitor.isReady
        guard status.state == .running else { return status }
        status.isServing = monitor.isReady
        status.message = monitor.isReady ? "started" : "running, not ready"
        status.error = monitor.isReady ? "" : monitor.fault.isEmpty ? "not ready yet" : "not ready: \(monitor.fault)"
        return status
    }

    mutating func monitorReadiness(of record: TaskRecord, now: Instant) {
        readiness[record.task.id] = record.task.spec.container.readiness.map {
            ReadinessMonitor($0, isReady: record.status.container?.isReady ?? false, now: now)
        }
    }
}
