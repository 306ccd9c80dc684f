import Primitives

/// The random source of a run. There is only one, so the seed determines the whole run.
final class Chance {
    var random: SeededRandom

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
    }

    /// The stream for a run's events. The options are drawn from a separate stream, so adding an option whose value is
    /// 0 does not change the run.
    convenience init(runOf seed: UInt64) {
        self.init(seed: seed ^ 0x5349_4d55_4c41_5445)
    }

    func percent(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }
    func perMille(_ perMille: Int) -> Bool { perMille > 0 && Int.random(in: 0..<1000, using: &random) < perMille }
    /// Returns true `rate` times per minute on average, if called every `interval`.
    func perMinute(_ rate: Int, every interval: Microseconds) -> Bool {
        rate > 0 && Int.random(in: 0..<60_000_000, using: &random) < rate * interval
    }
    func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    func pick<Element>(_ elements: [Element]) -> Element? { elements.randomElement(using: &random) }
    func seed() -> UInt64 { random.next() }
}
