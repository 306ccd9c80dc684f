import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The services whose only task mounts files of its node, for one scheduling round. Those of a stack that are joined by
/// such files, also through others, prefer one node. Replicas that stay together count as one task.
struct SharingServices {
    private struct Member {
        let service: Service
        let files: SharedFiles
        let label: SharingGroup?

        func isJoined(to other: Member) -> Bool {
            files.overlaps(other.files) || label != nil && label?.name == other.label?.name
        }
    }

    /// By stack, in the order of their ids.
    private var members: [String: [Member]] = [:]

    init(_ tables: ClusterTables) {
        // A volume that has a driver on any node is not a local directory, whatever the spec says.
        var shares: Set<String> = []
        tables.nodes.forEachUnordered { node in
            for volume in node.volumes where volume.isMounted { shares.insert(volume.name) }
        }
        for service in tables.services.sorted {
            var spec = service.spec
            if tables.keepsTogether(service) { spec.mode = .replicated(1) }
            guard var files = SharedFiles(of: spec) else { continue }
            files.volumes.subtract(shares)
            members[service.spec.task.stack, default: []].append(
                Member(service: service, files: files, label: SharingGroup(labels: service.spec.labels)))
        }
    }

    /// The other services of a service's group, and the constraints of all. The most directly joined services come
    /// first, and jobs last, because they do not stay with their files.
    func group(of service: Service) -> (others: [ServiceID], constraints: Set<Constraint>) {
        var rest = members[service.spec.task.stack] ?? []
        guard let own = rest.firstIndex(where: { $0.service.id == service.id }) else { return ([], []) }
        var found = [rest.remove(at: own)]
        var next = 0
        while next < found.count {
            let member = found[next]
            found += rest.filter(member.isJoined)
            rest.removeAll(where: member.isJoined)
            next += 1
        }
        let others = found.dropFirst().map(\.service)
        let ordered = others.filter { !$0.spec.mode.isJob } + others.filter(\.spec.mode.isJob)
        let constraints = found.flatMap { $0.service.spec.task.placement.constraints + ($0.label?.constraints ?? []) }
        return (ordered.map(\.id), Set(constraints))
    }
}

extension ClusterTables {
    /// The node that last accepted a task of the service, or is about to.
    func lastPlace(of service: ServiceID) -> NodeID? {
        tasks(of: service).filter { !$0.isUnassigned && $0.status.state != .rejected }.latest(preferring: \.isActive)?
            .nodeID
    }

    /// The node on which the task's slot last had one of its writable binds.
    func placeOfBinds(of task: ClusterTask) -> NodeID? {
        let paths = task.writableBinds
        if paths.isEmpty { return nil }
        let writers = tasks(in: TaskSlot(of: task)).filter {
            $0.status.container != nil && $0.status.state != .rejected
                && $0.writableBinds.contains(where: paths.contains)
        }
        return writers.latest { $0.isActive && $0.status.state == .running }?.nodeID
    }
}

extension ClusterTask {
    fileprivate var writableBinds: [[Substring]] {
        spec.container.mounts.compactMap { $0.readOnly ? nil : $0.dataPath?.pathNames }
    }
}

extension [ClusterTask] {
    func latest(preferring isPreferred: (ClusterTask) -> Bool) -> ClusterTask? {
        let preferred = filter(isPreferred)
        return (preferred.isEmpty ? self : preferred).max { $0.creationOrder < $1.creationOrder }
    }
}
