public import Primitives

/// What an administrator has allowed the deployers of a stack. The module `Access` gives the entries their meaning.
public struct StackPolicy: Hashable, Sendable {
    /// One exception, such as the kind `port` with the value `8443`. An unknown kind allows nothing.
    public struct Entry: Hashable, Sendable {
        /// The kinds that restrict a stack.
        public static let demandKinds: Set<String> = ["userns", "pids", "egress"]

        public var kind: String
        public var value: String

        public init(kind: String, value: String) {
            self.kind = kind
            self.value = value
        }
    }

    /// Sorted by kind and value.
    public var entries: [Entry] = []
    /// The most tasks of all its services together; nil means the default.
    public var replicaLimit: UInt64?
    /// The most that the memory limits of all its tasks add up to; nil means unlimited.
    public var memoryLimitBytes: Int64?

    public init() {}
}

extension StackPolicy: StructMessage {
    public static let blank = StackPolicy()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "entries", &entries)
        try coder.field(2, "replica_limit", &replicaLimit)
        try coder.field(3, "memory_limit_bytes", &memoryLimitBytes)
    }
}

extension StackPolicy.Entry: StructMessage {
    public static let blank = StackPolicy.Entry(kind: "", value: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind)
        try coder.field(2, "value", &value)
    }
}
