public import ClusterModel
public import ClusterState
public import NodeExchange
import Primitives

/// A written volume or a bind of one node, and how a recovery kit treats it.
public struct CoveredData: Sendable {
    public enum Cover: Hashable, Sendable {
        case kit
        /// The volume has `x-backup`.
        case own
        /// The folder is in the backup of the one with this path.
        case inside(String)
        /// The files are saved with the state.
        case sealed
        case skipped(Reason)
        /// It has no backup, and no user has declined one.
        case open(Gap)
    }

    public enum Reason: String, Sendable {
        case optedOut = "x-backup is false"
        case preview = "belongs to a preview"
        case driver = "has a driver or options"
        case leftBehind = "no task will use it again"
        case excluded = "left out by kit exclude"
        case share = "on a network share"
        case special = "a socket, a device or swarmd's own files"
        case repository = "belongs to a repository"
    }

    public enum Gap: String, Sendable {
        case unasked = "needs a yes or no"
        case unmeasured = "is not measured yet"
        case large = "needs a yes or no above 5 GiB"
        case manyFiles = "needs a yes or no beyond a stack's 16 MiB"
        case largeFile = "exceeds a stack's 16 MiB of files: bind its folder"
        case hasRepository = "contains a repository: move that"

        public var takesYes: Bool { self != .largeFile && self != .hasRepository }
    }

    /// A volume's name, or a bind's path.
    public var name: String
    public var cover = Cover.kit
    public var services: [Service] = []
    public var stack = ""
    /// Its services are removed, and may have opted out. Its backups continue, but only a user's request begins them.
    public var isOrphan = false
    public var containers: [SurveyedContainer] = []
    /// Nil for a node's reported volumes, and before its survey.
    public var source: BoundSource?
    public var isCreated = false
    /// More than a worker's report asks for its backup. Only then may a recovery write to its path on another machine.
    public var isVouched = false
    /// The service and the labels of the command that runs before the kit's backup.
    var dump: (service: ServiceID, labels: [String: String])?

    public var isFolder: Bool { name.hasPrefix("/") }
    /// The sorted names of its services and plain containers.
    public var users: [String] { (services.map(\.spec.name) + containers.map(\.name)).sorted() }
}

/// A service with the target at which it mounts the data.
struct DataUse {
    var service: Service
    var target: String
    /// Nil for an image's volume.
    var mount: Mount?
}

extension ClusterTables {
    public var kitScope: KitScope { cluster?.kitScope ?? .blank }

    /// The kit's order for the data; nil without a kit, in a drill, and for data that it does not back up.
    public func kitOrder(for data: CoveredData) -> BackupOrder? {
        guard data.cover == .kit, let cluster, !cluster.isDrill, let kit = cluster.kit,
            let repository = cluster.kitRepository
        else { return nil }
        let labels = [
            BackupPolicy.Label.repository.rawValue: repository.name, BackupPolicy.Label.keep.rawValue: RecoveryKit.keep,
        ]
        var order = BackupOrder(
            volume: data.name, service: data.dump?.service ?? data.services.first?.id ?? ServiceID(value: 0),
            labels: labels.merging(data.dump?.labels ?? [:]) { own, _ in own },
            repository: repository, incarnation: cluster.incarnation)
        order.kit = kit.id
        order.isConfined = data.isFolder && (data.isOrphan || data.services.contains(where: \.spec.task.isConfined))
        return order
    }

    public func kitOrders(on node: Node) -> [BackupOrder] {
        guard cluster?.kit != nil else { return [] }
        return coverage(on: node).filter { !$0.isOrphan || node.kitBackup(of: $0.name) != nil }.compactMap(kitOrder)
    }

    /// The node's volumes and then its binds, each sorted by name. It depends on no task, so that stopped services and
    /// jobs stay covered.
    public func coverage(on node: Node) -> [CoveredData] { coverage(on: node, kitScope) }

    public func coverage(on node: Node, _ scope: KitScope) -> [CoveredData] {
        volumeCoverage(on: node, scope) + folderCoverage(on: node, scope)
    }

