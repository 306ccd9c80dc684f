import Primitives
import Testing

@testable import ClusterModel

/// The volume labels for backups and standby copies.
@Suite struct VolumeLabelTests {
    private func policy(_ settings: [String: String]) throws(Failure) -> BackupPolicy? {
        var labels = ["swarm.backup": "/mnt/backup", "other": "x"]
        for (name, value) in settings { labels["swarm.backup" + name] = value }
        return try BackupPolicy(labels: labels)
    }

    @Test func byDefaultEveryNightlyBackupIsKept() throws {
        #expect(try BackupPolicy(labels: ["swarm.backups": "x"]) == nil)
        let policy = try #require(try policy([:]))
        #expect(try policy.times == CronExpression("0 3 * * *"))
        #expect(policy.repository == "/mnt/backup" && policy.timeZone == "UTC" && policy.keep == [])
        #expect(policy.freeze == ModelLimits.freeze)
    }

    @Test func aCommandReplacesTheFreezeUnlessOneIsAskedFor() throws {
        #expect(try policy([".before": "dump"])?.freeze == .zero)
        #expect(try policy([".before": "dump", ".freeze": "5s"])?.freeze == .seconds(5))
        #expect(try policy([".freeze": "false"])?.freeze == .zero)
    }

    @Test func keepRulesAreCountsOfPeriods() throws {
        let keep = try #require(try policy([".keep": "3 24h,7d, 4w 12m 2y"])).keep
        #expect(
            keep.map(\.count) == [3, 24, 7, 4, 12, 2] && keep.map(\.period) == BackupPolicy.KeepRule.Period.allCases)
    }

    @Test(arguments: [
        ("", ""), ("", "rest:https://ann:secret@host/a"), (".at", "daily at 3"), (".keep", ""), (".keep", "0d"),
        (".keep", "d"), (".keep", "7x"), (".keep", "7d 8d"), (".keep", "99999999999d"), (".service", "db"),
        (".freeze", "-1s"), (".freeze", "true"), (".freeze", "1000h"), (".kep", "7d"),
    ])
    func aWrongLabelIsNamed(name: String, value: String) throws {
        let failure = try #require(throws: Failure.self) { try policy([name: value]) }
        #expect(failure.message.hasPrefix("the label swarm.backup\(name)") && !failure.message.contains("secret"))
    }

    @Test(arguments: [
        ("/", "/"), ("/mnt/backup//", "/mnt/backup"), ("s3:host:9000/bucket/", "s3:host:9000/bucket"),
        ("sftp:ann@host:/a", "sftp:ann@host:/a"), ("sftp://ann@host:22//a", "sftp://ann@host:22//a"),
        ("rest:https://ann:p@:w@host:8000/a@b/", "rest:https://ann@host:8000/a@b"),
    ])
    func aRepositorysNameHasNoPasswordAndNoTrailingSlash(location: String, name: String) {
        #expect(BackupRepository.name(of: location) == name)
    }

    @Test func aStandbyIntervalIsADurationWithinLimits() throws {
        #expect(try Standby.interval(in: [:]) == nil)
        #expect(try Standby.interval(in: [Standby.label: "1m30s"]) == .seconds(90))
        #expect(try Standby.interval(in: [Standby.label: "1d"]) == .seconds(86_400))
        #expect(try Standby.interval(in: [Standby.label: "false"]) == nil)
        for text in ["", "true", "30", "999ms", "25h"] {
            #expect(throws: Failure.self) { try Standby.interval(in: [Standby.label: text]) }
        }
    }
}
