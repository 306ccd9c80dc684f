import FoundationEssentials
import Simulation

/// The operations of a real cluster's clients, in the JSON format that Tests/simulation.md describes.
struct RecordedHistory {
    private struct Entry: Decodable {
        enum Kind: String, Decodable { case read, cas }
        enum Outcome: String, Decodable { case ok, fail, unknown }

        enum CodingKeys: String, CodingKey {
            case client, kind, key, expected, value, outcome
            case calledAt = "invoke_ns"
            case returnedAt = "return_ns"
        }

        var client: Int
        var kind: Kind
        var key: String
        var expected: UInt64?
        var value: UInt64
        /// Nanoseconds. The checker only compares times, so it takes any unit.
        var calledAt: Int
        var returnedAt: Int?
        var outcome: Outcome

        func operation() throws -> Operation {
            func operation(_ kind: Operation.Kind, _ outcome: Operation.Outcome) -> Operation {
                Operation(
                    client: client, kind: kind, calledAt: calledAt, returnedAt: returnedAt ?? .max, outcome: outcome)
            }
            switch (kind, expected, outcome, returnedAt) {
            case (.read, nil, .ok, let end?) where end >= calledAt: return operation(.read, .value(value))
            case (.cas, let expected?, .unknown, nil):
                return operation(.compareAndSet(expected: expected, new: value), .unknown)
            case (.cas, let expected?, _, let end?) where outcome != .unknown && end >= calledAt:
                return operation(.compareAndSet(expected: expected, new: value), outcome == .ok ? .set : .refused)
            default: throw UsageError(description: "the fields of the \(kind) at \(calledAt) contradict each other")
            }
        }
    }

    private let registers: [String: [Operation]]

    init(path: String) throws {
        let entries = try JSONDecoder().decode([Entry].self, from: Data(contentsOf: URL(filePath: path)))
        guard !entries.isEmpty else { throw UsageError(description: "it has no operations") }
        registers = try Dictionary(grouping: entries, by: \.key).mapValues { try $0.map { try $0.operation() } }
    }

    /// The reason why the history does not count as linearizable, or nil if it is.
    var problem: String? {
        for (key, operations) in registers.sorted(by: { $0.key < $1.key }) {
            switch Linearizability.check(operations) {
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
}
