import Testing

@testable import WorkerNode

@Suite struct PassMeterTests {
    @Test func bytesCountWhenTheyAreSentNotWhenTheyAreRead() {
        var meter = PassMeter()
        for bytes: UInt64 in [100, 200, 300] {
            meter.noteVisited(bytes)
            meter.noteQueued()
        }
        meter.noteVisited(900)
        var seen: [UInt64] = []
        for _ in 0..<3 {
            meter.noteSent()
            seen.append(meter.copiedBytes)
        }
        #expect(seen == [100, 200, 900])
        meter.noteVisited(1000)
        #expect(meter.copiedBytes == 1000, "unchanged files need no batch")
    }
}