    private func volumeCoverage(on node: Node, _ scope: KitScope) -> [CoveredData] {
        // A volume with an image's volume inside has only a mount point, and its task still waits for it.
        let nesting = Set(node.volumes.filter { $0.data?.target.isEmpty == false && !$0.usedBy.isEmpty }.map(\.usedBy))
        // A volume for dumps is first written by its own backup.
        let dumped = node.volumes.isEmpty ? [] : services.sorted.flatMap(\.spec.kitDumps.keys)
        func hasDump(_ volume: NodeVolume) -> Bool { dumped.contains { $0 == volume.name || volume.fits($0) } }
        let volumes = node.volumes.filter {
            $0.isMounted
                || $0.copy == nil && isOwn($0, of: node.id)
                    && ($0.data?.isWritten != false || nesting.contains($0.usedBy) || hasDump($0))
        }
        if volumes.isEmpty { return [] }
        var (named, templates) = ([String: [DataUse]](), [(pattern: String, use: DataUse)]())
        for service in services.sorted {
            for mount in service.spec.task.container.mounts {
                guard case .volume(let name, _, _) = mount.source, !name.isEmpty else { continue }
                let use = DataUse(service: service, target: mount.bindingTarget, mount: mount)
                if name.contains("{{") { templates.append((name, use)) } else { named[name, default: []].append(use) }
            }
        }
        return volumes.map { volume in
            var uses = named[volume.name] ?? []
            uses += templates.filter { volume.isOf(service: $0.use.service.spec.name) && volume.fits($0.pattern) }.map(
                \.use)
            let target = volume.data?.target ?? ""
            let isSpare = !target.isEmpty || volume.data?.asideOf.isEmpty == false
            if uses.isEmpty, !volume.usedBy.isEmpty, volume.data?.asideOf == "",
                let owner = volume.service.flatMap({ services[$0] }), !target.isEmpty
            {
                uses = [DataUse(service: owner, target: target)]
            }
            var data = covered(volume.name, by: uses, stack: volume.stack, scope)
            data.isOrphan = uses.isEmpty && !volume.usedBy.isEmpty
            if volume.isMounted {
                data.cover = .skipped(.driver)
            } else if uses.isEmpty && isSpare || isLeft(volume.name, on: node, by: data.services) {
                data.cover = .skipped(.leftBehind)
            } else if uses.contains(where: { $0.service.spec.backupLabels[$0.mount?.folderName ?? ""] != nil }) {
                data.cover = .own
            } else if hasDump(volume), let repository = cluster?.kitRepository {
                data.dump = kitDump(of: volume.name, on: node, to: repository.name)
            }
            return data
        }
    }

    /// Whether all users have gone on with a namesake on another node, whose backups this one must not outdate.
    private func isLeft(_ name: String, on node: Node, by users: [Service]) -> Bool {
        let servers = users.filter { $0.spec.labels[ServiceSpec.hookLabel] == nil }
        return !servers.isEmpty
            && servers.allSatisfy { service in
                let homes = service.volumeBindings.filter { $0.volume == name }.map(\.node)
                return service.spec.localVolumeTie == .firm && !homes.isEmpty && !homes.contains(node.id)
            }
    }

    /// Data is left out only if all of its writers say so.
    func covered(_ name: String, by uses: [DataUse], stack owner: String, _ scope: KitScope) -> CoveredData {
        var data = CoveredData(name: name, stack: owner)
        for use in uses where !data.services.contains(where: { $0.id == use.service.id }) {
            data.services.append(use.service)
        }
        let writers = uses.filter { $0.mount?.readOnly != true }
        let deciding = writers.isEmpty ? uses : writers
        let stacks = deciding.isEmpty ? [data.stack] : deciding.map { $0.service.spec.stack ?? "" }
        if stacks.allSatisfy({ stack(named: $0)?.source?.previewOf.isEmpty == false }) {
            data.cover = .skipped(.preview)
        } else if !uses.isEmpty, deciding.allSatisfy({ !$0.service.spec.kitSkips.isDisjoint(with: ["*", $0.target]) }) {
            data.cover = .skipped(.optedOut)
        } else if scope.excluded.contains(name) {
            data.cover = .skipped(.excluded)
        }
        return data
    }

    /// Whether the change of a service or record may alter the ``kitOrders(on:)`` of any node.
    public func altersKitOrders(_ change: StateChange) -> Bool {
        guard cluster?.kit != nil else { return false }
        switch (change.before, change.after) {
        case (.service(let before), .service(let after)):
            return before.spec.task.container.mounts != after.spec.task.container.mounts
                || before.spec.labels != after.spec.labels || before.volumeBindings != after.volumeBindings
                || before.spec.localVolumeTie != after.spec.localVolumeTie
                || before.spec.task.isConfined != after.spec.task.isConfined
                || before.wantedMode != after.wantedMode && !after.spec.kitDumps.isEmpty
        case (nil, .service(let service)): return !service.spec.task.container.mounts.isEmpty
        case (.cluster(let before), .cluster(let after)): return before.kitScope != after.kitScope
        case (.service, nil): return true
        case (.volume(let record), _), (_, .volume(let record)): return record.folder != nil
        default: return false
        }
    }
}

extension NodeVolume {
    /// Whether the name may be an expansion of one with placeholders.
    public func fits(_ template: String) -> Bool {
        let texts = template.split(separator: "{{", omittingEmptySubsequences: false).map { part in
            part.firstRange(of: "}}").map { part[$0.upperBound...] } ?? part
        }
        return texts.count > 1 && name.hasPrefix(texts[0]) && name.hasSuffix(texts[texts.count - 1])
            && texts.allSatisfy { $0.isEmpty || name.contains($0) }
    }
}
