public import Primitives

/// A Raft proposal: changes that are applied atomically.
///
/// The proposer includes everything that would differ between managers (time, ids, randomness).
public struct Transaction: Hashable, Sendable {
    public var changes: [Change]
    /// When it was proposed, by the proposer's clock; becomes `createdAt` and `updatedAt`.
    public var time: Timestamp
    /// A random id, the same for all attempts, with which the proposer can query the outcome; 0 if it never will.
    public var id: UInt64 = 0
    /// Set on a retry after an attempt with unknown outcome: the Raft index that the proposer had applied before the
    /// first attempt. The objects that the transaction creates may have been created and removed since.
    public var earlierAttempt: UInt64?
    /// The entry was written by a version that did not count removals. No manager counts its removals; otherwise
    /// snapshots taken before and after an upgrade would lead to different states.
    public var predatesRemovalCount = false

    /// Rejects the transaction if an object would get a published port, subnet or address that another one has. Entries
    /// without it, such as all that were written before 0.3.0, are applied unchecked.
    public var refusesConflicts = false
    /// The ``StateFormat`` that the state has from this entry on; 0 in all other entries.
    public var raisesFormatTo: UInt8 = 0

    /// Whether the transaction may give an object an exclusive resource other than its name.
    public var mayConflict: Bool {
        changes.contains { change in
            switch change {
            case .create(.network), .update(.network, _): true
            case .create(.service(let service)), .update(.service(let service), _):
                !service.spec.ports.isEmpty || !service.spec.task.httpPorts.isEmpty
                    || service.spec.task.networks.contains { $0.address != nil }
            default: false
            }
        }
    }

    /// The transaction with its check for conflicts, if it needs one.
    public var checked: Transaction {
        var transaction = self
        if mayConflict { transaction.refusesConflicts = true }
        return transaction
    }

    /// Whether the transaction removes any object other than a task.
    public var countsAsRemoval: Bool {
        changes.contains { change in
            switch change {
            case .delete(.task, _), .delete(.audit, _), .delete(.deployment, _), .delete(.history, _): false
            case .delete: true
            default: false
            }
        }
    }

    public init(_ changes: [Change] = [], time: Timestamp) {
        self.changes = changes
        self.time = time
    }
}

extension Transaction: StructMessage {
    public static let blank = Transaction(time: .zero)

    /// The coder's context is a ``TransactionContext``.
    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        if coder.isReading {
            // The specs are encoded after the tasks that share them, so read ahead.
            var specs: [SpecField] = []
            try coder.ahead { (coder) throws(MessageError) in try coder.list(50, "task_specs", &specs) }
            let context = coder.context as? TransactionContext ?? TransactionContext(sharesSpecs: true)
            context.specs = specs.map(\.spec)
            coder.context = context
        }
        try coder.list(1, "changes", &changes)
        try coder.field(2, "time", &time)
        try coder.field(3, "earlier_attempt", &earlierAttempt)
        try coder.fixed(4, "id", &id)
        try coder.field(5, "refuses_conflicts", &refusesConflicts)
        try coder.field(6, "raises_format_to", &raisesFormatTo)
        if !coder.isReading, let context = coder.context as? TransactionContext {
            var specs = context.specs
            try coder.list(50, "task_specs", &specs)
            context.hasNewFields = coder.hasNewFields
        }
    }
}

public enum Change: Hashable, Sendable {
    /// Rejected if the id exists, or a service, network, secret or config with this name.
    case create(ClusterObject)
    /// Rejected if the stored `meta.version` differs from the given object's. `bySpec` marks a change requested by a
    /// user; only those advance `meta.specVersion`.
    case update(ClusterObject, bySpec: Bool)
    /// Rejected if the object does not exist, or if `version` is given and differs from the stored one.
    case delete(ObjectKey, version: UInt64?)
    /// A task status reported by an agent. The agent is the only writer from `assigned` on, so there is no version to
    /// check. The status is ignored if it would move the task backwards, or if the task no longer exists.
    indirect case observeTask(TaskID, TaskStatus)
    /// A node status observed by the dispatcher. A nil description keeps the stored one.
    indirect case observeNode(NodeID, NodeStatus, NodeDescription?)
}

extension Change: ChoiceMessage {
    private struct Deletion: StructMessage {
        var key: ObjectKey
        var version: UInt64?

        static let blank = Deletion(key: .task(TaskID(value: 0)))

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "key", &key)
            try coder.field(2, "version", &version)
        }
    }

    private struct NodeObservation: StructMessage {
        var node: NodeID
        var status: NodeStatus
        var machine: NodeDescription?

        static let blank = NodeObservation(node: NodeID(value: 0), status: .blank)

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "node", &node)
            try coder.field(2, "status", &status)
            try coder.field(3, "machine", &machine)
        }
    }

    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .create(let object): coder.write(1, object)
        case .update(let object, let bySpec): coder.write(2, object, bySpec)
        case .delete(let key, let version): coder.write(3, Deletion(key: key, version: version))
        case .observeTask(let task, let status): coder.write(4, task, status)
        case .observeNode(let node, let status, let description):
            coder.write(5, NodeObservation(node: node, status: status, machine: description))
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Change? {
        switch number {
        case 1: return .create(try coder.next("create"))
        case 2:
            let (object, bySpec): (ClusterObject, Bool) = try coder.next("update", "object", "by_spec")
            return .update(object, bySpec: bySpec)
        case 3:
            let deletion: Deletion = try coder.next("delete")
            return .delete(deletion.key, version: deletion.version)
        case 4:
            let (task, status): (TaskID, TaskStatus) = try coder.next("observe_task", "task", "status")
            return .observeTask(task, status)
        case 5:
            let observed: NodeObservation = try coder.next("observe_node")
            return .observeNode(observed.node, observed.status, observed.machine)
        default: return nil
        }
    }
}

/// The reason why a transaction was rejected.
public enum TransactionRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    case exists(ObjectKey)
    case nameTaken(kind: String, name: String)
    case notFound(ObjectKey)
    case stale(ObjectKey, expected: UInt64, found: UInt64)
    case tooLarge(changes: Int)
    /// Another object holds an exclusive resource. The text names the resource and its owner.
    case conflict(String)
    /// An earlier attempt may have created the object, and a removal has happened since.
    case perhapsRemoved(ObjectKey)

    public var description: String {
        switch self {
        case .exists(let key): "\(key) exists already"
        // Docker's wording, which scripts match on.
        case .nameTaken(let kind, let name):
            "name conflicts with an existing object: \(kind) \(name) already exists"
        case .notFound(let key): "\(key) does not exist"
        case .stale(_, let expected, let found):
            "update out of sequence: based on version \(expected), but the object is at version \(found)"
        case .tooLarge(let changes): "transaction of \(changes) changes is above the limit"
        case .conflict(let text): text
        case .perhapsRemoved(let key): "\(key) may have been made by an earlier attempt, and removed since"
        }
    }
}

extension Failure {
    /// Converts a rejected transaction into the error for its caller.
    public init(_ refusal: TransactionRefusal) {
        let code: Code =
            switch refusal {
            case .exists, .nameTaken, .conflict: .alreadyExists
            case .notFound: .notFound
            case .stale, .perhapsRemoved: .conflict
            case .tooLarge: .invalidArgument
            }
        self.init(code, refusal.description)
        if case .stale = refusal { self = because(.staleVersion) }
    }
}
