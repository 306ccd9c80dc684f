public import ClusterModel

extension ServicePlan {
    /// Its hook and conditions, as the stack's revisions keep them.
    public var procedure: ServiceProcedure {
        var procedure = ServiceProcedure(service: spec.name)
        procedure.hook = preDeploy.map { own in
            var hook = ServiceProcedure.Hook()
            (hook.command, hook.entrypoint, hook.image) = (own.command, own.entrypoint, own.image ?? "")
            (hook.environment, hook.timeout) = (own.environment, own.timeout)
            return hook
        }
        procedure.dependencies = dependencies.map { own in
            var dependency = ServiceProcedure.Dependency(service: own.service)
            (dependency.restarts, dependency.isOptional) = (own.restarts, !own.isRequired)
            dependency.condition =
                switch own.condition {
                case .started: .started
                case .healthy: .healthy
                case .completed: .completed
                }
            return dependency
        }.filter { !$0.isPlain }
        (procedure.edition, procedure.appliesUserNamespace) = (edition?.rawValue ?? "", appliesUserNamespace)
        procedure.appliesStartSteps = appliesStartSteps
        return procedure
    }
}
