import Primitives

/// The files of a node that a service's only task mounts. Another service sees them only on the same node.
public struct SharedFiles: Sendable {
    /// The names of local volumes.
    public var volumes: Set<String> = []
    private var binds: [(path: [Substring], isWritable: Bool)] = []

    /// Nil for a service with several tasks, one that may run anywhere, and one without such mounts.
    /// A ``Sidecar`` and its owner need none to be in a ``SharingGroup``.
    public init?(of spec: ServiceSpec, sharesNetwork: Bool = false) {
        let isMember = sharesNetwork || spec.labels[SharingGroup.label] != nil
        if spec.task.container.mounts.isEmpty, !isMember { return nil }
        switch spec.mode {
        case .replicated(1) where spec.localVolumeTie == .firm: break
        case .replicatedJob(1, _) where spec.labels[SlotHomes.label] != "false": break
        default: return nil
        }
        for mount in spec.task.container.mounts {
            if let name = mount.folderName, !name.contains("{{") { volumes.insert(name) }
            if let path = mount.dataPath, !path.contains("{{") { binds.append((path.pathNames, !mount.readOnly)) }
        }
        if volumes.isEmpty, binds.isEmpty, !isMember { return nil }
    }

    /// Whether both mount one volume, or one of them can write to bound files that the other sees.
    public func overlaps(_ other: SharedFiles) -> Bool {
        !volumes.isDisjoint(with: other.volumes)
            || binds.contains { own in
                other.binds.contains {
                    (own.isWritable || $0.isWritable)
                        && (own.path.starts(with: $0.path) || $0.path.starts(with: own.path))
                }
            }
    }
}

/// Services of a stack that are joined by ``SharedFiles``. A deployment creates them one by one, so it tells the
/// scheduler in a label what follows from those that do not exist yet.
public struct SharingGroup: Hashable, Sendable {
    /// A service label: the name, the constraints and the paths, separated by semicolons.
    public static let label = OwnLabel.sharingGroup.name

    /// Unique within the stack.
    public var name: String
    /// The constraints of all members.
    public var constraints: [Constraint]
    /// The sources of the members' binds, and their devices.
    public var paths: [String] = []

    public init(name: String, constraints: [Constraint]) { (self.name, self.constraints) = (name, constraints) }

    /// Leaves out constraints that it cannot read, because the label states only a preference.
    public init?(labels: [String: String]) {
        guard let parts = labels[Self.label]?.split(separator: ";"), let name = parts.first else { return nil }
        self.init(
            name: String(name), constraints: parts.dropFirst().compactMap { try? Constraint(parsing: String($0)) })
        paths = parts.dropFirst().filter { $0.hasPrefix("/") }.map(String.init)
    }

    public var labelValue: String { ([name] + constraints.map(\.description) + paths).joined(separator: ";") }
}

extension Mount {
    /// The ``hostPath``, except for sockets and the system's folders.
    public var dataPath: String? {
        guard let path = hostPath, WrittenStore.mayHoldData(path) else { return nil }
        return path
    }
}
