import ClusterModel
import Primitives
import Testing

@testable import ManagerCore

@Suite struct ReportedStatusTests {
    private func time(_ seconds: Int64) -> Timestamp { Timestamp(nanoseconds: seconds * 1_000_000_000) }

    private func running(isReady: Bool?, at seconds: Int64) -> TaskStatus {
        TaskStatus(
            state: .running, timestamp: time(seconds), container: ContainerStatus(containerID: "c", isReady: isReady),
            isServing: isReady != false)
    }

    /// Updates count from the time of the last change; users see how long the task has been running.
    @Test func readinessChangesKeepTheTimeSinceWhichATaskRuns() {
        let now = time(1_000)
        var stored = running(isReady: false, at: 100)
        for (isReady, seconds) in [(true, 160), (false, 300), (true, 301)] as [(Bool, Int64)] {
            stored = running(isReady: isReady, at: seconds).timed(behind: stored, now: now)
            #expect(stored.timestamp == time(seconds) && stored.stateSince == time(100))
            // Each new session repeats the status, which changes nothing.
            #expect(running(isReady: isReady, at: seconds).timed(behind: stored, now: now) == stored)
        }
        let ended = TaskStatus(state: .failed, timestamp: time(400), container: ContainerStatus(containerID: "c"))
        #expect(ended.timed(behind: stored, now: now) == ended && ended.stateSince == time(400))
    }

    @Test func clockSkewOnANodeDoesNotResetATasksUptime() {
        let stored = running(isReady: false, at: 100)
        let ready = running(isReady: true, at: 5_000).timed(behind: stored, now: time(200))
        #expect(ready.timestamp == time(200) && ready.stateSince == time(100))
        // After its `swarmd` restarts, a task has to pass its health check again.
        for seconds in [50, 5_000] as [Int64] {
            var checked = running(isReady: nil, at: seconds)
            checked.container?.health = .starting
            #expect(checked.timed(behind: running(isReady: nil, at: 100), now: time(200)).timestamp == time(100))
        }
    }
}
