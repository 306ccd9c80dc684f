import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
package import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LinuxSystem
import Placing
import Primitives
import Problems

extension VolumeRecord: ObjectKind, RemovableKind {
    package static func list(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["name", "label", "driver", "dangling"])
        let isNamed = filters.pattern("name")
        let isDangling = try filters.boolean("dangling")
        let found = try await api.volumes.list()
        let list = found.volumes.compactMap { api.shown($0) }.filter { volume in
            isNamed(volume.name) && filters.allowsLabels("label", volume.definition.labels)
                && filters.allowsExact("driver", volume.definition.driverName)
                && (isDangling == nil || isDangling == (volume.users == 0))
        }
        return try Reply.json(
            Docker.VolumeList(
                Volumes: list.map { Docker.Volume($0) }, Warnings: api.caller.isAdministrator ? found.warnings : []))
    }

    package static func inspect(_ name: String, _ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        let volume = try await api.volumes.inspect(name)
        if let shown = api.shown(volume) { return try Reply.json(Docker.Volume(shown)) }
        throw api.refuse(.outline, of: volume.definition.labels[ClusterTask.stackLabel], "GET /volumes/\(name)")
    }

    package static func remove(_ name: String, _ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        if try await api.forgetLostVolume(name) { return Reply.empty(.noContent) }
        if !exchange.query.flag("force") { try await api.refuseIfStoppedServicesUse(name) }
        try await api.volumes.remove(name, force: exchange.query.flag("force"))
        return Reply.empty(.noContent)
    }
}

extension VolumeRecord {
    /// The former name of a volume that was kept aside.
    fileprivate var asideOf: String? { definition.labels[OwnLabel.asideOf.name] }
}

/// Volume routes besides those of ``ObjectKind``.
package enum VolumeRoute: SubjectRoute {
    case create, prune

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.post, 2, "create"): self = .create
        case (.post, 2, "prune"): self = .prune
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        switch self {
        case .create: try await api.volumeCreate(exchange)
        case .prune: try await api.volumePrune(exchange)
        }
    }
}

extension NodeAPI {
    /// A stopped or sleeping service has no running container that would protect its volume.
    fileprivate func refuseIfStoppedServicesUse(_ name: String) async throws {
        // The removal itself reports a missing volume.
        guard let volume: VolumeRecord = try? await volumes.inspect(name) else { return }
        let remedy: String = "To delete its data anyway, add --force"
        let users: [String]
        do {
            users = try await clusterVolumes?.stoppedUsers(ofVolume: name) ?? []
        } catch {
            let listed: VolumeRecord? = try await volumes.list().volumes.first { $0.name == name }
            guard volume.isAwaited || listed?.wasUsedByTask == true else { return }
            let reason: String = (error as? Failure)?.message ?? "\(error)"
            throw Failure(.conflict, "remove \(name): a stopped service may use this volume, and \(reason). \(remedy)")
        }
        guard users.isEmpty else {
            let names: String = users.joined(separator: ", ")
            throw Failure(.conflict, "remove \(name): volume is in use by \(names), stopped or asleep. \(remedy)")
        }
    }

