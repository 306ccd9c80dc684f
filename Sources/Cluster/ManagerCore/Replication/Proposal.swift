public import ClusterModel
public import Primitives

/// A transaction and its encoding for the log.
public struct Proposal: Sendable {
    public let transaction: Transaction
    public let data: [UInt8]
    public let begun: Instant

    public init(transaction: Transaction, data: [UInt8], begun: Instant) {
        self.transaction = transaction
        // The log keeps the bytes until the next snapshot, so drop the spare capacity that encoding has left.
        self.data = data.withUnsafeBufferPointer { Array($0) }
        self.begun = begun
    }
}

/// Called once, synchronously, from within a method of ``RaftMember``.
public typealias RaftCompletion<Value> = @Sendable (Result<Value, Failure>) -> Void
