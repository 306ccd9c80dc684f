public import ClusterModel
public import Primitives

/// A transaction and its encoding for the log.
public struct Proposal: Sendable {
    public let transaction: Transaction
    public let data: [UInt8]
    public let begun: Instant

    public init(transaction: Transaction, data: [UInt8], begun: Instant) {
        self.transaction = transaction
        self.data = data
        self.begun = begun
    }
}

/// Called once, synchronously, from within a method of ``RaftMember``.
public typealias RaftCompletion<Value> = @Sendable (Result<Value, Failure>) -> Void
