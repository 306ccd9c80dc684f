import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct BackupScheduleTests {
    /// Midnight, three hours before the default time of backups.
    private let midnight = Timestamp.zero + .seconds(20_000 * 86_400)
    private let start = Instant(nanoseconds: 0)

    private func plan(
        _ volume: String = "data", lastRun: Timestamp? = nil, password: String = "a", keep: String? = nil
    ) throws -> BackupSchedule.Plan {
        var labels = ["swarm.backup": "/backup"]
        labels["swarm.backup.keep"] = keep
        let order = BackupOrder(
            volume: volume, service: ServiceID(value: 1), labels: labels,
            repository: BackupRepository(location: "/backup", password: password))
        let policy = try BackupPolicy(labels: labels)
        return BackupSchedule.Plan(order: order, policy: try #require(policy), zone: .utc, lastRun: lastRun)
    }

    @Test func theFirstBackupIsSoonAndLaterOnesFollowTheSchedule() throws {
        var schedule = BackupSchedule()
        schedule.follow([try plan()], time: midnight)
        schedule.follow([try plan()], time: midnight + .seconds(4))
        #expect(schedule.next(time: midnight + .seconds(4), now: start)?.delay == .seconds(6))
        schedule.follow([try plan(lastRun: midnight)], time: midnight)
        #expect(schedule.next(time: midnight, now: start)?.delay == .seconds(3 * 3600))
        schedule.follow([], time: midnight)
        #expect(schedule.next(time: midnight, now: start) == nil)
        #expect(schedule.status(of: "data", savedAt: midnight) == BackupStatus(savedAt: midnight))
    }

    @Test func labelsThatAreNoPolicyAreTheFaultOfTheirBackup() throws {
        var (schedule, order) = (BackupSchedule(), try plan().order)
        order.labels["swarm.backup.keep"] = "always"
        schedule.follow([], of: [order], time: midnight)
        #expect(schedule.status(of: "data", savedAt: nil)?.fault.contains("swarm.backup.keep") == true)
        schedule.follow([], of: [try plan().order], time: midnight)
        #expect(schedule.status(of: "data", savedAt: nil) == nil)
    }

    @Test func missedBackupsAreMadeUpForLongestOverdueFirst() throws {
        var schedule = BackupSchedule()
        let older = try plan("b", lastRun: midnight - .seconds(5 * 86_400))
        schedule.follow([try plan("a", lastRun: midnight - .seconds(86_400)), older], time: midnight)
        let next = try #require(schedule.next(time: midnight, now: start))
        #expect(next.job == .backUp(older) && next.delay == .zero)
    }

    @Test func aFailureIsRetriedWithBackoffAndAtOnceWithNewCredentials() throws {
        var schedule = BackupSchedule()
        let last = midnight - .seconds(86_400)
        let failing = try plan(lastRun: last)
        schedule.follow([failing], time: midnight)
        for seconds in [15, 30, 60] {
            schedule.onFailure(.backUp(failing), QuotingText("full"), now: start)
            schedule.follow([failing], time: midnight)
            #expect(schedule.next(time: midnight, now: start)?.delay == .seconds(seconds))
        }
        let status = BackupStatus(savedAt: last, dueAt: last + .seconds(3 * 3600), fault: "full")
        #expect(schedule.status(of: "data", savedAt: last) == status)
        schedule.follow([try plan(lastRun: last, password: "b")], time: midnight)
        #expect(schedule.next(time: midnight, now: start)?.delay == .zero)
    }

    @Test func aRunningTasksVolumesJoinABackupAndUnusedOnesOnlyWhenDue() throws {
        var schedule = BackupSchedule()
        let last = midnight - .seconds(86_400)
        let (data, log, due) = (
            try plan(lastRun: last), try plan("log", lastRun: midnight), try plan("due", lastRun: last)
        )
        schedule.follow([data, log, due], time: midnight)
        #expect(schedule.companions(of: data, neighbors: ["data", "log"], time: midnight) == [log])
        #expect(schedule.companions(of: data, neighbors: nil, time: midnight) == [due])
    }

    @Test func aFailedPruneIsRetriedWithAFaultOfItsOwn() throws {
        var schedule = BackupSchedule()
        let saved = try plan(lastRun: midnight, keep: "7d")
        schedule.follow([saved], time: midnight)
        schedule.onSuccess(.backUp(saved))
        schedule.onFailure(.prune(saved), QuotingText("locked"), now: start)
        let next = try #require(schedule.next(time: midnight, now: start))
        #expect(next.job == .prune(saved) && next.delay == .seconds(15))
        #expect(schedule.status(of: "data", savedAt: nil)?.fault == "")
        #expect(schedule.status(of: "data", savedAt: nil)?.keepFault == "locked")
        schedule.onSuccess(next.job)
        #expect(schedule.status(of: "data", savedAt: nil)?.keepFault == "")
        #expect(schedule.next(time: midnight, now: start)?.job == .backUp(saved))
    }

    @Test func aRefusedPruneKeepsItsFaultAndWaitsForTheNextBackup() throws {
        var schedule = BackupSchedule()
        let saved = try plan(lastRun: midnight, keep: "7d")
        schedule.follow([saved], time: midnight)
        schedule.onSuccess(.backUp(saved))
        schedule.onFailure(.prune(saved), QuotingText("forbidden"), now: start)
        schedule.skipPrune(of: saved)
        #expect(schedule.next(time: midnight, now: start)?.job == .backUp(saved))
        #expect(schedule.status(of: "data", savedAt: nil)?.keepFault == "forbidden")
        schedule.onSuccess(.backUp(saved))
        #expect(schedule.next(time: midnight, now: start)?.job == .prune(saved))
    }

    @Test func withoutManagersOnlyVolumesInUseAreBackedUpAndNoneIsPruned() throws {
        var schedule = BackupSchedule()
        let saved = try plan(lastRun: midnight, keep: "7d")
        schedule.follow([saved], time: midnight)
        schedule.onSuccess(.backUp(saved))
        #expect(schedule.next(time: midnight, now: start, doubts: ["other": .unused])?.job == .prune(saved))
        #expect(schedule.next(time: midnight, now: start, doubts: ["data": .inUse])?.job == .backUp(saved))
        let later = midnight + .seconds(86_400)
        #expect(schedule.next(time: later, now: start, doubts: ["data": .unused]) == nil)
        let missed = try #require(schedule.next(time: later, now: start))
        #expect(missed.job == .backUp(saved) && missed.delay == .zero)
    }

    @Test func aClockThatWasSetBackDoesNotSuspendBackups() throws {
        var schedule = BackupSchedule()
        schedule.follow([try plan(lastRun: midnight + .seconds(400 * 86_400))], time: midnight)
        #expect(schedule.next(time: midnight, now: start)?.delay == .seconds(3 * 3600))
    }
}
