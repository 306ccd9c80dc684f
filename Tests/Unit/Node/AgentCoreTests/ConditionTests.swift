import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct ConditionTests {
    private static func time(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    /// One character for each sample of a disk of 1,000 MiB: `+` for a report, `-` for the end.
    private func course(freeMiB: [UInt64]) -> String {
        var tracker = ConditionTracker(now: Self.time(0))
        var marks = ""
        for (index, free) in freeMiB.enumerated() {
            let sample = ConditionSample.disk("/d", usedBytes: (1000 - free) << 20, freeBytes: free << 20)
            switch tracker.onSamples([.disk: sample], now: Self.time(2 * index)).first {
            case .reported?: marks += "+"
            case .ended?: marks += "-"
            case nil: marks += "."
            }
        }
        return marks
    }

    @Test func `A shortage must last, is reported once, and ends well above its threshold`() {
        #expect(course(freeMiB: [0, 0, 500, 0, 0, 110, 0]) == ".......")
        #expect(course(freeMiB: [90, 80, 70, 60, 110, 110, 110, 110, 110, 110, 110, 0]) == "..+.........")
        #expect(course(freeMiB: [0, 0, 0, 130, 130, 0, 130, 130, 130, 130, 130, 130]) == "..+........-")
    }

    @Test func `Large, tiny and unlimited disks with room are well`() {
        let disks: [(used: UInt64, free: UInt64)] = [(4 << 40, 20 << 30), (2 << 20, 6 << 20), (0, 0), (.max, .max)]
        for disk in disks { #expect(ConditionSample.disk("/d", usedBytes: disk.used, freeBytes: disk.free) == .well) }
        #expect(ConditionSample.disk("/d", usedBytes: 4 << 40, freeBytes: 1 << 30).isSick)
        #expect(ConditionSample.inodes("/d", free: 0, total: 0) == .well)
        #expect(ConditionSample.inodes("/d", free: 100, total: 4000).isSick)
    }

    @Test func `A new daemon does not end stored conditions before it has measured them`() {
        var (well, sick) = (ConditionTracker(now: Self.time(0)), ConditionTracker(now: Self.time(0)))
        for second in 0...16 {
            _ = well.onSamples([.memory: .well], now: Self.time(second))
            _ = sick.onSamples([.memory: .sick("short"), .readOnly: .sick("broken")], now: Self.time(second))
            #expect(well.conditions?.count == (second < 16 ? nil : 0))
            #expect(sick.conditions?.count == (second < 10 ? nil : 2))
        }
    }

    @Test func `The overlay is reported at once, and again for other peers`() {
        var tracker = ConditionTracker(now: Self.time(0))
        let (a, b) = (NodeID(value: 1), NodeID(value: 2))
        let counts = [[a, b], [b, a], [b]].map {
            tracker.onSamples([.overlay: .sick("cut", silentPeers: $0)], now: Self.time(0)).count
        }
        #expect(counts == [1, 0, 1])
    }

    @Test func `A condition of the network recovers with the first answer, and can return`() {
        var tracker = ConditionTracker(now: Self.time(0))
        let samples: [ConditionSample] = [
            .sick("silent"), .well, .sick("silent"),
            .process("it", unresponsiveSince: Self.time(0), lastHang: Self.time(0), now: Self.time(0)),
            .process("it", unresponsiveSince: nil, lastHang: Self.time(0), now: Self.time(0)),
        ]
        let course = samples.map { sample -> Bool? in
            _ = tracker.onSamples([.networkProcess: sample], now: Self.time(0))
            return tracker.conditions?.first?.isRecovering
        }
        #expect(course == [false, true, false, false, true])
    }

    @Test func `Delayed answers and older leaders do not make a clock wrong`() {
        var clocks = ClockComparison()
        let time = Timestamp.zero + .seconds(1000)
        for delay in [0, 60, 55, 0, -30, -30] {
            clocks.onAnswer(leader: time, own: time + .seconds(delay))
            #expect(clocks.sample == .well)
        }
        clocks.onAnswer(leader: time, own: time - .seconds(30))
        #expect(clocks.sample == .sick("the clock is behind the leader's", figures: "by 30 s"))
        clocks.onAnswer(leader: .zero, own: time)
        #expect(clocks.sample == .well)
    }

    @Test func `A slow process is not sick, and a replaced one is for a while`() {
        func isSick(silent: Int? = nil, hung: Int? = nil) -> Bool {
            ConditionSample.process(
                "it", unresponsiveSince: silent.map(Self.time), lastHang: hung.map(Self.time), now: Self.time(500)
            ).isSick
        }
        #expect(
            [isSick(silent: 495), isSick(silent: 480), isSick(hung: 495), isSick(hung: 0)] == [
                false, true, true, false,
            ])
    }
}
