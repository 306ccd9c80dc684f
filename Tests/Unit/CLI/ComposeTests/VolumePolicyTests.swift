import ClusterModel
import Compose
import Testing

/// `x-backup` and `x-standby`.
@Suite struct VolumePolicyTests {
    /// The volume's settings are on line 5, from column 9.
    private func file(_ volume: String, other: String = "[]") -> String {
        """
        services:
          db: {image: "db:1", volumes: ["data:/data"]}
          web: {image: "web:1", volumes: \(other)}
        volumes:
          data: \(volume)
        """
    }

    private func labels(_ plan: StackPlan) -> [[String: String]] {
        plan.services.flatMap(\.spec.task.container.mounts).compactMap { $0.volume?.policyLabels }
    }

    @Test func theKeysBecomeLabelsOfEveryMount() throws {
        let backup =
            #"{to: /mnt/b, at: "0 4 * * *", timezone: UTC, keep: [7d, 4w], before: dump, service: db, freeze: false}"#
        let plan = try load(file("{x-backup: \(backup), x-standby: 30s}", other: #"["data:/d:ro"]"#))
        let expected = [
            "swarm.backup": "/mnt/b", "swarm.backup.at": "0 4 * * *", "swarm.backup.timezone": "UTC",
            "swarm.backup.keep": "7d 4w", "swarm.backup.before": "dump", "swarm.backup.service": "app_db",
            "swarm.backup.freeze": "false", "swarm.standby": "30s",
        ]
        #expect(labels(plan) == [expected, expected] && plan.warnings.isEmpty)
    }

    @Test(arguments: [("1d", ["24h"]), ("false", [])])
    func aStandbyCopyMayBeDailyOrOff(text: String, expected: [String]) throws {
        #expect(labels(try load(file("{x-standby: \(text)}"))).compactMap { $0["swarm.standby"] } == expected)
    }

    @Test func anExternalVolumeHasThemToo() throws {
        let plan = try load(file("{external: true, x-backup: /mnt/b}"))
        #expect(labels(plan) == [["swarm.backup": "/mnt/b"]] && plan.warnings.isEmpty)
    }

    @Test func aCommandNeedsNoRepository() throws {
        let plan = try load(file("{x-backup: {before: dump, freeze: 30s}}"))
        #expect(labels(plan) == [["swarm.backup.before": "dump", "swarm.backup.freeze": "30s"]])
        #expect(plan.services.allSatisfy { $0.spec.backupLabels.isEmpty })
    }

    @Test func aLaterFileReplacesTheKeepRules() throws {
        let plan = try load(file("{x-backup: {to: /b, keep: [7d]}}"), "volumes: {data: {x-backup: {keep: [3d]}}}")
        #expect(labels(plan) == [["swarm.backup": "/b", "swarm.backup.keep": "3d"]])
    }

    @Test(arguments: [
        ("{x-standby: soon}", "compose.yml:5:21: volumes.data.x-standby: \"soon\" is not a duration"),
        ("{x-backup: {to: /b, keep: 7x}}", "compose.yml:5:35: volumes.data.x-backup.keep: \"7x\" is not a rule"),
        ("{x-backup: {to: /b, kep: 7d}}", "; did you mean keep?"),
        (
            "{x-stanby: 30s}",
            "compose.yml:5:10: volumes.data.x-stanby would leave the volume unprotected: write x-standby"
        ),
        ("{x-bakup: /b}", "unprotected: write x-backup"),
        ("{x-backups: {to: /b}}", "unprotected: write x-backup"),
        ("{x-backup: {to: ./b}}", "volumes.data.x-backup.to must be an absolute path"),
        ("{x-backup: backups}", "volumes.data.x-backup must be an absolute path"),
        ("{x-backup: {keep: 7d}}", "compose.yml:5:10: volumes.data.x-backup.to is missing"),
        ("{x-backup: {before: dump, keep: 7d}}", "before alone is enough"),
        ("{x-backup: {before: dump, freeze: long}}", "volumes.data.x-backup.freeze: \"long\" is neither"),
        ("{x-backup: {to: /b, service: db}}", "has no effect without before"),
        ("{x-backup: {to: /b, before: dump}}", "needs service, since several services mount the volume: db, web"),
        ("{x-backup: {to: /b, before: dump, service: api}}", "must be a service that mounts the volume (db, web)"),
        ("{x-backup: \"rest:https://ann:secret@host/r\"}", "write rest:https://ann@host/r"),
    ])
    func faultsNameTheKey(volume: String, expected: String) {
        let found = fault(file(volume, other: #"["data:/d"]"#))
        #expect(found.contains(expected) && !found.contains("secret"), "\(found)")
    }

    @Test func keysWithoutEffectAreReported() throws {
        #expect(
            try warnings(file("{x-backups: daily, x-notes: /mine}"))
                == ["compose.yml:5: volumes.data.x-backups is ignored; did you mean x-backup?"])
        #expect(
            try warnings(file("{}") + "\n  spare: {x-backup: /b}")
                == ["compose.yml:6: volumes.spare.x-backup has no effect, because no service mounts the volume"])
        #expect(
            try warnings(webFile("x-standby: 30s"))
                == [
                    "compose.yml:4: services.web.x-standby is ignored: it belongs to a volume in the top-level section volumes"
                ])
    }
}
