public import ClusterModel
import Primitives

extension ServiceSpec {
    /// Only the parts of a spec that ``httpConflict(with:doorPorts:claims:)`` reads.
    public init(routesOf docker: Docker.ServiceSpec) {
        self.init(
            name: docker.Name ?? "", labels: docker.Labels ?? [:], task: TaskSpec(container: ContainerSpec(image: "")))
        deriveHTTPPorts()
        for port in docker.EndpointSpec?.Ports ?? [] where ["", "tcp"].contains(port.portProtocol ?? "") {
            guard let number = UInt16(exactly: port.PublishedPort ?? 0) else { continue }
            ports.append(PortConfig(targetPort: number, publishedPort: number))
        }
    }
}

extension ClusterModel.ServiceSpec {
    /// The settings that an update carries over, from a stored spec that this version would refuse as a whole.
    public init(salvaging docker: Docker.ServiceSpec) {
        self.init(routesOf: docker)
        let (template, container) = (docker.TaskTemplate, docker.TaskTemplate?.ContainerSpec)
        mode = (try? ServiceMode(docker.Mode)) ?? mode
        endpointMode = docker.EndpointSpec?.Mode == "dnsrr" ? .dnsrr : .vip
        task.forceUpdate = template?.ForceUpdate ?? 0
        task.placement = (try? Placement(template?.Placement, field: "Placement")) ?? task.placement
        (task.container.image, task.container.labels) = (container?.Image ?? "", container?.Labels ?? [:])
        (task.container.command, task.container.arguments) = (container?.Command ?? [], container?.Args ?? [])
        task.container.mounts = (container?.Mounts ?? []).compactMap { try? Mount($0, field: "Mounts") }
        task.networks = (template?.Networks ?? []).compactMap { place in
            let address = place.IPv4Address.flatMap { IPv4Address($0) }
            return NetworkID(place.Target ?? "").map {
                NetworkAttachmentSpec(network: $0, aliases: place.Aliases ?? [], address: address)
            }
        }
    }
}

extension Docker.Service {
    /// The allocated ports, or the requested ones while allocation is pending.
    public var claimedPorts: [ClusterModel.PortConfig] {
        (Endpoint.Ports ?? Spec.EndpointSpec?.Ports ?? []).compactMap {
            try? ClusterModel.PortConfig($0, field: "Ports")
        }
    }
}
