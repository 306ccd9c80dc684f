import Primitives
import Testing

@testable import ProcessKeeping

@Suite struct HangTests {
    private typealias Threads = (Int64) -> [ThreadSample]

    private let asleep = ThreadSample(state: .sleeping)

    private func time(_ seconds: Int64) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    private func actions(
        _ detector: inout HangDetector, samples: Int64, gapSeconds: Int64 = 2, _ threads: Threads
    ) -> [HangDetector.Action] {
        (0..<samples).map { index in
            let numbered = threads(index).enumerated().map { (Int32($0.offset), $0.element) }
            return detector.onSample(now: time(index * gapSeconds), threads: Dictionary(uniqueKeysWithValues: numbered))
        }
    }

    /// The seconds from an unanswered probe to the replacement; nil if there is none within an hour.
    private func secondsToReplace(_ threads: Threads) -> Int? {
        var detector = HangDetector()
        return actions(&detector, samples: 1_800, threads).firstIndex(of: .replace).map { $0 * 2 }
    }

    private func running(_ milliseconds: Int64) -> ThreadSample {
        ThreadSample(state: .runnable, cpuMilliseconds: milliseconds)
    }

    @Test func `A stopped, deadlocked or spinning program is replaced`() {
        let stopped = secondsToReplace { _ in [ThreadSample(state: .stopped), running(0)] }
        let deadlocked = secondsToReplace { _ in [asleep, asleep] }
        let spinning = secondsToReplace { [asleep, running($0 * 2_000)] }
        #expect([stopped, deadlocked, spinning] == [22, 22, 42])
    }

    @Test func `A program that waits for the machine, or cannot be measured, stays`() {
        let starved = secondsToReplace { [asleep, running($0 * 10)] }
        let partlyStarved = secondsToReplace { [running($0 * 2_000), running(0)] }
        let blocked = secondsToReplace { _ in [asleep, ThreadSample(state: .uninterruptible)] }
        let paging = secondsToReplace { [ThreadSample(state: .sleeping, majorFaults: $0)] }
        let unknown = secondsToReplace { _ in [] }
        #expect([starved, partlyStarved, blocked, paging, unknown] == [nil, nil, nil, nil, nil])
    }

    @Test func `Pauses of the machine add nothing`() {
        var detector = HangDetector()
        let found = actions(&detector, samples: 11, gapSeconds: 3_600) { _ in [asleep] }
        #expect(!found.contains(.replace))
    }

    @Test func `A probe is repeated for an idle program, but not for a starved one`() {
        var (first, second) = (HangDetector(), HangDetector())
        let idle = actions(&first, samples: 6) { _ in [asleep] }
        let starved = actions(&second, samples: 100) { _ in [running(0)] }
        #expect(idle == [.probe, .wait, .wait, .probe, .wait, .probe])
        #expect(starved.lastIndex(of: .probe) == 0)
    }

    @Test func `An answer or an exit starts the count again`() {
        var detector = HangDetector()
        for round in 0..<3 {
            let found = actions(&detector, samples: 11) { _ in [asleep] }
            #expect(!found.contains(.replace))
            if round == 0 { detector.onAnswer() } else { detector.onExit() }
        }
    }

    @Test func `A program is unresponsive until its replacement answers`() {
        var detector = HangDetector()
        _ = actions(&detector, samples: 13) { _ in [asleep] }
        #expect(detector.health == ProcessHealth(unresponsiveSince: time(2), lastHang: time(22)))
        detector.onAnswer()
        #expect(detector.health == ProcessHealth(unresponsiveSince: nil, lastHang: time(22)))
    }

    @Test func `A thread's line is read whatever its name is`() {
        var random = SeededRandom(seed: 1)
        let states: [(String, ThreadSample.State?)] = [
            ("R", .runnable), ("S", .sleeping), ("D", .uninterruptible), ("T", .stopped), ("t", .stopped), ("Z", nil),
        ]
        for _ in 0..<50 {
            let name = String("(()) R 1 2".shuffled(using: &random))
            for (letter, state) in states {
                let line = "9 (\(name)) \(letter) 7 8 8 0 -1 4194560 100 200 3 4 50 6 70 80 20 0 1\n"
                let expected = state.map {
                    ThreadSample(state: $0, parent: 7, group: 8, majorFaults: 3, cpuMilliseconds: 560)
                }
                #expect(ThreadSample(stat: line) == expected)
                let cut = String(line.prefix(Int.random(in: 0..<50, using: &random)))
                #expect(ThreadSample(stat: cut) == nil)
            }
        }
    }
}
