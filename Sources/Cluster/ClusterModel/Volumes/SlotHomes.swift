/// Keeps a service's tasks on the nodes that hold their local volumes.
public enum SlotHomes {
    /// A service label, `true` or `false`. If it is absent, the service's volumes decide.
    public static let label = OwnLabel.sticky.name
}

/// How strongly a service's tasks are tied to the nodes that hold their volumes.
public enum VolumeTie: Hashable, Sendable {
    /// Tasks run on any node with room.
    case none
    /// Tasks run on the volume's node as long as it accepts them.
    case preferred
    /// Tasks run only on the volume's node, and wait otherwise.
    case firm
}

extension ServiceSpec {
    /// Whether the label is `true`, so that each slot has a stored home node.
    public var isSticky: Bool { labels[SlotHomes.label] == "true" }

    /// The tie that follows from the spec. Anonymous volumes are not in the spec, but can tie tasks too
    /// (``localVolumeTie``).
    public var volumeTie: VolumeTie {
        isSticky || task.container.mounts.contains { $0.folderName != nil } ? localVolumeTie : .none
    }

    /// The tie that applies if the tasks have volumes that are local directories.
    public var localVolumeTie: VolumeTie {
        if let label = labels[SlotHomes.label] { return label == "true" ? .firm : .none }
        guard case .replicated(let replicas) = mode, replicas <= ModelLimits.homesPerService else { return .none }
        guard replicas > 1 else { return .firm }
        // Rebalancing frees the writers of a named volume, except for databases. No default sets the label for those.
        guard labels[Rebalance.label] != nil, !task.container.runsDatabaseServer else { return .preferred }
        return task.container.mounts.contains { $0.folderName != nil && !$0.readOnly } ? .none : .preferred
    }

    /// The value of ``Rebalance/label`` that a deployment fills in. It moves no task that mounts a local volume.
    public static let defaultRebalance = "2m"
    /// The mark is on the stated value, because the default that was stored before 0.10.0 has none.
    public var hasDefaultRebalance: Bool {
        labels[Rebalance.label] == Self.defaultRebalance && labels[OwnLabel.statedRebalance.name] != "true"
    }

    /// Whether each of several replicas has a local volume of its own, and no label says how long to wait for it.
    public var hasReplicaVolumes: Bool {
        task.container.mounts.contains { $0.folderName.map(Mount.isOfSlot) ?? false } && localVolumeTie == .preferred
    }

    /// The mounts of named local volumes in which all replicas expect the same files, and so need one node.
    public var commonVolumes: [Mount] {
        let named = task.container.mounts.filter { $0.folderName != nil }
        return mayShare(named) ? named.filter { $0.folderName.map(Mount.isCommon) == true } : []
    }

    /// The sources of the binds that are like ``commonVolumes`` once a task has written to them.
    public var commonFolders: [String] {
        let binds = task.container.mounts.filter { $0.dataPath != nil }
        guard mayShare(binds), standbyInterval == nil else { return [] }
        let paths = binds.compactMap(\.dataPath)
        return paths.contains(where: Mount.isOfSlot) ? [] : paths.filter { !$0.contains("{{") }.map(\.plainPath)
    }

    /// False if the spec asks for several nodes, or if its replicas are members or database servers, which must not
    /// share files.
    private func mayShare(_ mounts: [Mount]) -> Bool {
        guard !mounts.isEmpty, case .replicated = mode, labels[SlotHomes.label] != "false",
            labels[Rebalance.label] == nil || hasDefaultRebalance && mounts.allSatisfy(\.readOnly),
            task.placement.maxReplicasPerNode == 0, task.placement.spread.isEmpty,
            task.predefinedNetwork != .host, !ports.contains(where: { $0.mode == .host }),
            memberGroup == nil, !task.container.runsDatabaseServer
        else { return false }
        return !task.container.mounts.compactMap(\.folderName).contains(where: Mount.isOfSlot)
    }

    /// Whether the next task of a slot inherits its predecessor's anonymous volumes on the same node.
    public var handsOnVolumes: Bool {
        switch mode {
        case .replicated: localVolumeTie != .none
        case .global: labels[SlotHomes.label] != "false"
        case .replicatedJob, .globalJob: false
        }
    }
}

extension Mount {
    /// Whether a volume's name gives each slot a volume of its own, the same for all its tasks and on all nodes.
    public static func isOfSlot(_ name: String) -> Bool {
        name.contains("{{") && name.contains(".Task.Slot")
            && ![".Task.ID", ".Task.Name", ".Node."].contains { name.contains($0) }
    }

    /// Whether a volume's name is the same for all tasks of a service, on all nodes.
    static func isCommon(_ name: String) -> Bool {
        !name.contains("{{") || !name.contains(".Task.") && !name.contains(".Node.")
    }

    /// The name of a named volume that is a local directory; nil for other mounts.
    public var folderName: String? {
        guard case .volume(let name, _, let definition) = source, !name.isEmpty, definition.isFolder else { return nil }
        return name
    }
}
