import LinuxSystem
import Testing

@Suite struct PollTimerTests {
    @Test func `A loop waits for each multiple once`() async throws {
        let start = ContinuousClock.now
        for _ in 0..<4 { try await PollTimer.wait(.milliseconds(20)) }
        #expect(ContinuousClock.now - start >= .milliseconds(60))
    }

    @Test func `A cancelled wait ends long before its time`() async {
        let waiting = Task { try await PollTimer.wait(.seconds(86_400)) }
        waiting.cancel()
        await #expect(throws: CancellationError.self) { try await waiting.value }
    }
}
