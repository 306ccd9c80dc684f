import ClusterModel
import Compose
import DockerSchema
import Primitives
import StackClient

/// The writable paths of nodes in whose place a commit would mount the repository's files. Pure.
enum ReplacedBinds {
    /// The relative binds without `:ro` that the running service has as writable paths of its node.
    static func all(of service: ServicePlan, _ old: Docker.ServiceSpec) -> [RelativeBind] {
        let written = (old.TaskTemplate?.ContainerSpec?.Mounts ?? []).filter {
            $0.mountType == "bind" && $0.ReadOnly != true
        }
        return service.relativeBinds.filter { bind in
            written.contains { $0.Target?.pathNames == bind.target.pathNames }
                && service.spec.task.container.mounts.contains { $0.target == bind.target && !$0.readOnly }
        }
    }

    static func loss(of bind: RelativeBind, in service: ServicePlan) -> DeploymentLoss {
        DeploymentLoss(
            summary: "the written bind at \(bind.target) of service \(service.spec.name) would be replaced by the "
                + "repository's files, read-only",
            remedy: "Add :ro if the service only reads it (\(bind.place.lineDescription)). Otherwise copy the data to "
                + "a named volume, and mount that, as in `data:\(bind.target)`")
    }
}
