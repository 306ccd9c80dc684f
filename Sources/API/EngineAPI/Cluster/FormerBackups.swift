import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The volumes of a service that exist only as backups of another cluster. Their slots are bound to those backups, so
/// that their tasks wait instead of starting empty.
struct FormerBackups {
    private var bindings: [VolumeBinding] = []
    private(set) var warnings: [String] = []

    private struct Wanted {
        var slot: UInt64
        var target: String
        var volume: String
        var repository: String
    }

    /// Reads repositories only for volumes that are new to the service and that no node has. One that cannot be read
    /// causes a warning.
    init(of spec: ServiceSpec, replacing current: Service?, in tables: ClusterTables, api: EngineAPI) async {
        guard let port = api.backups, !spec.backupLabels.isEmpty else { return }
        let known = Set(current.map { Self.volumes(of: $0.spec).map(\.volume) } ?? [])
        let wanted = Self.volumes(of: spec).filter {
            !known.contains($0.volume) && tables.holders(ofVolume: $0.volume).isEmpty
        }
        let canWait = spec.localVolumeTie == .firm && StoredFeature.refusal(of: [.volumeIdentity], in: tables) == nil
        for repository in tables.cluster?.repositories ?? [] {
            let mounts = wanted.filter { $0.repository == repository.name }
            if mounts.isEmpty { continue }
            let all: [StoredBackup]
            do { all = try await Self.backups(in: repository, port) } catch {
                let names = Set(mounts.map(\.volume)).sorted().joined(separator: ", ")
                warnings.append("\(names) starts empty, and it is unknown whether it has backups: \(error)")
                continue
            }
            for mount in mounts {
                guard let last = BackupChoice.latest(of: all.filter { $0.volume == mount.volume }),
                    tables.maker(of: last) == nil
                else { continue }
                let restore = "`swarmctl volume restore \(mount.volume)`"
                let advice =
                    canWait
                    ? "its task waits for \(restore), or for `swarmctl volume use \(spec.name) --empty`"
                    : "it starts empty; stop its tasks and run \(restore) to continue with the backup"
                let text =
                    "no node has the volume \(mount.volume), but \(repository.name) has its backup \(last.summary): \(advice)"
                if !warnings.contains(text) { warnings.append(text) }
                guard canWait else { continue }
                let identity = last.identity ?? VolumeIdentity(lineage: LineageID(value: api.cluster.freshID()))
                bindings.append(
                    VolumeBinding(
                        slot: mount.slot, target: mount.target, volume: mount.volume, identity: identity,
                        node: NodeID(value: 0)))
            }
        }
    }

    /// A mount that has run on other data keeps its binding.
    func bind(_ service: inout Service) {
        let added = bindings.filter { new in
            !service.volumeBindings.contains { $0.slot == new.slot && $0.target == new.target }
        }
        if added.isEmpty { return }
        service.volumeBindings = (service.volumeBindings + added).sorted { ($0.slot, $0.target) < ($1.slot, $1.target) }
    }

    /// The backed-up volumes of all slots; those of the first one for a service without replicas.
    private static func volumes(of spec: ServiceSpec) -> [Wanted] {
        var slots: UInt64 = 1
        if case .replicated(let replicas) = spec.mode {
            slots = max(1, min(replicas, BackupRequestLimits.searchedSlots))
        }
        let template = spec.taskWithLabels.value
        return template.container.mounts.flatMap { mount -> [Wanted] in
            guard case .volume(let name, _, let definition) = mount.source,
                let location = definition.labels[BackupPolicy.Label.repository.rawValue]
            else { return [] }
            return (1...slots).map { slot in
                let task = ClusterTask(
                    id: TaskID(value: 0), serviceID: ServiceID(value: 0), slot: slot, name: "", serviceName: spec.name,
                    serviceVersion: 0, spec: template)
                return Wanted(
                    slot: slot, target: mount.target, volume: task.expanded(name, on: NodeNames(NodeID(value: 0), nil)),
                    repository: BackupRepository.name(of: location))
            }
        }
    }

    private static func backups(in repository: BackupRepository, _ port: any BackupPort) async throws -> [StoredBackup]
    {
        try await withThrowingTaskGroup(of: [StoredBackup].self) { group in
            group.addTask { try await port.backups(in: repository) }
            group.addTask {
                let limit = BackupRequestLimits.searchTimeout
                try await Task.sleep(for: limit)
                throw Failure(.deadlineExceeded, "\(repository.name) has not answered within \(limit.inWords)")
            }
            defer { group.cancelAll() }
            return try await group.next() ?? []
        }
    }
}
