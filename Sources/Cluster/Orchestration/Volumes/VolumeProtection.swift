public import ClusterModel
public import ClusterState
import Primitives

extension ClusterTables {
    /// Whether a volume has a standby copy, backups or `x-sticky: true`, or belongs to a known database server. A task
    /// waits on a mere suspicion only for such a volume. Scans all services, nodes and records.
    ///
    /// - Parameters:
    ///   - name: the volume's name on its node, or a bind's path.
    ///   - users: specs that mount the volume, or did so until now, under any name. Stored services that name it count too.
    public func isProtected(_ name: String, by users: [ServiceSpec]) -> Bool {
        if users.contains(where: { $0.protects(name) }) || hasStandbyCopy(name) { return true }
        var isFound = storedVolumes { $0.name == name }.contains(where: \.isProtected)
        services.forEachUnordered { service in
            let isWriter = service.spec.task.container.mounts.contains { $0.folderName == name && !$0.readOnly }
            if isWriter && service.spec.protects(name) { isFound = true }
        }
        nodes.forEachUnordered { if $0.volumes.named(name)?.backup != nil { isFound = true } }
        return isFound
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
        let labels = mount(of: binding)?.volume?.policyLabels ?? [:]
        guard isSticky || standbyInterval != nil || labels[BackupPolicy.Label.repository.rawValue] != nil else {
            return nil
        }
        var policy = StoredVolume.Policy(service: name)
        (policy.stack, policy.labels, policy.isSticky) = (stack ?? "", labels, isSticky)
        return policy
    }

    /// A standby copy covers all volumes of a task, and backups cover only the volume with the labels.
    fileprivate func protects(_ name: String) -> Bool {
        isSticky || standbyInterval != nil || backupLabels[name] != nil || task.container.runsDatabaseServer
    }
}
