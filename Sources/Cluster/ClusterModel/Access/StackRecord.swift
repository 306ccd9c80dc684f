public import Primitives

public enum StackTag: Sendable {}
public typealias StackID = Identifier<StackTag>

/// What is stored about a stack besides its services. A stack needs no record, and a record outlives the services.
public struct StackRecord: Hashable, Sendable {
    public var id: StackID
    public var meta = Meta()
    /// Unique among records.
    public var name: String
    public var policy: StackPolicy?
    public var source: StackSource?
    public var maintenance: StackMaintenance?
    /// The X25519 key that opens the stack's encrypted files; empty until it is first asked for. No API returns it.
    public var ageKey: [UInt8] = []
    /// The same for all previews of the stack, which must not open production's files.
    public var previewAgeKey: [UInt8] = []
    /// Values for the variables of the compose files, in every kind of deployment. Viewers get only the names.
    public var variables: [String: String] = [:]
    /// The names of the ``variables`` whose values no administrator has set; sorted.
    public var deployerVariables: [String] = []
    /// Set while the stack is stopped.
    public var stoppedAt: Timestamp?
    /// When its last stop ended.
    public var startedAt: Timestamp?

    public init(id: StackID, name: String) {
        self.id = id
        self.name = name
    }
}

extension StackRecord: StructMessage {
    public static let blank = StackRecord(id: StackID(value: 0), name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "name", &name)
        try coder.field(4, "policy", &policy)
        try coder.field(5, "source", &source)
        try coder.field(6, "age_key", &ageKey)
        try coder.field(7, "preview_age_key", &previewAgeKey)
        try coder.map(8, "variables", &variables)
        try coder.list(9, "deployer_variables", &deployerVariables)
        try coder.field(12, "maintenance", &maintenance)
        try coder.field(13, "stopped_at", &stoppedAt)
        try coder.field(14, "started_at", &startedAt)
    }
}
