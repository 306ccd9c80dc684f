import ClusterModel
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct ConfinedTaskTests {
    private func spec(isConfined: Bool, profile: String = "", isPrivileged: Bool = false) -> TaskSpec {
        var spec = TaskSpec(container: ContainerSpec(image: "a"))
        spec.isConfined = isConfined
        spec.container.host.appArmorProfile = profile
        spec.container.host.isPrivileged = isPrivileged
        return spec
    }

    @Test func theProfileFollowsTheSpecAndThenTheCluster() {
        func choice(_ spec: TaskSpec, isDefault: Bool) -> String? {
            AppArmorChoice(spec, isDefault: isDefault).map { $0.profile + ($0.isRequired ? "!" : "") }
        }
        #expect(choice(spec(isConfined: false), isDefault: false) == nil)
        #expect(choice(spec(isConfined: false), isDefault: true) == "swarm-default")
        #expect(choice(spec(isConfined: true), isDefault: false) == "swarm-default!")
        #expect(choice(spec(isConfined: false, isPrivileged: true), isDefault: true) == nil)
        #expect(choice(spec(isConfined: false, profile: "unconfined"), isDefault: true) == nil)
        #expect(choice(spec(isConfined: false, profile: "docker-default"), isDefault: false) == "swarm-default")
        #expect(choice(spec(isConfined: false, profile: "own", isPrivileged: true), isDefault: true) == "own!")
        #expect(choice(spec(isConfined: true, profile: "own"), isDefault: false) == "own!")
        #expect(choice(spec(isConfined: false, profile: "own"), isDefault: false) == "own")
    }

    @Test func onlyTimeZonesAndDockersSocketMayBeLinks() {
        func follows(_ source: String, isReadOnly: Bool = true, isConfined: Bool = true) -> Bool {
            ConfinedBind.followsLinks(in: source, isReadOnly: isReadOnly, of: spec(isConfined: isConfined))
        }
        #expect(follows("/etc/localtime") && follows("/usr/share/zoneinfo/UTC") && follows("/var/run/docker.sock"))
        #expect(follows("/srv/shop", isConfined: false))
        #expect(!follows("/srv/shop") && !follows("/etc/localtime", isReadOnly: false))
        #expect(!follows("/usr/share/zoneinfo/../../../etc") && !follows("/usr/share/zoneinfo2"))
    }
}
