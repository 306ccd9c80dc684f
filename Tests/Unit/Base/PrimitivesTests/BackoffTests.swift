import Primitives
import Testing

struct BackoffTests {
    @Test func thePauseGrowsUpToTheCeilingAndStartsAgainAfterAReset() {
        var backoff = Backoff(first: .seconds(1), ceiling: .seconds(10))
        let pauses = (0..<6).map { _ in backoff.next().components.seconds }
        #expect(pauses == [1, 2, 4, 8, 10, 10])
        backoff.reset()
        let pause = backoff.next()
        #expect(pause == .seconds(1))
    }

    @Test(arguments: [(0, 60), (1, 60), (2, 240), (3, 960), (4, 3600), (Int.max, 3600)])
    func anyNumberOfFailuresHasAPause(failures: Int, seconds: Int) {
        let backoff = Backoff(first: .seconds(60), ceiling: .seconds(3600), factor: 4)
        #expect(backoff.pause(after: failures) == .seconds(seconds))
    }

    @Test func theCeilingAlsoLimitsTheFirstPause() {
        #expect(Backoff(first: .seconds(5), ceiling: .seconds(2)).pause(after: 1) == .seconds(2))
        #expect(Backoff(first: .zero, ceiling: .seconds(2)).pause(after: .max) == .zero)
    }
}
