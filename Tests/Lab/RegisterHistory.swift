// Not Foundation, which has an Operation too.
import Simulation

/// The operations of register clients and their results, in invocation order.
struct RegisterHistory: Sendable {
    /// Each with its register's key. Times are nanoseconds of one clock; the checker only compares them.
    private(set) var operations: [(key: String, operation: Operation)?] = []

    /// - Returns: the operation's number, for the other methods.
    mutating func read(_ key: String, client: Int, at time: Int) -> Int {
        call(key, Operation(client: client, kind: .read, calledAt: time, returnedAt: .max, outcome: .unknown))
    }

    mutating func compareAndSet(_ key: String, client: Int, expected: UInt64, new: UInt64, at time: Int) -> Int {
        call(
            key,
            Operation(
                client: client, kind: .compareAndSet(expected: expected, new: new), calledAt: time, returnedAt: .max,
                outcome: .unknown))
    }

    private mutating func call(_ key: String, _ operation: Operation) -> Int {
        operations.append((key, operation))
        return operations.count - 1
    }

    mutating func sawValue(_ number: Int, _ value: UInt64, at time: Int) { finish(number, .value(value), at: time) }

    mutating func wasSet(_ number: Int, _ isSet: Bool, at time: Int) {
        finish(number, isSet ? .set : .refused, at: time)
    }

    private mutating func finish(_ number: Int, _ outcome: Operation.Outcome, at time: Int) {
        operations[number]?.operation.outcome = outcome
        operations[number]?.operation.returnedAt = time
    }

    /// Drops an operation that proves nothing: a request that was never sent, or an unanswered read.
    mutating func withdraw(_ number: Int) { operations[number] = nil }

    // MARK: Checking

    private var byKey: [String: [Operation]] {
        Dictionary(grouping: operations.compactMap { $0 }, by: \.key).mapValues { $0.map(\.operation) }
    }

    /// The reason why the history is not linearizable, or nil if it is.
    var problem: String? {
        for (key, history) in byKey.sorted(by: { $0.key < $1.key }) {
            switch Linearizability.check(history) {
            case .linearizable: continue
            case .undecided: return "the search for an order of \(key) was given up"
            case .violated(let longest, let stuck):
                let last = longest.suffix(4).map { "\($0)" }.joined(separator: "\n  ")
                let next = stuck.map { "\($0)" }.joined(separator: "\n  ")
                return "\(key) is not linearizable: after\n  \(last)\nnone of these can follow\n  \(next)"
            }
        }
        return nil
    }

    func count(_ isMeant: (Operation) -> Bool) -> Int { operations.compactMap { $0?.operation }.count(where: isMeant) }

    var reads: Int { count { $0.kind == .read } }
    var sets: Int { count { $0.outcome == .set } }
    var refusals: Int { count { $0.outcome == .refused } }
    var unknowns: Int { count { $0.outcome == .unknown } }

    /// Makes one read stale: it misses a write that another client completed before the read began.
    ///
    /// - Returns: the history with that read changed to the value before the write, or nil if there is no such read.
    func falsified(at fraction: Double) -> RegisterHistory? {
        let candidates = operations.indices.filter { stale(at: $0) != nil }
        guard !candidates.isEmpty else { return nil }
        let index = candidates[min(candidates.count - 1, Int(Double(candidates.count) * fraction))]
        guard let value = stale(at: index) else { return nil }
        var changed = self
        changed.operations[index]?.operation.outcome = .value(value)
        return changed
    }

    /// A value that the read must no longer see: the one replaced by another client's last completed write.
    private func stale(at index: Int) -> UInt64? {
        guard let (key, read) = operations[index], read.kind == .read else { return nil }
        let before = operations[..<index].last { entry in
            guard let entry, entry.key == key, entry.operation.outcome == .set else { return false }
            return entry.operation.returnedAt < read.calledAt && entry.operation.client != read.client
        }
        guard case .compareAndSet(let expected, _) = before??.operation.kind else { return nil }
        return expected
    }

    // MARK: For other checkers

    /// A JSON array, one operation a line; docs/development/simulation.md says what the fields are.
    var json: String {
        let lines = operations.compactMap { $0 }.map { key, operation in
            var fields = ["\"client\":\(operation.client)"]
            switch operation.kind {
            case .read: fields.append("\"kind\":\"read\",\"key\":\"\(key)\"")
            case .compareAndSet(let expected, let new):
                fields.append("\"kind\":\"cas\",\"key\":\"\(key)\",\"expected\":\(expected),\"value\":\(new)")
            }
            if case .value(let value) = operation.outcome { fields.append("\"value\":\(value)") }
            let isKnown = operation.outcome != .unknown
            fields.append("\"invoke_ns\":\(operation.calledAt)")
            fields.append("\"return_ns\":\(isKnown ? "\(operation.returnedAt)" : "null")")
            let outcome = !isKnown ? "unknown" : operation.outcome == .refused ? "fail" : "ok"
            fields.append("\"outcome\":\"\(outcome)\"")
            return "{\(fields.joined(separator: ","))}"
        }
        return "[\n" + lines.joined(separator: ",\n") + "\n]\n"
    }
}
