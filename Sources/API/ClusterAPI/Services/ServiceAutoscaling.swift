import ClusterModel
import DockerSchema

/// The replica count in requests for autoscaled services.
extension ServiceChanges {
    /// Whether an update of an autoscaled service keeps the current replica count, because it specifies none, the
    /// current one, or the one last requested. Clients send back what they have read, and stack files repeat the
    /// initial count on every deploy.
    ///
    /// - Parameter isMeant: the user explicitly asked for this count.
    static func keepsReplicas(
        of service: Service, _ spec: ServiceSpec, asked: Docker.ServiceSpec, isMeant: Bool
    ) -> Bool {
        guard spec.isAutoscaled, !isMeant, case .replicated(let current) = service.spec.mode, current > 0,
            case .replicated(let given) = spec.mode
        else { return false }
        return asked.Mode?.Replicated?.Replicas == nil || given == current || given == service.autoscale?.asked
    }

    /// An autoscaled service without a replica count starts with its minimum.
    static func beginWithLeastReplicas(_ spec: inout ServiceSpec, asked: Docker.ServiceSpec) {
        guard asked.Mode?.Replicated?.Replicas == nil, let rule = spec.autoscaling else { return }
        spec.mode = .replicated(rule.replicas.lowerBound)
    }
}
