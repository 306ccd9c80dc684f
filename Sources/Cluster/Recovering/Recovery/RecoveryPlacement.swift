public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives

/// Where the data of lost machines goes.
extension ClusterTables {
    /// The next data that one of the nodes can take. Data that services used together on one machine stays together.
    public func nextRecovery(on nodes: [Node]) -> (group: [LostData], node: Node)? {
        var groups: [[LostData]] = []
        for item in lostData {
            let split = groups.partition { group in
                group.contains { $0.node == item.node && $0.services.contains(where: item.services.contains) }
            }
            groups = Array(groups[..<split]) + [groups[split...].flatMap { $0 } + [item]]
        }
        groups = groups.filter { $0.allSatisfy(\.fault.isEmpty) }
            .sorted { ($0[0].usedBy, $0[0].title) < ($1[0].usedBy, $1[0].title) }
        for isNamesake in [true, false] {
            for group in groups {
                let node = nodes.first { node in
                    (node.hostname == group[0].hostname) == isNamesake && group.allSatisfy { takes($0, node) }
                }
                if let node { return (group, node) }
            }
        }
        return nil
    }

    public var availableNodes: [Node] { nodes.sorted.filter(\.isAvailable) }

    private func takes(_ item: LostData, _ node: Node) -> Bool {
        if needsNamesake(item), node.hostname != item.hostname { return false }
        if item.services.isEmpty, lostData.contains(where: { $0.name == item.name && !$0.services.isEmpty }) {
            return false
        }
        let rivals = storedVolumes { record in
            guard let folder = record.folder, record.binding.node == node.id else { return false }
            return item.includes(record.name) || folder.isCreated && item.name.hasPrefix(record.name + "/")
        }
        if !rivals.isEmpty { return false }
        // A volume that an interrupted attempt has restored is no obstacle.
        let volumes = node.volumes.filter { $0.data?.origin != .restore || $0.usedBy != item.usedBy }
        if item.isNamesakeBack, volumes.named(item.name) != nil {
            return false
        }
        return specs(using: item).filter { !isCompleted($0) }.allSatisfy { spec in
            let limit = spec.task.placement.maxReplicasPerNode
            let slots = Set(volumes.filter { $0.isOf(service: spec.name) }.map(\.usedBy)).subtracting([item.usedBy])
            return node.satisfies(spec.task.placement) && (limit == 0 || item.user != spec.name || slots.count < limit)
        }
    }

    private func isCompleted(_ spec: ServiceSpec) -> Bool {
        guard spec.mode.isJob, spec.schedule == nil, let job = service(named: spec.name) else { return false }
        return tasks(of: job.id).allSatisfy(\.status.state.isTerminal)
    }

    /// Whether only a node with the lost one's host name can take the data.
    public func needsNamesake(_ item: LostData) -> Bool {
        item.isReserved || item.isNamesakeBack && !item.isOfSlot
            || specs(using: item).flatMap(\.task.container.mounts).contains {
                ($0.folderName ?? $0.boundPath)?.contains(".Node.") == true
            }
    }

    /// The name that the data's tasks use on the node, which differs if a placeholder gave it the lost node's id.
    public func restoredName(of item: LostData, on node: NodeID) -> String {
        let sources = specs(using: item).flatMap(\.task.container.mounts).compactMap { $0.folderName ?? $0.boundPath }
        let former = item.node.description
        if sources.isEmpty || sources.contains(where: { $0.contains(former) }) { return item.name }
        return item.name.replacing(former, with: node.description)
    }

    func specs(using item: LostData) -> [ServiceSpec] { item.services.compactMap { service(named: $0)?.spec } }

    /// The arguments of the commands after which the node satisfies the constraints of all services that fit no node.
    public func commands(toRunAllOn node: Node) -> [[String]] {
        var (host, commands) = (node, [[String]]())
        // An update would run a completed job again.
        let specs = services.sorted.map(\.spec).filter { !isCompleted($0) }
        var kept = specs.filter { node.satisfies($0.task.placement) }.flatMap(\.task.placement.constraints)
        for spec in specs where !nodes.sorted.contains(where: { $0.satisfies(spec.task.placement) }) {
            if spec.task.placement.avoidsManagers, node.spec.role == .manager { continue }
            var removed: [String] = []
            for constraint in spec.task.placement.constraints {
                var labeled = host
                if !constraint.isSatisfied(by: host), case .nodeLabel(let key) = constraint.key,
                    case .equal(let value) = constraint.condition, host.spec.labels[key] == nil
                {
                    labeled.spec.labels[key] = value
                }
                if (kept + [constraint]).allSatisfy({ $0.isSatisfied(by: labeled) }) {
                    host = labeled
                    kept.append(constraint)
                } else {
                    removed += ["--constraint-rm", constraint.description]
                }
            }
            if !removed.isEmpty { commands.append(Remedy.updateService.words() + ["--detach"] + removed + [spec.name]) }
        }
        let labels = host.spec.labels.filter { node.spec.labels[$0.key] == nil }.map { "\($0.key)=\($0.value)" }
            .sorted()
        if labels.isEmpty { return commands }
        let options = labels.flatMap { ["--label-add", $0] }
        return [Remedy.updateNode.words() + options + [node.hostname]] + commands
    }
}
