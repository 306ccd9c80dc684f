public import Primitives

/// The part of a ``StoredVolume`` that makes it the record of a bind: a service uses this path on this node.
public struct BoundFolder: Hashable, Sendable {
    public enum Use: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// A task was sent to the node, and may have started.
        case assigned = 0
        /// The node has ended that task without starting it.
        case refused = 1
        case started = 2
    }

    /// A service of the same name has another id after `stack rm`.
    public var serviceID = ServiceID(value: 0)
    public var stack = ""
    public var use = Use.assigned
    /// The creation time of the first task that started on the folder.
    public var since = Timestamp.zero
    /// The cluster has created the folder, for this service or another.
    public var isCreated = false
    /// Tasks do not start without its files on another node.
    public var isHeld = false
    /// ``PathState/mountDepth`` at the last assignment.
    public var mountDepth: UInt32 = 0
    /// The hostname of a node whose files the assigned task goes on without; empty once that is a ``DataLoss``.
    public var leftOn = ""
    /// For a task that has come from another node: the folder's ``PathState/localID``, and the time of the move.
    public var localID: UInt64 = 0
    public var movedAt = Timestamp.zero
    /// The hostname of the node whose folder a task has left for this one, unless both are known to be equal.
    public var cameFrom = ""
    /// The service has gone on with the same path on other nodes, so this copy is outdated.
    public var isSuperseded = false
    /// A node has reported a write of the service to this folder, or to the one of which it is a copy.
    public var hasWrites: Bool = false

    public init() {}

    /// The subject of the advice about ``cameFrom``. Its dismissal also silences the notice of a drain.
    public static func adviceSubject(service: String, path: String) -> String { service + path }
}

extension BoundFolder: StructMessage {
    public static let blank = BoundFolder()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service_id", &serviceID)
        try coder.field(2, "stack", &stack)
        try coder.field(3, "use", &use)
        try coder.field(4, "since", &since)
        try coder.field(5, "is_created", &isCreated)
        try coder.field(6, "is_held", &isHeld)
        try coder.field(7, "mount_depth", &mountDepth)
        try coder.field(8, "left_on", &leftOn)
        try coder.field(9, "local_id", &localID)
        try coder.field(10, "moved_at", &movedAt)
        try coder.field(11, "came_from", &cameFrom)
        try coder.field(12, "is_superseded", &isSuperseded)
        try coder.field(13, "has_writes", &hasWrites)
        coder.isNew(if: hasWrites)
    }
}

extension ServiceSpec {
    /// A service label: the targets of the binds whose missing source is created once, separated by colons. Compose's
    /// short syntax has no colon in a target.
    public static let createdBindsLabel = OwnLabel.createdBinds.name

    public var createdBindTargets: Set<String> {
        get { self[targetsOf: Self.createdBindsLabel] }
        set { self[targetsOf: Self.createdBindsLabel] = newValue }
    }
}

extension Mount {
    /// The source of a bind; nil for other mounts.
    public var boundPath: String? { if case .bind(let path, _, _) = source { path } else { nil } }

    /// The path that a node needs for the mount: the source of a bind, or a volume's ``VolumeDefinition/hostPath``.
    /// Placement follows this one. Only a ``boundPath`` is ever created, backed up or restored.
    public var hostPath: String? { boundPath ?? volume?.hostPath }

    /// Whether both ends of a bind are named like files.
    public var namesFile: Bool { boundPath?.namesFile == true && target.namesFile }

    /// Like ``namesFile``, except for the names of sites and versions, such as `example.com` and `php8.2`.
    public var expectsFile: Bool {
        guard namesFile, let ending = boundPath?.pathNames.last?.split(separator: ".").last else { return false }
        return !ending.allSatisfy(\.isNumber) && !Self.topLevelDomains.contains(ending)
    }

    /// Common ones that are no file types.
    private static let topLevelDomains = """
        com org net edu gov info biz io dev app xyz cloud online site shop blog local localhost lan home internal test \
        example at au be br ch cn co cz de dk es eu fi fr it jp me nl no nz ru se tv uk us
        """.split(separator: " ")
}

extension String {
    /// An absolute path without `.`, `..`, and repeated or trailing slashes.
    public var plainPath: String { "/" + pathNames.joined(separator: "/") }

    /// Whether the path ends like that of a file: `app.conf`, but not `conf.d` or `.cache`.
    public var namesFile: Bool {
        let name = pathNames.last ?? ""
        return !name.hasSuffix(".d") && name.dropFirst().contains(".")
    }
}
