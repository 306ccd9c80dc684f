import Primitives
import Simulation
import Testing

@Suite struct LinearizabilityTests {
    private func write(
        _ expected: UInt64, _ new: UInt64, _ times: ClosedRange<Int>, _ outcome: Operation.Outcome = .set
    )
        -> Operation
    {
        Operation(
            client: 1, kind: .compareAndSet(expected: expected, new: new), calledAt: times.lowerBound,
            returnedAt: times.upperBound, outcome: outcome)
    }

    private func read(_ value: UInt64, _ times: ClosedRange<Int>) -> Operation {
        Operation(
            client: 2, kind: .read, calledAt: times.lowerBound, returnedAt: times.upperBound, outcome: .value(value))
    }

    private func isRight(_ operations: [Operation]) -> Bool { Linearizability.check(operations) == .linearizable }

    @Test func emptyHistoryIsLinearizable() { #expect(isRight([])) }

    @Test func readMaySeeAnOverlappingWriteOrNot() {
        #expect(isRight([write(0, 1, 0...10), read(0, 2...8)]))
        #expect(isRight([write(0, 1, 0...10), read(1, 2...8)]))
    }

    @Test func readAfterAWriteSeesIt() {
        #expect(!isRight([write(0, 1, 0...10), read(0, 11...12)]))
    }

    @Test func readsDoNotGoBack() {
        #expect(!isRight([write(0, 1, 0...20), read(1, 2...5), read(0, 6...9)]))
    }

    @Test func writeOfUnknownOutcomeMayTakeEffectLateOrNever() {
        #expect(isRight([write(0, 1, 0...1, .unknown), read(0, 50...51), read(1, 60...61)]))
        #expect(isRight([write(0, 1, 0...1, .unknown), read(0, 50...51)]))
        #expect(!isRight([write(0, 1, 0...1, .unknown), read(1, 50...51), read(0, 60...61)]))
    }

    @Test func compareAndSetMayFailOnlyIfTheValueDiffers() {
        #expect(isRight([write(0, 1, 0...1), write(0, 2, 2...3, .refused)]))
        #expect(!isRight([write(0, 1, 0...1), write(1, 2, 2...3, .refused)]))
    }

    @Test func twoWritesOfOneExpectedValueCannotBothSucceed() {
        #expect(!isRight([write(0, 1, 0...10), write(0, 2, 0...10)]))
    }

    @Test func agreesWithTryingAllOrders() {
        var random = SeededRandom(seed: 1)
        var right = 0
        for _ in 0..<5_000 {
            let history = (0..<Int.random(in: 2...6, using: &random)).map { _ in
                let begin = Int.random(in: 0...20, using: &random)
                let times = begin...begin + .random(in: 0...12, using: &random)
                let value = UInt64.random(in: 0...2, using: &random)
                let outcomes: [Operation.Outcome] = [.set, .refused, .unknown]
                return Bool.random(using: &random)
                    ? read(value, times) : write(value, value + 1, times, outcomes[.random(in: 0...2, using: &random)])
            }
            let isExpected = hasOrder(history, 0)
            #expect(isRight(history) == isExpected, "\(history)")
            right += isExpected ? 1 : 0
        }
        #expect((500...4_500).contains(right))
    }

    /// Whether the operations can be linearized, starting from `value`. A write with an unknown outcome may be omitted.
    private func hasOrder(_ left: [Operation], _ value: UInt64) -> Bool {
        let known = left.filter { $0.outcome != .unknown }
        guard let end = known.map(\.returnedAt).min() else { return true }
        return left.indices.contains { index in
            guard left[index].calledAt <= end, let after = self.value(after: left[index], value) else { return false }
            var rest = left
            rest.remove(at: index)
            return hasOrder(rest, after)
        }
    }

    private func value(after operation: Operation, _ value: UInt64) -> UInt64? {
        switch (operation.kind, operation.outcome) {
        case (.read, let outcome): outcome == .value(value) ? value : nil
        case (.compareAndSet(let expected, _), .refused): expected == value ? nil : value
        case (.compareAndSet(let expected, let new), _): expected == value ? new : nil
        }
    }

    /// A long linearizable history becomes non-linearizable when any one of its reads is falsified.
    @Test(arguments: [1, 2, 3]) func falsifiedReadIsRejected(seed: UInt64) throws {
        let history = try Simulation(seed: seed, faultSeconds: 16).recordedHistory()
        let reads = history.indices.filter { if case .value = history[$0].outcome { true } else { false } }
        try #require(reads.count > 5)
        #expect(isRight(history))
        var count = 0
        for index in reads {
            guard let old = overwritten(before: history[index], in: history) else { continue }
            var falsified = history
            falsified[index].outcome = .value(old)
            #expect(!isRight(falsified), "\(falsified[index])")
            count += 1
        }
        #expect(count > 2)
    }

    /// About thirty operations overlap at any time, and only the last one is wrong.
    @Test func falsifiedReadIsRejectedAtTheEndOfALongHistory() {
        var value: UInt64 = 0
        var history = (1...2_000).map { number in
            let times = number * 10 - number * 7 % 300...number * 10 + number * 11 % 300
            switch number % 4 {
            case 0:
                value += 1
                return write(value - 1, value, times)
            case 1: return write(value + 1, value + 2, times, .refused)
            default: return read(value, times)
            }
        }
        #expect(isRight(history))
        history.append(read(1, 30_000...30_001))
        guard case .violated = Linearizability.check(history) else {
            Issue.record("a falsified read was not found")
            return
        }
    }

    /// Returns the value replaced by the last write that completed before the read. Each value is written once, so no
    /// read may see it again. 0 is excluded: it means no value, and returns with each deletion.
    private func overwritten(before read: Operation, in history: [Operation]) -> UInt64? {
        let last = history.filter { $0.outcome == .set && $0.returnedAt < read.calledAt }
            .max { $0.returnedAt < $1.returnedAt }
        guard case .compareAndSet(let expected, _)? = last?.kind, expected != 0 else { return nil }
        return expected
    }
}
