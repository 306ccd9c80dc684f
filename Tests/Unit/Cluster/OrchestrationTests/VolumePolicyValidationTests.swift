import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// Validation of the volume labels that ask for backups and standby copies.
@Suite struct VolumePolicyValidationTests {
    private func spec(
        _ labels: [String: String], name: String = "data", options: [String: String] = [:],
        _ change: (inout ServiceSpec) -> Void = { _ in }
    ) -> ServiceSpec {
        var spec = ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
        let definition = VolumeDefinition(options: options, labels: labels)
        spec.task.container.mounts = [
            Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: "/data")
        ]
        change(&spec)
        return spec
    }

    private func refusal(_ spec: ServiceSpec) throws -> String {
        var test = try TransferWorld()
        return test.refusal { try ServiceValidation.validate(spec, in: $0.tables) }
    }

    @Test func aStandbyCopyNeedsTasksThatStayWithTheirVolumesAndStopInTime() throws {
        let standby = [Standby.label: "30s"]
        #expect(try refusal(spec(standby)) == "")
        #expect(try refusal(spec(standby, name: "")) == "")
        #expect(try refusal(spec(standby) { ($0.mode, $0.labels) = (.replicated(3), [SlotHomes.label: "true"]) }) == "")
        let loose = [
            spec(standby) { $0.mode = .global }, spec(standby) { $0.mode = .replicated(2) },
            spec(standby) { $0.labels = [SlotHomes.label: "false"] },
        ]
        for spec in loose { #expect(try refusal(spec).contains("needs tasks that stay with their volumes")) }
        #expect(
            try refusal(spec(standby) { $0.labels = [Disconnect.stopAfter.label: "40s"] }).contains("must be shorter"))
        #expect(try refusal(spec([Standby.label: "often"])).hasPrefix("the volume data: the label swarm.standby"))
    }

    @Test func onlyNamedFoldersAreBackedUp() throws {
        let backup = ["swarm.backup": "/mnt/backup"]
        #expect(try refusal(spec(backup)) == "")
        #expect(try refusal(spec(backup, name: "")).contains("has no name"))
        #expect(
            try refusal(spec(backup, options: ["type": "tmpfs", "device": "tmpfs"])).contains("has a driver or options")
        )
        #expect(try refusal(spec(["swarm.backup.keep": "7d"])).contains("a repository is needed"))
    }

    @Test func newBackupLabelsNeedAKnownRepositoryAndZone() throws {
        var test = try TransferWorld()
        func refusal(_ labels: [String: String], isKnown: Bool = false) -> String {
            let existing = isKnown ? Service(id: ServiceID(value: 1), spec: spec(labels)) : nil
            return test.refusal {
                try ServiceValidation.checkRepositories(spec(labels), existing, $0.tables) { $0 == "UTC" ? .utc : nil }
            }
        }
        let backup = ["swarm.backup": "/mnt/backup/"]
        #expect(refusal(backup).hasSuffix("`swarmctl volume repository add /mnt/backup`"))
        #expect(refusal(backup, isKnown: true) == "")
        var cluster = try #require(test.tables.cluster)
        cluster.repositories = [BackupRepository(location: "/mnt/backup", password: "x")]
        try test.store(cluster)
        #expect(refusal(backup) == "")
        #expect(
            refusal(["swarm.backup": "/mnt/backup", "swarm.backup.timezone": "Mars"]).contains("\"Mars\" is not known"))
    }
}
