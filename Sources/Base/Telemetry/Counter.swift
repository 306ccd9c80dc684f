import Synchronization

/// A thread-safe counter. An increment costs one atomic instruction.
public final class Counter: Sendable {
    private let count = Atomic<UInt64>(0)

    public init() {}

    public var value: UInt64 { count.load(ordering: .relaxed) }

    public func add(_ amount: UInt64 = 1) { count.wrappingAdd(amount, ordering: .relaxed) }

    /// Overwrites the count, to publish a value that is counted elsewhere, such as a Raft index.
    public func set(_ value: UInt64) { count.store(value, ordering: .relaxed) }
}
