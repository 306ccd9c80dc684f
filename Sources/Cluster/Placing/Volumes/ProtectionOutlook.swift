public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

extension ClusterTables {
    /// Warnings about protection that a spec asks for, or seems to, and will not get.
    public func protectionWarnings(for spec: ServiceSpec) -> [String] {
        var warnings: [String] = []
        let known = [Standby.label] + BackupPolicy.Label.allCases.map(\.rawValue)
        for mount in spec.task.container.mounts {
            for label in (mount.volume?.labels ?? [:]).keys.sorted() where !known.contains(label) {
                let word = label.lowercased().replacing("x-", with: OwnLabel.prefix)
                let near = known.contains(word) ? word : Misspelling.near(word, among: known).first
                guard near != nil || label.hasPrefix(OwnLabel.prefix) else { continue }
                warnings.append(
                    "the label \(label) of the volume at \(mount.target) has no effect"
                        + (near.map { "; did you mean \($0)?" } ?? ""))
            }
        }
        for label in known where spec.labels[label] != nil || spec.task.container.labels[label] != nil {
            warnings.append("the label \(label) has no effect on a service or container: give it to the volume")
        }
        guard spec.standbyInterval != nil else { return warnings }
        let places = nodes.sorted.filter { $0.isAvailable && $0.canStart(spec.task) }
        if places.count == 1 {
            warnings.append(
                "service \(spec.name) can have no standby copy, because \(places[0].hostname) is the only active node on which "
                    + "its tasks may run: add a node, or widen its constraints")
        }
        return warnings
    }

    /// The value of `TransferOrder.standIns`. The copy's node learns nothing else of the services.
    public func standIns(for transfer: VolumeTransfer) -> [ClusterTask] {
        let users = Set(transfer.slots.map(\.service)).sorted().compactMap { services[$0] }
        guard transfer.phase != .cancelled || transfer.keepsCopy,
            users.contains(where: { $0.spec.standbyInterval != nil })
        else { return [] }
        return users.map { service in
            let whole = service.spec.task.container
            var container = ContainerSpec(image: whole.image)
            container.registryAuth = whole.registryAuth
            container.mounts = whole.mounts.filter { if case .image = $0.source { true } else { false } }
            return ClusterTask(
                id: TaskID(value: 0), serviceID: service.id, slot: 0, name: "", serviceName: service.spec.name,
                serviceVersion: 0, spec: TaskSpec(container: container), logins: logins(for: whole, of: service))
        }
    }
}
