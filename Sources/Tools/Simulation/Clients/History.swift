import Consensus

/// The clients' operations and results, per register.
struct History {
    private var operations: [[Operation?]]
    /// The version at which each value was seen.
    private var versions: [UInt64: UInt64] = [:]

    init(keys: Int) {
        operations = [[Operation?]](repeating: [], count: keys)
    }

    /// - Returns: the operation's number, for the other methods.
    mutating func call(_ key: Int, _ client: Int, _ kind: Operation.Kind, at time: Microseconds) -> Int {
        operations[key].append(
            Operation(client: client, kind: kind, calledAt: time, returnedAt: .max, outcome: .unknown))
        return operations[key].count - 1
    }

    mutating func finish(_ key: Int, _ number: Int, _ outcome: Operation.Outcome, at time: Microseconds) {
        operations[key][number]?.outcome = outcome
        operations[key][number]?.returnedAt = time
    }

    /// Drops an operation that is known to have had no effect.
    mutating func withdraw(_ key: Int, _ number: Int) { operations[key][number] = nil }

    /// Each value is written only once, so it must always have the same version.
    mutating func saw(_ value: UInt64, version: UInt64) throws(Violation) {
        if let known = versions[value], known != version {
            throw .safety("value \(value) was seen with version \(known) and with \(version)")
        }
        versions[value] = version
    }

    func known(_ key: Int) -> [Operation] {
        // An unanswered read constrains nothing.
        operations[key].compactMap { $0 }.filter { $0.kind != .read || $0.outcome != .unknown }
    }

    /// - Parameter limit: the search limit per register. An undecided history counts as a violation.
    func check(_ coverage: CoverageCounter, limit: Int = Linearizability.usualLimit) throws(Violation) {
        for key in operations.indices {
            let history = known(key)
            coverage.note(.readOverlappedWrite, overlaps(history))
            switch Linearizability.check(history, limit: limit) {
            case .linearizable: coverage.note(.keyHistoryChecked)
            case .undecided:
                throw .safety("whether the history of register \(key) is linearizable was not found out in time")
            case .violated(let longest, let stuck):
                let last = longest.suffix(4).map(text).joined(separator: "; ")
                throw .safety(
                    "the history of register \(key) is not linearizable: after [\(last)] none of "
                        + "[\(stuck.map(text).joined(separator: "; "))] can follow")
            }
        }
    }

    private func overlaps(_ history: [Operation]) -> Int {
        history.count { read in
            read.kind == .read
                && history.contains {
                    $0.kind != .read && $0.outcome == .set && $0.calledAt < read.returnedAt
                        && read.calledAt < $0.returnedAt
                }
        }
    }

    private func text(_ operation: Operation) -> String {
        let until = operation.outcome == .unknown ? "?" : "\(operation.returnedAt)"
        return "client \(operation.client) \(operation.calledAt)…\(until) \(operation.kind) → \(operation.outcome)"
    }
}
