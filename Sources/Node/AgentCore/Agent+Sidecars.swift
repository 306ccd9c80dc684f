import ClusterModel
import Primitives

/// Starts a ``Sidecar``'s task after the task whose network it uses, and stops it before that one. No manager is needed.
extension Agent {
    /// The sidecar's next step; nil if it takes that of any other task.
    mutating func followOwner(_ record: TaskRecord) -> [Directive]? {
        guard let ownerID = record.task.ownerTask, record.isWantedRunning, !isMutant("SIDECAR_STAYS") else {
            return nil
        }
        let (id, owner) = (record.task.id, records[ownerID])
        // A restarted daemon restores its records one by one, before its first assignments.
        let isGone = owner.map { $0.phase == .ended || $0.phase == .removing } ?? (aloneSince == nil)
        switch record.phase {
        case .running where isGone || owner?.phase == .stopping: return stopWithOwner(record)
        // The sidecar serves its owner's last clients.
        case .running: return isEnding ? [] : nil
        case .prepared where isGone: return stopWithOwner(record)
        case .prepared where record.task.desiredState == .running:
            let isUp = owner?.phase == .running
            if isUp, !record.task.spec.awaitsHealthyOwner || owner?.status.container?.health != .starting { return nil }
            var status = record.status
            status.message = "waiting for \(record.task.spec.networkOwner ?? "") to \(isUp ? "be healthy" : "start")"
            return status == record.status ? [] : move(id, to: .prepared, status)
        default: return nil
        }
    }

    /// Looks again at the sidecars of a task that has started, become healthy or ended.
    mutating func reconcileSidecars(of owner: TaskID, now: Instant, wallClock: Timestamp) -> [Directive] {
        sidecars(of: owner).filter { $0.phase == .prepared || $0.phase == .running }
            .flatMap { reconcile($0.task.id, now: now, wallClock: wallClock) }
    }

    /// Stops the running sidecars of a task that is about to get its signal.
    mutating func stopSidecars(of owner: TaskID) -> [Directive] {
        if isMutant("SIDECAR_STAYS") { return [] }
        return sidecars(of: owner).filter { $0.phase == .running }.flatMap { stopWithOwner($0) }
    }

    private func sidecars(of owner: TaskID) -> [TaskRecord] {
        sidecarIDs[owner]?.sorted().compactMap { records[$0] } ?? []
    }

    private mutating func stopWithOwner(_ record: TaskRecord) -> [Directive] {
        var status = record.status
        status.isServing = false
        status.error = "stopped with \(record.task.spec.networkOwner ?? ""), whose network it used"
        status.cause = .networkEnded
        let stop = record.phase == .running ? stopDirective(record) : .stop(record.task.id, signal: "", grace: .zero)
        return move(record.task.id, to: .stopping, status) + [stop]
    }
}
