import Primitives

/// A random source of a run. All are derived from the seed, which so determines the whole run.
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

    /// The stream for the steps of transfers, so that they do not change runs that have none.
    convenience init(volumesOf seed: UInt64) {
        self.init(seed: seed ^ 0x564f_4c55_4d45_5321)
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
