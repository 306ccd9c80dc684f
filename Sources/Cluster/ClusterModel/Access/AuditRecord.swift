public import Primitives

public enum AuditTag: Sendable {}
public typealias AuditID = Identifier<AuditTag>

/// One entry of the audit log. ``Meta/createdAt`` is its time, and ``Meta/version`` its place in the log.
public struct AuditRecord: Hashable, Sendable {
    public var id: AuditID
    public var meta = Meta()
    public var author: Author
    /// The address or local account that the request came from.
    public var origin = ""
    /// The host name of the node that received the request.
    public var node = ""
    /// What was done or tried, such as `service update` or `exec`.
    public var action: String
    /// The name of what it was done to.
    public var subject = ""
    /// The subject's stack; empty if it has none.
    public var stack = ""
    /// The changed fields, the command or the path. Never the value of a variable or secret.
    public var detail = ""
    /// Why the request was refused; empty if it was carried out.
    public var refusal = ""
    /// How many further refusals of this author the record stands for.
    public var repetitions: UInt64 = 0

    public init(id: AuditID, author: Author, action: String) {
        self.id = id
        self.author = author
        self.action = action
    }
}

extension AuditRecord: StructMessage {
    public static let blank = AuditRecord(id: AuditID(value: 0), author: .blank, action: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "author", &author)
        try coder.field(4, "origin", &origin)
        try coder.field(5, "node", &node)
        try coder.field(6, "action", &action)
        try coder.field(7, "subject", &subject)
        try coder.field(8, "stack", &stack)
        try coder.field(9, "detail", &detail)
        try coder.field(10, "refusal", &refusal)
        try coder.field(11, "repetitions", &repetitions)
    }
}
