import ClusterModel
import Testing

@testable import EngineAPI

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
