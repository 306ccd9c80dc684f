import ClusterModel
import SettingParsers

extension ServiceChanges {
    /// Keeps `x-egress` and `x-allow` through the deployment of a client that drops these keys. A limit on processes
    /// only gets a warning, because such a client may have set it, and then removes it in this way.
    static func keepGuards(of current: ServiceSpec, in spec: inout ServiceSpec, isWhole: Bool) -> [String] {
        guard !isWhole else { return [] }
        var warnings: [String] = []
        if current.task.limits.pids > 0, spec.task.limits.pids <= 0 {
            warnings.append(
                "service \(spec.name) loses its limit of \(current.task.limits.pids) processes; to have it with this "
                    + "client, set deploy.resources.limits.pids")
        }
        let former = current.task.container.labels.filter(ContainerSpec.isGuard)
        if former.isEmpty { return warnings }
        var kept = former.filter { $0.key == EgressRule.label }
        for port in spec.ports {
            // The list also follows a published port to another target.
            let twins = current.ports.filter {
                $0.publishedPort != 0 && $0.publishedPort == port.publishedPort && $0.protocol == port.protocol
            }
            guard let list = ([port] + twins).compactMap({ former[AllowedClients.label(of: $0)] }).first else {
                continue
            }
            kept[AllowedClients.label(of: port)] = list
        }
        kept = kept.filter { spec.task.container.labels[$0.key] == nil }
        spec.task.container.labels.merge(kept) { $1 }
        warnings += kept.keys.sorted().map {
            "service \(spec.name) keeps its \($0 == EgressRule.label ? "x-egress" : "x-allow"); the container label \($0)=any ends that"
        }
        return warnings
    }
}
