public import ClusterModel

extension ServiceProcedure.Hook {
    /// Returns the job to run before `spec` is applied. It has the tasks' configuration, but no ports or aliases, and
    /// does not take a task's reservations or place on a node.
    ///
    /// - Parameter hasTasks: whether the service already runs, so that its volumes are on its tasks' nodes.
    public func job(for spec: ServiceSpec, hasTasks: Bool) -> ServiceSpec {
        var labels = [ServiceSpec.hookLabel: spec.name]
        labels[ClusterTask.stackLabel] = spec.stack
        labels[ServiceSpec.encryptedLabel] = spec.labels[ServiceSpec.encryptedLabel]
        labels[SharingGroup.label] = spec.labels[SharingGroup.label]
        labels[ServiceSpec.createdBindsLabel] = spec.labels[ServiceSpec.createdBindsLabel]
        labels[ServiceSpec.kitSkipLabel] = spec.labels[ServiceSpec.kitSkipLabel]
        labels[AwaitedData.label] = spec.labels[AwaitedData.label]
        if spec.isSticky, hasTasks { labels[Affinity.with.label] = spec.name }
        var task = spec.task
        task.container = container(for: spec.task.container)
        task.reservations = Resources()
        task.restart = RestartPolicy(condition: .none)
        task.placement.maxReplicasPerNode = 0
        if !image.isEmpty { task.placement.platforms = [] }
        task.networks = task.networks.map { NetworkAttachmentSpec(network: $0.network) }
        // The job needs a log, whose last lines are shown if it fails.
        if task.logDriver?.name == "none" { task.logDriver = nil }
        task.forceUpdate = 0
        task.httpPorts = []
        var job = ServiceSpec(
            name: ServiceSpec.nameOfHook(for: spec.name), labels: labels, task: task,
            mode: .replicatedJob(completions: 1, concurrent: 1), endpointMode: .dnsrr)
        job.adaptToJob()
        return job
    }

    private func container(for service: ContainerSpec) -> ContainerSpec {
        var container = service
        container.arguments = command
        if !image.isEmpty {
            (container.image, container.registryAuth) = (image, service.ownAccount(for: image))
            // The entrypoint, user and working directory were meant for the service's own image.
            (container.command, container.user, container.workingDirectory) = ([], "", "")
        }
        if !entrypoint.isEmpty { container.command = entrypoint }
        let added = Set(environment.map(Self.key))
        container.environment = container.environment.filter { !added.contains(Self.key($0)) } + environment
        // Backups and standby copies belong to the service, not to its job.
        for index in container.mounts.indices {
            guard case .volume(let name, let copies, var definition) = container.mounts[index].source else { continue }
            for label in definition.policyLabels.keys { definition.labels[label] = nil }
            container.mounts[index].source = .volume(name: name, copiesImageContent: copies, definition: definition)
        }
        container.hostname = ""
        container.healthcheck = Healthcheck(test: ["NONE"])
        container.readiness = nil
        (container.startSteps, container.startHooks, container.stopHooks) = ([], [], [])
        (container.terminal, container.openStdin) = (false, false)
        return container
    }

    private static func key(_ variable: String) -> Substring { variable.prefix { $0 != "=" } }
}
