import ClusterModel
import ClusterState
import Deploying
import Primitives

/// The default end of a failed update: a service whose new task crashes or is rejected goes back by itself.
extension UpdatePass {
    enum FailureResponse {
        case pause
        case rollBack
        /// Other new tasks may be converting data, so their outcome decides.
        case awaitOthers
    }

    /// - Parameter task: the one that has failed the update.
    func response(toFailureOf task: ClusterTask) -> FailureResponse {
        if service.spec.update.failureAction == .rollback { return .rollBack }
        // A task that is only slow, or finds no node, has not ended.
        guard service.spec.undoesCrashes, service.hasCrashedInUpdate(task) || isMutant("SLOW_START_UNDONE"),
            !tables.isUndoneByDeployment(service), formerVersionCanReturn
        else { return .pause }
        let others = progress.slots.filter { slot in
            slot.failure == nil
                && slot.current.contains { $0.serviceVersion == service.taskVersion && $0.status.state >= .starting }
        }
        if others.isEmpty { return .rollBack }
        // The version runs elsewhere, so the fault is the node's.
        if task.status.state == .rejected { return .pause }
        guard mayHaveConvertedData else { return .rollBack }
        return others.contains { $0.settledAt != nil } ? .pause : .awaitOthers
    }

    private var formerVersionCanReturn: Bool {
        var paused: Service = service
        paused.update?.state = .paused
        return FormerVersion(of: paused, tables)?.hasPreviousSpecRun == true
    }

    /// A new image may also migrate a database that it does not mount.
    private var mayHaveConvertedData: Bool {
        let hasNewImage: Bool = service.previousSpec?.task.container.image != service.spec.task.container.image
        return hasNewImage ? tables.mayConvertData(service) : DataService(service, in: tables, now: now) != nil
    }
}

extension ServiceSpec {
    var undoesCrashes: Bool { update.failureAction == .pause && labels[OwnLabel.undoesCrashes.name] == "true" }
}

extension ClusterTables {
    /// Whether the failure rolls a whole deployment back, which then decides about this service too.
    fileprivate func isUndoneByDeployment(_ service: Service) -> Bool {
        deployments(ofStack: service.spec.stack ?? "").contains { deployment in
            deployment.rollsBack && !deployment.isFinished
                && deployment.changes.contains { $0.name == service.spec.name && $0.holds(for: service.spec) }
        }
    }
}
