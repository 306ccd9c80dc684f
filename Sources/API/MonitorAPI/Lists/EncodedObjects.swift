package import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
import EngineCore
import EnginePorts
import LoopCore
import Orchestration
import Placing
import Primitives
import Problems
import Recovering
import Synchronization

/// Caches the JSON of the cluster's objects, so that a list request encodes only those that have changed.
///
/// The objects themselves are not retained: they hold registry credentials, which must not outlive their service.
final class EncodedObjects: Sendable {
    struct Key: Hashable {
        let object: ObjectKey
        /// Service lists are requested both with and without the status.
        var hasServiceStatus = false
        var view = ServiceView.standard
        var isOutline = false
    }

    /// All inputs of an object's JSON. The cached text is valid while they are unchanged.
    struct Source: Equatable {
        private let version: UInt64
        /// After a recovery, versions continue from an earlier state, so the same number can mean different content.
        private let lineage: UInt64
        private let others: Others

        init(_ meta: Meta, in tables: ClusterTables, _ others: Others = .none) {
            version = meta.version
            lineage = tables.cluster?.lineage ?? 0
            self.others = others
        }
    }

    /// Inputs of an object's JSON that can change without a new version: observed status, and data from other objects.
    indirect enum Others: Equatable {
        case none
        case service(Docker.ServiceStatus?, Docker.UpdateStatus?, exhausted: [TaskID]?, isStopped: Bool)
        case task(TaskStatus, networkVersions: [UInt64?], DecryptedSettings?)
        case node(
            Docker.NodeStatus, ClusterModel.NodeDescription?, Docker.ManagerStatus?, clusterVersion: UInt64?)
    }

    /// A two-generation cache. Hits move to the newer generation; when that is full, the older one is dropped.
    private struct Kept {
        var newer: [Key: (source: Source, text: [UInt8])] = [:]
        var older: [Key: (source: Source, text: [UInt8])] = [:]
        var newerBytes = 0

        mutating func text(_ key: Key, _ source: Source) -> [UInt8]? {
            if let found = newer[key] { return found.source == source ? found.text : nil }
            guard let found = older.removeValue(forKey: key), found.source == source else { return nil }
            keep(found.text, key, source)
            return found.text
        }

        mutating func keep(_ text: [UInt8], _ key: Key, _ source: Source) {
            let former = newer.updateValue((source, text), forKey: key)
            newerBytes += text.count - (former?.text.count ?? 0)
            guard newerBytes > EngineLimits.encodedObjectsBytes / 2 else { return }
            (older, newer, newerBytes) = (newer, [:], 0)
        }
    }

    private let kept = Mutex(Kept())

    func text<Value: Encodable>(_ key: Key, _ source: Source, of value: () -> Value) throws -> [UInt8] {
        if let known = kept.withLock({ $0.text(key, source) }) { return known }
        let text = try DockerJSON.encode(value())
        kept.withLock { $0.keep(text, key, source) }
        return text
    }
}

/// The form of a service's JSON. Each case adds to the one before it.
package enum ServiceView: Comparable, Hashable, Sendable {
    /// `swarmctl` compares specs in this form.
    case standard
    /// With the ``SpecSpelling``, for the specs that `swarmctl` prints.
    case spelled
    /// With Docker's `PreviousSpec` after an unchanged update, in place of the target of a rollback.
    case docker
    case withoutDefaults
}

extension MonitorAPI {
    package func json(
        _ service: Service, _ tables: ClusterTables, status: Docker.ServiceStatus? = nil, view: ServiceView = .standard,
        sight: Sight = .whole
    ) throws -> [UInt8] {
        let isOutline = sight != .whole
        var update = Jobs.update(of: service, tables)
        if isOutline, let message = update?.Message {
            let quoted = JobProgress(service, in: tables).failure?.status.quotedBytes(in: message)
            update?.Message = service.decryptedSettings.outline(ofError: message, quotedBytes: quoted ?? 0)
        }
        let (exhausted, isStopped) = (tables.exhaustedTasks(of: service), tables.isStopped(service))
        return try encoded.text(
            EncodedObjects.Key(
                object: .service(service.id), hasServiceStatus: status != nil, view: view,
                isOutline: isOutline),
            EncodedObjects.Source(
                service.meta, in: tables, .service(status, update, exhausted: exhausted, isStopped: isStopped))
        ) {
            var shown = Docker.Service(
                isOutline ? service.outline(in: tables) : service, status: status, update: update
            ) {
                tables.networks[$0]
            }
            shown.ExhaustedTasks = exhausted?.map(\.description)
            if view >= .spelled, !isOutline { shown.restoreSpelling(of: service) }
            if view >= .docker { shown.showUnchangedUpdate(of: service) }
            if isStopped { shown.showStop(toDocker: view >= .docker) }
            if view == .withoutDefaults {
                shown.Spec.restore(sentForm: service.sentForm)
                shown.PreviousSpec?.restore(sentForm: service.sentForm)
            }
            return shown
        }
    }

    func json(_ task: ClusterTask, _ tables: ClusterTables, sight: Sight = .whole) throws -> [UInt8] {
        let isOutline = sight != .whole
        var task = task
        // An assignment copies the whole task.
        let error = tables.advisedError(of: task)
        if error != task.status.error { task.status.error = error }
        if task.status.error.isEmpty, let wait = tables.leaseWait(of: task) { task.status.error = wait }
        let decrypted = isOutline ? task.decryptedSettings(in: tables) : nil
        let networkVersions = task.networks.map { tables.networks[$0.network]?.meta.version }
        return try encoded.text(
            EncodedObjects.Key(object: .task(task.id), isOutline: isOutline),
            EncodedObjects.Source(
                task.meta, in: tables, .task(task.status, networkVersions: networkVersions, decrypted))
        ) { Docker.Task(isOutline ? task.outline(in: tables) : task) { tables.networks[$0] } }
    }

    func json(
        _ node: ClusterModel.Node, _ tables: ClusterTables, _ health: [NodeID: ManagerHealth]
    ) throws -> [UInt8] {
        let manager = node.manager.map { status in
            let known = health[node.id]
            return Docker.ManagerStatus(
                address: known?.address ?? status.address, isLeader: known?.isLeader ?? false,
                isReachable: known?.isReachable)
        }
        let now = cluster.now()
        return try encoded.text(
            EncodedObjects.Key(object: .node(node.id)),
            EncodedObjects.Source(
                node.meta, in: tables,
                .node(
                    Docker.NodeStatus(of: node, now: now), node.description, manager,
                    clusterVersion: tables.cluster?.meta.version))
        ) { Docker.Node(node, manager: manager, authority: tables.cluster?.authority, now: now) }
    }
}

extension Docker.Service {
    /// Docker makes the spec its own predecessor, and forgets an earlier rollback. Shepherd compares the two specs to
    /// learn whether its update has found a new image.
    mutating func showUnchangedUpdate(of service: ClusterModel.Service) {
        guard service.wasLastUpdateUnchanged else { return }
        PreviousSpec = Spec
        if service.update?.state == .rollbackCompleted { UpdateStatus = nil }
    }
}
