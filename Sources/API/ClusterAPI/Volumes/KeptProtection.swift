import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import Placing
import Primitives

/// Keeps the protection of a stack's volumes through requests that cannot state it: `docker stack deploy` drops
/// `x-standby`, `x-backup` and `x-sticky`. It also keeps that of a mount which `service update --mount-add` replaces.
/// The value `false` takes it away with every client.
struct KeptProtection {
    private static let backupLabel = BackupPolicy.Label.repository.rawValue

    /// The request's spec with all that is kept.
    private(set) var spec: ServiceSpec
    private(set) var warnings: [String] = []
    /// The next value of ``ServiceSpec/spellsOutProtection``.
    private(set) var isSpelledOut = false

    /// - Parameters:
    ///   - current: nil for a new service.
    ///   - isWhole: the request declares that its spec omits nothing.
    ///   - isReviewed: the client has compared the spec with the running stack, and names the losses itself.
    init(
        _ asked: ServiceSpec, replacing current: ServiceSpec?, isWhole: Bool, isReviewed: Bool = false,
        in tables: ClusterTables
    ) {
        spec = asked
        let isOfStack = asked.stack != nil
        let wasSpelledOut = current?.spellsOutProtection == true
        let mounts = asked.task.container.mounts
        if isOfStack, !isWhole, !wasSpelledOut {
            let policies = mounts.map { policy(of: $0, current, tables) }
            keepSticky(of: current, policies)
            keep(policies, tables)
        } else if isWhole, !isReviewed, let current {
            keep(mounts.map { current.isReplaced(by: $0) ? policy(of: $0, current, tables) : nil }, tables)
        }
        for (index, mount) in spec.task.container.mounts.enumerated()
        where mount.volume?.labels[Self.backupLabel] == BackupPolicy.off {
            changeLabels(at: index) { $0.filter { !BackupPolicy.isLabel($0.key) } }
            spec.kitSkips.insert(mount.target.plainPath)
        }
        guard isOfStack, warnings.isEmpty, spec.asksForProtection else { return }
        if isWhole {
            // A deployment from a folder may have derived the same labels from keys.
            isSpelledOut =
                wasSpelledOut && spec.labels[ServiceSpec.folderLabel] == nil && spec.isSticky == current?.isSticky
                && spec.task.container.mounts == current?.task.container.mounts
        } else {
            isSpelledOut = wasSpelledOut || current?.asksForProtection != true
        }
    }

    private mutating func keepSticky(of current: ServiceSpec?, _ policies: [StoredVolume.Policy?]) {
        let wasSticky = current?.isSticky ?? policies.contains { $0?.isSticky == true && $0?.service == spec.name }
        if wasSticky, spec.labels[SlotHomes.label] == nil, spec.localVolumeTie != .none {
            spec.labels[SlotHomes.label] = "true"
            warnings.append("service \(spec.name) keeps x-sticky: true; the label \(SlotHomes.label)=false ends that")
        }
    }

    /// - Parameter policies: one for each mount.
    private mutating func keep(_ policies: [StoredVolume.Policy?], _ tables: ClusterTables) {
        for (index, mount) in spec.task.container.mounts.enumerated() {
            guard let policy = policies[index], let name = mount.folderName, let sent = mount.volume?.labels else {
                continue
            }
            if sent[Standby.label] == nil, let interval = policy.labels[Standby.label], interval != Standby.off,
                spec.localVolumeTie == .firm
            {
                changeLabels(at: index) { $0.merging([Standby.label: interval]) { $1 } }
                warnings.append("volume \(name) keeps its standby copy; its label \(Standby.label)=false ends that")
            }
            // A backup's command is written for the image of one service.
            if sent[Self.backupLabel] == nil, let location = policy.labels[Self.backupLabel],
                tables.cluster?.repository(at: BackupRepository.name(of: location)) != nil,
                policy.service == spec.name || policy.labels[BackupPolicy.Label.before.rawValue] == nil
            {
                changeLabels(at: index) { policy.labels.filter { BackupPolicy.isLabel($0.key) }.merging($0) { $1 } }
                warnings.append("volume \(name) keeps its backups; its label \(Self.backupLabel)=false ends them")
            } else if KitDump.isStated(in: policy.labels), !sent.keys.contains(where: BackupPolicy.isLabel),
                policy.service == spec.name, tables.cluster?.kit != nil
            {
                changeLabels(at: index) { policy.labels.filter { BackupPolicy.isLabel($0.key) }.merging($0) { $1 } }
                warnings.append(
                    "volume \(name) keeps the command before its backups; \(Remedy.deployStack) without x-backup ends that"
                )
            }
        }
    }

    /// The service's own settings for the volume, or else those in the volume's record, if they are from its stack.
    private func policy(of mount: Mount, _ current: ServiceSpec?, _ tables: ClusterTables) -> StoredVolume.Policy? {
        guard let name = mount.folderName else { return nil }
        if let former = current?.task.container.mounts.first(where: { $0.folderName == name }) {
            var policy = StoredVolume.Policy(service: spec.name)
            policy.labels = former.volume?.policyLabels ?? [:]
            return policy
        }
        guard case .replicated = spec.mode else { return nil }
        return tables.storedVolumes { record in
            guard record.policy?.stack == spec.stack else { return false }
            return name.contains("{{")
                ? record.service == spec.name && spec.mount(of: record.binding) == mount : record.name == name
        }.first?.policy
    }

    private mutating func changeLabels(at index: Int, _ change: ([String: String]) -> [String: String]) {
        guard case .volume(let name, let copies, var definition) = spec.task.container.mounts[index].source else {
            return
        }
        definition.labels = change(definition.labels)
        spec.task.container.mounts[index].source = .volume(
            name: name, copiesImageContent: copies, definition: definition)
    }
}

extension Docker.ServiceSpec {
    /// Whether the spec is in the API's complete form, which names the runtime. The managers return specs so, and every
    /// swarmctl sends them so. Docker's client names no runtime in a spec that it converts from a compose file.
    var isWhole: Bool { TaskTemplate?.Runtime?.isEmpty == false }
}

extension ServiceSpec {
    fileprivate var asksForProtection: Bool {
        isSticky || standbyInterval != nil || !backupLabels.isEmpty || !kitDumps.isEmpty
    }

    /// Whether this spec mounts the same volume in another way. A change of only its protection is on purpose.
    fileprivate func isReplaced(by mount: Mount) -> Bool {
        guard let name = mount.folderName else { return false }
        let former = task.container.mounts.filter { $0.folderName == name }.map(\.unprotected)
        return !former.isEmpty && !former.contains(mount.unprotected)
    }
}

extension Mount {
    fileprivate var unprotected: Mount {
        guard case .volume(let name, let copies, var definition) = source else { return self }
        for label in definition.policyLabels.keys { definition.labels[label] = nil }
        var bare = self
        bare.source = .volume(name: name, copiesImageContent: copies, definition: definition)
        return bare
    }
}
