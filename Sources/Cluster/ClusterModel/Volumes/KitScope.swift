public import Primitives

/// The data that a recovery kit covers besides volumes and created folders. It outlasts a kit, and a recovery.
public struct KitScope: Hashable, Sendable {
    /// A folder that is larger when it is first measured waits for a yes.
    public static let automaticBytes: UInt64 = 5 << 30
    /// The size of a stack's bound files that are saved with the state.
    public static let sealedBytes: UInt64 = 16 << 20

    /// Whether databases' folders and relative binds need no yes. False for a kit of version 0.7.0.
    public var isAutomatic = false
    /// Whether writable binds with absolute paths need no yes either. False for a kit from before version 0.10.0.
    public var savesAbsoluteBinds: Bool = false
    /// The sorted paths and volume names of `kit include` and `kit exclude`.
    public var included: [String] = []
    public var excluded: [String] = []
    /// Sorted by node. Those of lost nodes stay for a while after a recovery.
    public var surveys: [BindSurvey] = []

    public init() {}

    public func survey(of node: NodeID) -> BindSurvey? { surveys.first { $0.node == node } }
}

extension KitScope: StructMessage {
    public static let blank = KitScope()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "is_automatic", &isAutomatic)
        try coder.list(2, "included", &included)
        try coder.list(3, "excluded", &excluded)
        try coder.list(4, "surveys", &surveys)
        try coder.field(5, "saves_absolute_binds", &savesAbsoluteBinds)
        coder.isNew(if: savesAbsoluteBinds)
    }
}

/// A node's answer about the sources of binds, and about its plain containers.
public struct BindSurvey: Hashable, Sendable {
    public var node = NodeID(value: 0)
    /// Both are sorted by name.
    public var sources: [BoundSource] = []
    public var containers: [SurveyedContainer] = []

    public init() {}

    public subscript(name: String) -> BoundSource? { sources.first { $0.name == name } }
}

extension BindSurvey: StructMessage {
    public static let blank = BindSurvey()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "node_id", &node)
        try coder.list(2, "sources", &sources)
        try coder.list(3, "containers", &containers)
    }
}

/// The source of a bind, or a plain container's anonymous volume. A node answers the question by completing it.
public struct BoundSource: Hashable, Sendable {
    public enum Kind: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// The file system has not answered.
        case unknown = 0
        /// Also an empty volume.
        case missing = 1
        case folder = 2
        case file = 3
        case share = 4
        /// A socket, a device, or a folder that overlaps swarmd's own.
        case special = 5
    }

    /// A path, or a volume's name.
    public var name: String
    /// No part of the path may be a symbolic link.
    public var isConfined = false
    /// The measurement ends beyond this size; 0 asks for none.
    public var limitBytes: UInt64 = 0
    /// The paths inside it that are neither measured nor read.
    public var omitted: [String] = []
    public var kind = Kind.unknown
    public var bytes: UInt64?
    /// The number of leading names up to the last link or mount point, which no backup of a folder above crosses.
    public var anchorDepth: UInt32 = 0
    /// The paths of the mount points inside a folder.
    public var mountPoints: [String] = []

    public init(name: String) { self.name = name }
}

extension BoundSource: StructMessage {
    public static let blank = BoundSource(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "is_confined", &isConfined)
        try coder.field(3, "limit_bytes", &limitBytes)
        try coder.list(4, "omitted", &omitted)
        try coder.field(5, "kind", &kind)
        try coder.field(6, "bytes", &bytes)
        try coder.field(7, "anchor_depth", &anchorDepth)
        try coder.list(8, "mount_points", &mountPoints)
    }
}

/// A plain container, as far as a recovery concerns it.
public struct SurveyedContainer: Hashable, Sendable {
    public var name = ""
    /// The folder of its Compose project; empty for other containers.
    public var project = ""
    /// The paths of its writable binds, and the names of its anonymous volumes.
    public var written: [String] = []
    public var readOnly: [String] = []
    /// The paths in ``written`` that have a known database's files.
    public var databases: [String] = []
    /// It runs with `--rm`. The leader stores that only with ``KitScope/savesAbsoluteBinds``.
    public var isRemovedAtEnd: Bool = false

    public init() {}
}

extension SurveyedContainer: StructMessage {
    public static let blank = SurveyedContainer()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "project", &project)
        try coder.list(3, "written", &written)
        try coder.list(4, "read_only", &readOnly)
        try coder.list(5, "databases", &databases)
        try coder.field(6, "is_removed_at_end", &isRemovedAtEnd)
        coder.isNew(if: isRemovedAtEnd)
    }
}

extension ServiceSpec {
    /// Service labels with targets, separated by colons: of the binds with `x-backup: true`, and of those whose source
    /// is a relative path, unless they can write to the project's folder itself.
    public static let savedBindsLabel = OwnLabel.savedBinds.name
    public static let relativeBindsLabel = OwnLabel.relativeBinds.name

    public subscript(targetsOf label: String) -> Set<String> {
        get { Set((labels[label] ?? "").split(separator: ":").map { String($0).plainPath }) }
        set {
            let targets = Set(newValue.filter { !$0.contains(":") }.map(\.plainPath))
            labels[label] = targets.isEmpty ? nil : targets.sorted().joined(separator: ":")
        }
    }
}
