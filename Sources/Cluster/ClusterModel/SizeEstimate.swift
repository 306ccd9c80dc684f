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

    /// The previous task's spec, as it was given and with its encoding.
    private var spec: (given: Shared<TaskSpec>, encoded: Shared<TaskSpec>)?
    private var buffer: [UInt8] = []

    public init() {}

    /// Like ``MessageValue/estimatedBytes``, but reuses the encoding of the previous task's spec if it is shared.
    public mutating func estimatedBytes(of task: ClusterTask) -> Int {
        if spec?.given.place != task.sharedSpec.place { spec = (task.sharedSpec, task.sharedSpec.preEncoded) }
        var task = task
        if let encoded = spec?.encoded, encoded.place != task.sharedSpec.place { task.sharedSpec = encoded }
        buffer.removeAll(keepingCapacity: true)
        buffer = task.serialized(after: exchange(&buffer, with: []))
        return buffer.count + SizeMeter.frameBytes
    }

    public mutating func estimatedBytes(of change: Change) -> Int {
        switch change {
        case .create(.task(let task)), .update(.task(let task), _): estimatedBytes(of: task)
        default: change.estimatedBytes
        }
    }
}
