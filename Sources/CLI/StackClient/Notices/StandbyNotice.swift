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
        let loss =
            "x-standby: a failover may lose the writes of the last \(text(interval)), and more if the copy is stale; "
        guard Disconnect.stopAfter.duration(in: spec.labels) == nil else {
            return loss
                + "the task stops if its node reaches no manager for \(text(stop)), also when the managers lose their "
                + "majority; a failover also loses what it writes until it has stopped"
        }
        return loss + "a task whose node reaches neither the managers nor its copy writes on for "
            + "\(text(LeaseLimits.duration)) and is then killed; a failover loses these writes too, and all that were "
            + "made while the node's swarmd was away"
    }
}
