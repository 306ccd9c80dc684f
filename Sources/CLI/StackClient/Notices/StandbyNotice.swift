import ClusterModel
import DockerSchema
import Primitives

/// Explains the cost of a standby copy when a service first gets one.
enum StandbyNotice {
    /// - Parameter existing: the deployed spec; nil for a new service.
    static func text(of spec: ServiceSpec, _ existing: Docker.ServiceSpec?) -> String? {
        let mounts = existing?.TaskTemplate?.ContainerSpec?.Mounts ?? []
        guard let interval = spec.standbyInterval, let stop = spec.disconnect(.stopAfter),
            mounts.allSatisfy({ $0.VolumeOptions?.Labels?[Standby.label] == nil })
        else { return nil }
        func text(_ duration: Duration) -> String { ComposeFieldNames.duration(duration.wholeNanoseconds) }
        let loss: String =
            "x-standby: standby copy every \(text(interval)). A failover loses the writes since the last copy"
        guard Disconnect.stopAfter.duration(in: spec.labels) != nil else { return loss }
        return loss + ". The task stops if its node reaches no manager for \(text(stop)), "
            + "even if the cause is that the managers have lost their majority"
    }
}
