public import Primitives

extension MessageValue {
    /// Bytes that the value adds to a message or a transaction.
    public var estimatedBytes: Int { serialized().count + SizeMeter.frameBytes }
}

/// Estimates the encoded size of a series of values. Consecutive tasks usually share a spec, which is then measured
/// only once.
public struct SizeMeter: Sendable {
    /// Tags and lengths around a value.
    static let frameBytes = 16

    private var spec: Shared<TaskSpec>?
    private var specBytes = 0

    public init() {}

    /// Like ``MessageValue/estimatedBytes``, but reuses the size of the previous task's spec if it is shared.
    public mutating func estimatedBytes(of task: ClusterTask) -> Int {
        if spec?.place != task.sharedSpec.place {
            spec = task.sharedSpec
            specBytes = task.spec.estimatedBytes
        }
        // With this context the task is encoded without its spec.
        return specBytes + task.serialized(context: TransactionContext(sharesSpecs: true)).count
    }

    public mutating func estimatedBytes(of change: Change) -> Int {
        switch change {
        case .create(.task(let task)), .update(.task(let task), _): estimatedBytes(of: task)
        default: change.estimatedBytes
        }
    }

    public mutating func estimatedBytes(of item: AssignmentItem) -> Int {
        if case .task(let task) = item { estimatedBytes(of: task) } else { item.estimatedBytes }
    }
}
