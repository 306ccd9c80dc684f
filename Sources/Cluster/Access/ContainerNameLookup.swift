public import ClusterModel
public import ClusterState
import Primitives

/// Finds the service that a caller means by the `container_name` of a compose file.
public enum ContainerNameLookup: Sendable {
    case unknown
    case service(Service)
    /// The services that have the name in any way, sorted.
    case ambiguous([Service])
    /// Only a deployer's service has the name. It must not receive the dump that a script pipes into that name.
    case untrusted(Service)

    /// - Parameter yieldsToKeys: whether another service's key in its compose file counts as a name. Before 0.8.0,
    ///   swarmctl tries a key only if the daemon finds no container.
    public init(_ name: String, for caller: Caller, yieldsToKeys: Bool, in tables: ClusterTables) {
        func isVisible(_ service: Service) -> Bool {
            guard let stack = service.spec.stack, caller.rights.sight(of: stack) != .nothing else { return false }
            return tables.stack(named: stack)?.source?.previewOf.isEmpty ?? true
        }
        func isTrusted(_ service: Service) -> Bool {
            let stack = service.spec.stack ?? ""
            if name == stack || "_-.".contains(where: { name.hasPrefix("\(stack)\($0)") }) { return true }
            if !caller.isAdministrator, caller.rights.mayDeploy(stack) { return true }
            return !service.spec.task.isConfined && tables.stack(named: stack)?.policy?.allows(.unconfined) != true
        }
        var holders: [Service] = []
        tables.services.forEachUnordered {
            if $0.spec.labels[ServiceSpec.containerNameLabel] == name, isVisible($0) { holders.append($0) }
        }
        let trusted = holders.filter(isTrusted).map(\.id)
        guard !trusted.isEmpty else {
            self = holders.min { $0.spec.name < $1.spec.name }.map(Self.untrusted) ?? .unknown
            return
        }
        let all = tables.services.sorted.filter { service in
            let spec = service.spec
            return trusted.contains(service.id) || spec.name == name && caller.rights.sight(of: spec.stack) != .nothing
                || yieldsToKeys && spec.name == "\(spec.stack ?? "")_\(name)" && isVisible(service)
                    && isTrusted(service)
        }
        self = all.count == 1 ? .service(all[0]) : .ambiguous(all.sorted { $0.spec.name < $1.spec.name })
    }
}
