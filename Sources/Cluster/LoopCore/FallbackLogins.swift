public import ClusterModel
public import ClusterState

extension ClusterTables {
    /// The accounts to try after a container's own, in order: its service's present one, the cluster's, and those of
    /// the service's revisions. A rollback keeps the newest account, which may be wrong or valid for other images only.
    ///
    /// - Parameter service: nil for a new or removed service.
    public func logins(for container: ContainerSpec, of service: Service?) -> [RegistryLogin] {
        let shared = cluster?.logins(for: container) ?? []
        guard let service, service.spec.task.container.registryAuth != nil else { return shared }
        let present = service.spec.task.container.logins(for: container)
        var earlier: [RegistryLogin] = []
        for spec in revisions(of: .service(service.id)).reversed().flatMap(\.services) {
            earlier += spec.task.container.logins(for: container).filter { !(present + earlier).contains($0) }
        }
        return present + shared + Array(earlier.prefix(OrchestrationLimits.earlierAccounts))
    }

    /// The account that a service last had at an image's registry, for an update that returns there.
    public func latestAccount(of service: Service, for image: String) -> RegistryAuth? {
        containers(everOf: service).compactMap { $0.ownAccount(for: image) }.first
    }

    /// The containers of all stored specs of a service, newest first.
    public func containers(everOf service: Service) -> [ContainerSpec] {
        var specs = [service.spec]
        if let previous = service.previousSpec { specs.append(previous) }
        specs += revisions(of: .service(service.id)).reversed().flatMap(\.services)
        return specs.map(\.task.container)
    }
}
