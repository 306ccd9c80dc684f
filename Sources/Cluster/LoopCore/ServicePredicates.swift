public import ClusterModel
public import ClusterState

extension ClusterTables {
    public func isStopped(stack: String?) -> Bool { stack.flatMap { self.stack(named: $0) }?.stoppedAt != nil }

    /// A command that has begun runs to its end, since its client waits for that.
    public func isStopped(_ service: Service) -> Bool { isStopped(stack: service.spec.stack) && !service.isCommand }

    /// The mode with the number of replicas that should run now.
    public func wantedMode(of service: Service) -> ServiceMode {
        isStopped(service) ? .replicated(0) : service.wantedMode
    }

    /// Nil until the whole plan is stored, and after it was deleted.
    public func plan(of deployment: StoredDeployment) -> DeploymentPlan? {
        let parts = deployment.hasPlan ? revisions(of: .deployment(deployment.id)).compactMap(\.plan) : []
        guard var plan = parts.first else { return nil }
        plan.services = parts.flatMap(\.services)
        return plan
    }
}

extension Service {
    public var isRollingOut: Bool { update?.state == .updating || update?.state == .rollbackStarted }

    public var isRollingBack: Bool { update?.state == .rollbackStarted || update?.state == .rollbackPaused }

    public var isUpdatePaused: Bool { update?.state == .paused || update?.state == .rollbackPaused }

    /// The configuration of the update or rollback in progress.
    public var updateConfig: UpdateConfig { isRollingBack ? spec.rollback : spec.update }

    /// The `predecessorPorts` of a new task.
    var portsForSuccessor: VersionPorts? {
        var ports = provenPorts
        // Only admitted addresses need the mark.
        if ports?.admittedAddresses.isEmpty == false { ports?.isRolledBack = isRollingBack }
        return ports
    }
}
