import LinuxSystem
import Testing

@Suite struct ClockTests {
    /// The longer one begins on the shared timer.
    @Test(arguments: [Duration.milliseconds(50), .milliseconds(10_100)])
    func `A sleep lasts its whole time`(duration: Duration) async throws {
        let start = ContinuousClock.now
        try await Clock.sleep(for: duration)
        #expect(ContinuousClock.now - start >= duration)
    }

    @Test(arguments: [Duration.seconds(9), .seconds(86_400)])
    func `A cancelled sleep throws`(duration: Duration) async {
        let sleeper = Task { try await Clock.sleep(for: duration) }
        sleeper.cancel()
        await #expect(throws: CancellationError.self) { try await sleeper.value }
    }
}