    fileprivate func volumeCreate(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.VolumeCreate.self).value
        let definition = VolumeDefinition(
            driver: body.Driver ?? "", options: body.DriverOpts ?? [:], labels: body.Labels ?? [:])
        let name = body.Name ?? ""
        if let label = definition.policyLabels.keys.min() {
            throw Failure(
                .invalidArgument,
                "the label \(label) has no effect on a node's volume: it belongs to a service's mount, as in "
                    + "`--mount source=NAME,target=PATH,volume-label=\(label)=…`, or x-backup and x-standby in a stack")
        }
        let volume = try await volumes.create(name, definition)
        // A client that explicitly asks for `local` must not get another driver's volume of the same name.
        if body.Driver == VolumeDefinition.localDriver, !volume.definition.driver.isEmpty {
            throw Failure(
                .conflict,
                "create \(name): volume name must be unique: driver '\(volume.definition.driver)' already has volume '\(name)'"
            )
        }
        return try Reply.json(Docker.Volume(volume), status: .created)
    }

    /// Removes unused directory volumes: by default only anonymous ones that are not kept for a service's next task,
    /// with `all` every one. Volumes that a service names always stay.
    fileprivate func volumePrune(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["label", "label!", "all"])
        // Before API 1.42, prune removed named volumes too.
        let takesAll = try filters.boolean("all") ?? exchange.target.isOlder(thanMinor: 42)
        var result = Docker.VolumesPruned(VolumesDeleted: [], SpaceReclaimed: 0)
        let all = try await volumes.list().volumes
        let unused = all.filter { volume in
            let labels = volume.definition.labels
            let isLeft = volume.isAwaited || labels["com.docker.volume.anonymous"] == nil
            return volume.definition.isFolder && volume.users == 0 && (takesAll || !isLeft)
                && filters.allowsLabels("label", labels) && filters.lacksLabels("label!", labels)
        }
        let (free, warnings) = await unclaimed(unused, among: Set(all.map(\.name)))
        if !warnings.isEmpty { result.Warnings = warnings }
        for volume in free {
            let bytes = (try? await volumes.size(of: volume)) ?? 0
            do {
                try await volumes.remove(volume.name, force: false)
                // Skip volumes that were removed or came into use in the meantime. A damaged one needs `volume rm
                // --force`.
            } catch let failure as Failure
                where [.conflict, .notFound, .dataLoss, .failedPrecondition].contains(failure.code)
            {
                continue
            }
            result.VolumesDeleted.append(volume.name)
            result.SpaceReclaimed += bytes
        }
        return try Reply.json(result)
    }

    /// - Parameter present: the names of all volumes of this node.
    /// - Returns: the volumes that the cluster does not need, and a warning for each reason to keep others.
    private func unclaimed(_ unused: [VolumeRecord], among present: Set<String>) async -> ([VolumeRecord], [String]) {
        guard !unused.isEmpty, let claims = await clusterVolumes?.namedVolumes() else { return (unused, []) }
        var (free, warnings) = (unused, [String]())
        func keep(_ why: String, where isKept: (VolumeRecord) -> Bool) {
            let kept = free.filter(isKept).map(\.name).joined(separator: ", ")
            if !kept.isEmpty { warnings.append("\(why): \(kept)") }
            free.removeAll(where: isKept)
        }
        switch claims {
        case .named(let names):
            keep("kept, since they may have the newest data of a volume (\(Remedy.removeVolume) removes them)") {
                volume in
                guard let former = volume.asideOf else { return false }
                // Until the node's next report, the managers know it by its former name.
                return names.contains(volume.name) || names.contains(former) && !present.contains(former)
            }
            keep("kept, since services name them") { names.contains($0.name) }
        case .unknown(let reason):
            // Anonymous volumes of removed services too: a renamed service may wait for one.
            keep("kept, since tasks have used them and \(reason)") {
                $0.isAwaited || $0.wasUsedByTask || $0.asideOf != nil
            }
        }
        return (free, warnings)
    }

    /// The names of the volumes that a prune of all would remove.
    func prunableVolumes() async throws -> Set<String> {
        let all = try await volumes.list().volumes
        let unused = all.filter { $0.definition.isFolder && $0.users == 0 }
        return try await withCutoff(Self.needsTimeout) { [self] in
            let (free, _) = await unclaimed(unused, among: Set(all.map(\.name)))
            return Set(free.map(\.name))
        }
    }

    /// The volumes for `GET /system/df`. As in Docker, only directory volumes, since mounted ones take no space here.
    func volumeUsage() async throws -> [Docker.Volume] {
        var result: [Docker.Volume] = []
        for volume in try await volumes.list().volumes where volume.definition.isFolder {
            var entry = Docker.Volume(volume)
            let bytes = (try? await volumes.size(of: volume)) ?? -1
            entry.UsageData = Docker.VolumeUsage(Size: bytes, RefCount: Int64(volume.users))
            result.append(entry)
        }
        return result
    }
}

extension Docker.Volume {
    init(_ volume: VolumeRecord) {
        let definition = volume.definition
        self.init(
            Name: volume.name, Driver: definition.driverName, Mountpoint: volume.mountpoint,
            CreatedAt: volume.created?.rfc3339, Labels: definition.labels, Scope: volume.scope,
            Options: definition.options)
        Status = volume.status
    }
}

extension NodeAPI {
    /// Ends the records of a lost volume, if this node is a manager and has no volume of that name.
    ///
    /// - Returns: whether there were any.
    func forgetLostVolume(_ name: String) async throws -> Bool {
        guard await cluster.appliedTables()?.lostVolumes(named: name).isEmpty == false else { return false }
        do {
            _ = try await volumes.inspect(name)
            return false
        } catch {
            guard (error as? Failure)?.code == .notFound else { return false }
        }
        try await write { tables in
            tables.lostVolumes(named: name).map { .delete(.volume($0.id), version: $0.meta.version) }
        }
        return true
    }
}
