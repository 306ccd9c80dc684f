/// One operation on one register, as the client saw it. A register's initial value is 0, meaning absent.
public struct Operation: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        case read
        case compareAndSet(expected: UInt64, new: UInt64)
    }

    public enum Outcome: Hashable, Sendable {
        case value(UInt64)
        /// The value was the expected one and is the new one now.
        case set
        /// The value was not the expected one.
        case refused
        /// The operation took effect at some time after the call, or never.
        case unknown
    }

    public var client: Int
    public var kind: Kind
    public var calledAt: Microseconds
    /// Meaningless if the outcome is unknown.
    public var returnedAt: Microseconds
    public var outcome: Outcome

    public init(client: Int, kind: Kind, calledAt: Microseconds, returnedAt: Microseconds, outcome: Outcome) {
        self.client = client
        self.kind = kind
        self.calledAt = calledAt
        self.returnedAt = returnedAt
        self.outcome = outcome
    }
}

/// Whether there is an order of the operations on one register in which each takes effect between its call and its return,
/// and all outcomes are right (Herlihy and Wing 1990).
///
/// Wing and Gong's search with Lowe's cache of visited states: the set of linearized operations and the resulting
/// value.
public enum Linearizability {
    public enum Verdict: Hashable, Sendable {
        case linearizable
        /// `longest` is the longest valid order that was found; none of the operations in `stuckAt` can follow it.
        case violated(longest: [Operation], stuckAt: [Operation])
        /// The search reached its limit.
        case undecided
    }

    private struct Place: Hashable {
        var done: [UInt64]
        var value: UInt64

        mutating func mark(_ operation: Int, isDone: Bool) {
            let bit = UInt64(1) << UInt64(operation % 64)
            if isDone { done[operation / 64] |= bit } else { done[operation / 64] &= ~bit }
        }
    }

    private struct Event {
        var operation: Int
        var isCall: Bool
        var next: Int
        var previous: Int
    }

    /// The number of states searched before giving up.
    public static let usualLimit = 2_000_000

    public static func check(_ operations: [Operation], limit: Int = usualLimit) -> Verdict {
        var search = Search(operations)
        return search.run(limit: limit)
    }

    private struct Search {
        let operations: [Operation]
        /// A doubly linked list in time order; element 0 is the head sentinel.
        var events: [Event] = [Event(operation: -1, isCall: true, next: 0, previous: 0)]
        var returnEvent: [Int]
        var place: Place
        var value: UInt64 { place.value }
        var seen: Set<Place> = []
        var trail: [(call: Int, before: UInt64)] = []
        var longest: [Int] = []
        /// Operations with a known outcome that are not linearized yet. The others need never take effect.
        var left: Int

        init(_ operations: [Operation]) {
            self.operations = operations
            returnEvent = operations.map { _ in 0 }
            place = Place(done: [UInt64](repeating: 0, count: operations.count / 64 + 1), value: 0)
            left = operations.count { $0.outcome != .unknown }
            var moments: [(time: Int, isReturn: Int, operation: Int)] = []
            for (index, operation) in operations.enumerated() {
                moments.append((operation.calledAt, 0, index))
                let isKnown = operation.outcome != .unknown
                moments.append((isKnown ? operation.returnedAt : .max, 1, index))
            }
            // At equal times calls sort before returns, so touching operations overlap.
            moments.sort { $0 < $1 }
            for moment in moments {
                events[events.count - 1].next = events.count
                if moment.isReturn == 1 { returnEvent[moment.operation] = events.count }
                events.append(
                    Event(
                        operation: moment.operation, isCall: moment.isReturn == 0, next: 0,
                        previous: events.count - 1))
            }
        }

        mutating func run(limit: Int) -> Verdict {
            var next = takeWhatChangesNothing()
            while left > 0 {
                if let change = firstChange(from: next) {
                    take(change.call, change.after)
                    next = takeWhatChangesNothing()
                } else if let last = takeBackLastChange() {
                    next = events[last].next
                } else {
                    return violation
                }
                if seen.count > limit { return .undecided }
            }
            return .linearizable
        }

        /// Linearizes operations that leave the value unchanged. Taking them as early as possible never rules out a
        /// valid order.
        ///
        /// - Returns: the first remaining event.
        private mutating func takeWhatChangesNothing() -> Int {
            var current = events[0].next
            while current != 0, events[current].isCall {
                if step(operations[events[current].operation], value) == value { take(current, value) }
                current = events[current].next
            }
            return events[0].next
        }

        /// The first operation that is called before any remaining one returns and leads to an unvisited state.
        private mutating func firstChange(from start: Int) -> (call: Int, after: UInt64)? {
            var current = start
            while current != 0, events[current].isCall {
                let operation = events[current].operation
                if let after = step(operations[operation], value) {
                    var place = place
                    place.mark(operation, isDone: true)
                    place.value = after
                    if seen.insert(place).inserted { return (current, after) }
                }
                current = events[current].next
            }
            return nil
        }

        /// Backtracks over the last operation that changed the value, and everything linearized after it.
        ///
        /// - Returns: that operation's call event; nil if no other order remains.
        private mutating func takeBackLastChange() -> Int? {
            if trail.count > longest.count { longest = trail.map { events[$0.call].operation } }
            while let last = trail.popLast() {
                let isChange = value != last.before
                putBack(last.call, last.before)
                if isChange { return last.call }
            }
            return nil
        }

        private var violation: Verdict {
            let done = Set(longest)
            let earliest = operations.indices.filter { !done.contains($0) && operations[$0].outcome != .unknown }
                .map { operations[$0].returnedAt }.min()
            let stuck = operations.indices.filter { index in
                !done.contains(index) && operations[index].calledAt <= earliest ?? .max
            }
            return .violated(longest: longest.map { operations[$0] }, stuckAt: stuck.map { operations[$0] })
        }

        /// The value after the operation. Nil if its outcome would be wrong, or if the outcome is unknown and it
        /// changes nothing, so that it need not be linearized.
        private func step(_ operation: Operation, _ value: UInt64) -> UInt64? {
            switch (operation.kind, operation.outcome) {
            case (.read, .value(let read)): read == value ? value : nil
            case (.read, _): nil
            case (.compareAndSet(let expected, let new), .unknown), (.compareAndSet(let expected, let new), .set):
                value == expected ? new : nil
            case (.compareAndSet(let expected, _), _): value == expected ? nil : value
            }
        }

        /// Linearizes the operation.
        private mutating func take(_ call: Int, _ after: UInt64) {
            trail.append((call, value))
            place.value = after
            mark(call, isDone: true)
            // Unlink the call last, so that its `next` points to a remaining event.
            for event in [returnEvent[events[call].operation], call] {
                events[events[event].previous].next = events[event].next
                if events[event].next != 0 { events[events[event].next].previous = events[event].previous }
            }
        }

        private mutating func putBack(_ call: Int, _ before: UInt64) {
            place.value = before
            mark(call, isDone: false)
            for event in [call, returnEvent[events[call].operation]] {
                events[events[event].previous].next = event
                if events[event].next != 0 { events[events[event].next].previous = event }
            }
        }

        private mutating func mark(_ call: Int, isDone: Bool) {
            let operation = events[call].operation
            place.mark(operation, isDone: isDone)
            if operations[operation].outcome != .unknown { left += isDone ? -1 : 1 }
        }
    }
}
