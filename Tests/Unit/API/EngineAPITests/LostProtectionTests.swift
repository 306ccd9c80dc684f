import ClusterModel
import ClusterState
import DockerSchema
import Primitives
import Testing

@testable import ClusterAPI
@testable import EnginePorts

@Suite struct LostProtectionTests {
    private func spec(_ labels: [String: String], volume: String = "data") -> ServiceSpec {
        var spec = ServiceSpec(
            name: "db", labels: [ClusterTask.stackLabel: "shop"],
            task: TaskSpec(container: ContainerSpec(image: "pg:1")))
        let definition = VolumeDefinition(labels: labels)
        spec.task.container.mounts = [
            Mount(source: .volume(name: volume, copiesImageContent: true, definition: definition), target: "/d")
        ]
        return spec
    }

    @Test func aClientWithoutTheKeysTakesProtectionAwayOnlyOnPurpose() {
        let both = ["swarm.standby": "30s", "swarm.backup": "/b", "swarm.backup.keep": "7d"]
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.repositories = [BackupRepository(location: "/b", password: "p")]
        let tables = ClusterTables(objects: [ClusterObject.cluster(cluster)], index: 1)
        func update(_ current: ServiceSpec?, to asked: ServiceSpec, isWhole: Bool = false) -> ServiceSpec {
            let kept = KeptProtection(asked, replacing: current, isWhole: isWhole, in: tables)
            var next = kept.spec
            next.spellsOutProtection = kept.isSpelledOut
            return next
        }
        var keyed = spec(both)
        keyed.labels[SlotHomes.label] = "true"
        #expect(update(keyed, to: spec([:])) == keyed)
        #expect(update(update(keyed, to: keyed), to: spec([:])) == keyed)
        #expect(update(keyed, to: spec([:]), isWhole: true) == spec([:]))
        let off = spec(["swarm.standby": "false", "swarm.backup": "false"])
        var ended = spec(["swarm.standby": "false"])
        ended.kitSkips = [ended.task.container.mounts[0].target]
        #expect(update(spec(both), to: off) == ended)
        #expect(update(update(nil, to: spec(both)), to: spec([:])) == spec([:]))
        #expect(update(spec(both), to: spec([:], volume: "other")) == spec([:], volume: "other"))
    }

    @Test func aReplacedMountKeepsItsProtection() {
        let standby = ["swarm.standby": "30s"]
        func moved(_ labels: [String: String], volume: String = "data") -> ServiceSpec {
            var next = spec(labels, volume: volume)
            next.task.container.mounts[0].target = "/other"
            return next
        }
        let rows: [(asked: ServiceSpec, isReviewed: Bool, keeps: Bool)] = [
            (moved([:]), false, true),
            (spec(["note": "new"]), false, true),
            (spec([:]), false, false),
            (moved([:]), true, false),
            (moved(["swarm.standby": "false"]), false, false),
            (moved([:], volume: "other"), false, false),
        ]
        for row in rows {
            let kept = KeptProtection(
                row.asked, replacing: spec(standby), isWhole: true, isReviewed: row.isReviewed,
                in: ClusterTables(objects: [], index: 1))
            #expect(kept.spec.standbyInterval == (row.keeps ? .seconds(30) : nil))
            #expect(kept.warnings.count == (row.keeps ? 1 : 0))
        }
    }

    @Test func anUpdateNamesTheProtectionThatItDrops() {
        let both = ["swarm.standby": "30s", "swarm.backup": "/b"]
        let rows: [(next: ServiceSpec, loss: String?)] = [
            (spec(both), nil),
            (spec([:], volume: "other"), nil),
            (spec(["swarm.backup": "/b"]), "its standby copy"),
            (spec(["swarm.standby": "1s"]), "scheduled backups of data"),
            (spec([:]), "its standby copy and scheduled backups of data"),
        ]
        for row in rows {
            let warnings = ServiceChanges.lostProtection(from: spec(both), to: row.next)
            let expected = row.loss.map { ["service db no longer asks for \($0)"] } ?? []
            #expect(warnings.map { String($0.prefix { $0 != "." }) } == expected)
        }
        #expect(ServiceChanges.lostProtection(from: spec([:]), to: spec([:])).isEmpty)
    }
}
