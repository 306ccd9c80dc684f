import Primitives
import Synchronization

/// Generates the same sequence of ids in every run.
final class IDSource: Sendable {
    private let random = Mutex(SeededRandom(seed: 11))

    func next() -> UInt128 {
        random.withLock { UInt128($0.next()) << 64 | UInt128($0.next()) }
    }
}

/// A counter that can be used outside an actor.
final class EventCounter: Sendable {
    private let events = Mutex(0)

    var count: Int { events.withLock { $0 } }
    func add() { events.withLock { $0 += 1 } }
}
