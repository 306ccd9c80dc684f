public import ClusterModel
public import ClusterState
public import Primitives

/// Checks of the volume labels that ask for backups and standby copies.
extension ServiceValidation {
    static func checkVolumePolicies(_ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables)
        throws(Failure)
    {
        let known = former?.task.container.mounts.map(\.source) ?? []
        for mount in spec.task.container.mounts {
            guard case .volume(let name, _, let definition) = mount.source, !definition.policyLabels.isEmpty,
                !known.contains(mount.source)
            else { continue }
            let subject = "the volume \(name.isEmpty ? "at " + mount.target : name)"
            guard definition.isFolder else {
                throw refuse(
                    "\(subject) has a driver or options: only a node's own folders have backups and standby copies")
            }
            do throws(Failure) {
                _ = try Standby.interval(in: definition.labels)
                guard try BackupPolicy.check(definition.labels) else { continue }
            } catch { throw refuse("\(subject): \(error.message)") }
            if name.isEmpty { throw refuse("\(subject) has no name by which its backups could be found: give it one") }
            if KitDump.isStated(in: definition.labels), tables.cluster?.kit == nil {
                throw Failure(
                    .failedPrecondition,
                    "\(subject): its x-backup names no repository, and the cluster has no recovery kit: run "
                        + "\(Remedy.createKitTo("REPOSITORY")) first, or add `to: REPOSITORY` "
                        + "(the label \(BackupPolicy.Label.repository.rawValue))")
            }
        }
        guard spec.standbyInterval != nil else { return }
        guard case .replicated = spec.mode, spec.localVolumeTie == .firm else {
            throw refuse(
                "service \(spec.name): a standby copy needs tasks that stay with their volumes: one replica, or several "
                    + "with `x-sticky: true` (the label \(SlotHomes.label)=true)")
        }
        if let stop = spec.disconnect(.stopAfter), let replace = spec.disconnect(.replaceAfter), stop >= replace {
            throw refuse(
                "service \(spec.name): with a standby copy, \(Disconnect.stopAfter.label) (\(stop.inWords)) must be shorter "
                    + "than \(Disconnect.replaceAfter.label) (\(replace.inWords)), or two tasks could write at once; "
                    + "stacks set both in x-disconnect")
        }
    }

    /// Checks what new backup labels refer to. Separate from ``validate(_:existing:in:)``, because a stack's preview
    /// precedes the creation of its repositories.
    public static func checkRepositories(
        _ spec: ServiceSpec, _ existing: Service?, _ tables: ClusterTables, zones: TimeZones
    ) throws(Failure) {
        let known = existing?.spec.backupLabels ?? [:]
        for (name, labels) in spec.backupLabels.sorted(by: { $0.key < $1.key }) where known[name] != labels {
            guard let policy = try BackupPolicy(labels: labels) else { continue }
            guard zones(policy.timeZone) != nil else {
                throw refuse(
                    "the volume \(name): the time zone \"\(policy.timeZone)\" is not known: write it as Europe/Berlin")
            }
            guard tables.cluster?.repository(at: policy.repository) != nil else {
                throw Failure(
                    .failedPrecondition,
                    "the volume \(name): the cluster does not know the repository \(policy.repository): "
                        + "add it first with \(Remedy.addRepository(policy.repository))")
            }
        }
    }
}
