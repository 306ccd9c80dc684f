import DockerSchema
import Testing

@testable import SwarmCommands

@Suite struct RestoreCommandTests {
    private func notice(_ managers: (name: String, address: String)...) -> String? {
        RestoreCommand.oldContainers(
            Docker.RecoveryPlan(
                NodeID: "new", Addr: "192.0.2.1:2377", Index: 7,
                LostManagers: managers.map { Docker.LostManager(ID: "id", Hostname: $0.name, Addr: $0.address) },
                Workers: 0, Services: 0, Tasks: 0, Networks: 0, Secrets: 0, Configs: 0, Locked: false))
    }

    /// A lost manager's containers may still run even though its `swarmd` is gone.
    @Test func theNoticeNamesLostManagersThatMayStillRunContainers() throws {
        let text = try #require(notice(("n1", "192.0.2.1:4000"), ("n2", "192.0.2.2:2377"), ("", "[2001:db8::3]:2377")))
        #expect(text.contains(": n2 (192.0.2.2:2377), id ([2001:db8::3]:2377). "), "\(text)")
        #expect(text.contains("`systemctl stop swarm-cgroup`"))
    }

    /// The containers on this machine belong to the restored cluster.
    @Test func thereIsNoNoticeIfThisWasTheOnlyManager() { #expect(notice(("n1", "192.0.2.1:2377")) == nil) }
}
