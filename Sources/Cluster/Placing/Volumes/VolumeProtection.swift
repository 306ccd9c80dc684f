public import ClusterModel
public import ClusterState
import Primitives

/// The definition of a protected volume: it has a standby copy, backups of its own or `x-sticky: true`, or belongs to a
/// known database server. The backups of a kit count only while a restored cluster awaits them.
extension ClusterTables {
    /// A task waits on a mere suspicion only for a protected volume. Scans all services, nodes and records.
    ///
    /// - Parameters:
    ///   - name: the volume's name on its node, or a bind's path.
    ///   - users: specs that mount the volume, or did so until now, under any name. Stored services that name it count too.
    public func isProtected(_ name: String, by users: [ServiceSpec]) -> Bool {
        if users.contains(where: { $0.protects(name) }) || hasStandbyCopy(name) || awaitsBackup(of: name) {
            return true
        }
        var isFound = storedVolumes { $0.name == name }.contains(where: \.isProtected)
        services.forEachUnordered { service in
            let isWriter = service.spec.task.container.mounts.contains { $0.folderName == name && !$0.readOnly }
            if isWriter && service.spec.protects(name) { isFound = true }
        }
        nodes.forEachUnordered { if $0.volumes.named(name)?.backup != nil { isFound = true } }
        return isFound
    }

    /// Whether the binding's slot waits for a user's choice once its node is removed. The specs of its users count
    /// too, because an open choice and a state from before 0.6.0 have no records.
    public func outlivesHome(_ binding: VolumeBinding, of spec: ServiceSpec) -> Bool {
        // A machine that left, had the volume removed and joined again reports that under its new id.
        let removed = nodes.sorted.flatMap { $0.description?.removedVolumes ?? [] }
        if removed.contains(binding.identity) { return false }
        var specs = [spec]
        services.forEachUnordered {
            if $0.volumeBindings.contains(where: { $0.identity == binding.identity }) { specs.append($0.spec) }
        }
        if specs.contains(where: { $0.protects($0.mount(of: binding)?.folderName) }) || awaitsBackup(of: binding.volume)
        {
            return true
        }
        return storedVolumes { $0.binding.identity.lineage == binding.identity.lineage && $0.name == binding.volume }
            .contains(where: \.outlivesHome)
    }

    func hasStandbyCopy(_ name: String) -> Bool {
        transfers.contains { ($0.phase == .standby || $0.keepsCopy) && $0.volumes.contains(name) }
    }
}

extension ServiceSpec {
    /// The mount that names the binding's volume. One with placeholders is known by its target.
    public func mount(of binding: VolumeBinding) -> Mount? {
        task.container.mounts.first { mount in
            guard let name = mount.folderName else { return false }
            return name.contains("{{") ? SlotMount.path(mount.target) == binding.target : name == binding.volume
        }
    }

    /// The protection that the spec asks for the binding's volume; nil for none.
    func policy(for binding: VolumeBinding) -> StoredVolume.Policy? {
        guard asksToProtect(mount(of: binding)?.folderName) else { return nil }
        let labels = mount(of: binding)?.volume?.policyLabels ?? [:]
        var policy = StoredVolume.Policy(service: name)
        (policy.stack, policy.labels, policy.isSticky) = (stack ?? "", labels, isSticky)
        return policy
    }

    /// A standby copy covers all volumes of a task, and backups cover only the volume with the labels.
    private func asksToProtect(_ name: String?) -> Bool {
        isSticky || standbyInterval != nil || name.flatMap { backupLabels[$0] } != nil
    }

    /// - Parameter name: as the mount has it; nil for an anonymous volume.
    fileprivate func protects(_ name: String?) -> Bool { asksToProtect(name) || task.container.runsDatabaseServer }
}

extension StoredVolume {
    /// A record remembers the reasons that its services and nodes have given.
    public var isProtected: Bool { policy != nil || backedUpAt != nil || isOfDatabase }
    /// Whether `node rm` of its home leaves the record, and its slots waiting.
    public var outlivesHome: Bool { isProtected || isUnconfirmed }
}
