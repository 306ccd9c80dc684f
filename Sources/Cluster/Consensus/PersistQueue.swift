import Primitives

/// The writes that storage has not completed, and the messages that wait for them.
struct PersistQueue {
    struct Ticket {
        let number: UInt64
        /// The log is durable through this index once the write completes. Lowered if the log is truncated in the
        /// meantime.
        var lastIndex: LogIndex
        let hardState: HardState
    }

    private struct Held {
        let after: UInt64
        let message: Message
    }

    private(set) var lastNumber: UInt64 = 0
    private(set) var completed: UInt64 = 0
    private var inFlight: [Ticket] = []
    /// Messages held since the last write was issued; they wait for the next one.
    private var fresh: [Message] = []
    private var held: [Held] = []

    mutating func issue(lastIndex: LogIndex, hardState: HardState) -> UInt64 {
        lastNumber += 1
        inFlight.append(Ticket(number: lastNumber, lastIndex: lastIndex, hardState: hardState))
        return lastNumber
    }

    /// Completes every write through `number`; nil if all of them were already complete.
    mutating func complete(through number: UInt64) -> Ticket? {
        let done = inFlight.takeFirst { $0.number <= number }
        guard var last = done.last else { return nil }
        last.lastIndex = done.reduce(0) { max($0, $1.lastIndex) }
        completed = last.number
        return last
    }

    /// Call when the log was truncated from `index` on: writes in flight do not make the replacing entries durable.
    mutating func clamp(below index: LogIndex) {
        for position in inFlight.indices where inFlight[position].lastIndex >= index {
            inFlight[position].lastIndex = index - 1
        }
    }

    /// Holds a message until the current in-memory state is durable.
    mutating func hold(_ message: Message) {
        // Only the highest of consecutive acknowledgements to one leader is needed.
        if case .appendResponse(.accepted(let match)) = message.payload, let last = fresh.last,
            case .appendResponse(.accepted(let previous)) = last.payload,
            last.to == message.to, last.term == message.term, previous <= match
        {
            fresh[fresh.count - 1] = message
        } else {
            fresh.append(message)
        }
    }

    /// Call when the term changes: held messages of the old term are obsolete.
    mutating func dropHeld() {
        fresh.removeAll()
        held.removeAll()
    }

    /// The messages whose writes are complete. Call after the write that they wait for was issued.
    mutating func takeReleased() -> [Message] {
        for message in fresh { held.append(Held(after: lastNumber, message: message)) }
        fresh.removeAll()
        let completed = completed
        return held.takeFirst { $0.after <= completed }.map(\.message)
    }
}

extension PersistQueue {
    /// Called after every event. Checks only if invariants are checked.
    ///
    /// - Parameter offered: the last index handed to storage.
    func assertSound(offered: LogIndex) {
        invariant(
            contradiction(offered: offered) == nil,
            "the queue of writes contradicts itself: \(contradiction(offered: offered) ?? "")")
    }

    /// Describes an inconsistency among the writes and held messages; nil if there is none.
    func contradiction(offered: LogIndex) -> String? {
        if completed + UInt64(inFlight.count) != lastNumber {
            return "\(inFlight.count) writes under way, \(completed) of \(lastNumber) complete"
        }
        var last = (number: completed, index: LogIndex(0), term: Term(0))
        for ticket in inFlight {
            let next = (number: ticket.number, index: ticket.lastIndex, term: ticket.hardState.term)
            if next.number != last.number + 1 || next.index < last.index || next.term < last.term {
                return "write \(next) follows \(last)"
            }
            last = next
        }
        if last.index > offered { return "a write through \(last.index), but handed to storage through \(offered)" }
        // A message queued after one that waits for a later write would never be sent.
        for (message, next) in zip(held, held.dropFirst()) where next.after < message.after {
            return "a message for write \(next.after) waits behind one for write \(message.after)"
        }
        return held.last.flatMap {
            $0.after > lastNumber ? "a message waits for write \($0.after) of \(lastNumber)" : nil
        }
    }
}
