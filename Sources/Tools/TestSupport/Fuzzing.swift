import Glibc
public import Primitives

/// Seeded rounds of random input for parsers of external data.
///
/// By default a test runs the same rounds each time. `FUZZ_SECONDS` runs it for that long, and `FUZZ_FIRST` sets the
/// first seed.
public enum Fuzzing {
    /// CPU time limit per round: more than any message may need in an unoptimized build.
    private static let roundMilliseconds: Int64 = 250

    /// - Throws: the round's error, or a ``Failure`` with the seed of a round that took too long.
    public static func play(rounds: UInt64, _ round: (inout SeededRandom, _ seed: UInt64) throws -> Void) throws {
        let first = number("FUZZ_FIRST") ?? 0
        let end = number("FUZZ_SECONDS").map { seconds(CLOCK_MONOTONIC) + Double($0) }
        var seed = first
        while end.map({ seconds(CLOCK_MONOTONIC) < $0 }) ?? (seed - first < rounds) {
            var random = SeededRandom(seed: seed)
            let start = seconds(CLOCK_THREAD_CPUTIME_ID)
            try round(&random, seed)
            let taken = Int64((seconds(CLOCK_THREAD_CPUTIME_ID) - start) * 1_000)
            guard taken <= roundMilliseconds else {
                throw Failure(
                    .deadlineExceeded,
                    "seed \(seed) took \(taken) ms of the processor, \(roundMilliseconds) are the most")
            }
            seed += 1
        }
    }

    private static func number(_ variable: String) -> UInt64? {
        getenv(variable).flatMap { UInt64(String(cString: $0)) }
    }

    private static func seconds(_ clock: clockid_t) -> Double {
        var time = timespec()
        clock_gettime(clock, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}

extension RandomNumberGenerator {
    public mutating func bytes(_ count: Int) -> [UInt8] {
        (0..<count).map { _ in UInt8(truncatingIfNeeded: next()) }
    }

    /// Returns the message after one to three random mutations, which may leave it unchanged.
    public mutating func damaged(_ message: [UInt8]) -> [UInt8] {
        var bytes = message
        for _ in 0..<Int.random(in: 1...3, using: &self) { damage(&bytes) }
        return bytes
    }

    private mutating func damage(_ bytes: inout [UInt8]) {
        let start = Int.random(in: 0...bytes.count, using: &self)
        let end = min(bytes.count, start + Int.random(in: 1...8, using: &self))
        switch Int.random(in: 0..<7, using: &self) {
        case 0: bytes.removeLast(bytes.count - start)
        case 1: bytes.removeSubrange(start..<end)
        case 2: bytes.insert(contentsOf: self.bytes(end - start + 1), at: start)
        case 3: bytes.insert(contentsOf: bytes[start..<end], at: start)
        case 4 where start < end: bytes[start] ^= 1 << UInt8.random(in: 0..<8, using: &self)
        // Boundary values, aimed mainly at lengths and counts.
        case 5:
            let value: UInt8 = Bool.random(using: &self) ? 0 : 0xff
            for index in start..<end { bytes[index] = value }
        default: for index in start..<end { bytes[index] = UInt8(truncatingIfNeeded: next()) }
        }
    }
}
