import Testing

@testable import ContainerCommands
@testable import StackClient
@testable import SwarmClient

@Suite struct BuildTargetTests {
    private let mixed = BuildTarget(
        image: "web:1",
        machines: [("a", "amd64"), ("b", "arm64"), ("c", "arm64")].map {
            BuildTarget.Machine(id: $0.0, hostname: $0.0, architecture: $0.1)
        })

    @Test(arguments: 0..<3)
    func `The architecture is the same under every leader`(leader: Int) throws {
        var target = mixed
        (target.machines[leader].isLeader, target.machines[leader].isOwn) = (true, true)
        #expect(try target.builder()?.id == ["b", "b", "c"][leader])
        target.machines[0].isLabelled = true
        #expect(try target.builder()?.id == "a")
        target.deployed = "arm64"
        #expect(try target.builder()?.architecture == "arm64")
        target.tight = ["arm64"]
        #expect(try target.builder()?.id == "a")
        target.needs = [.init(service: "web", architectures: ["arm64"], isStated: true)]
        #expect(try target.builder()?.architecture == "arm64")
    }

    @Test func `Only tasks without data change their architecture while its manager is down`() throws {
        var target = mixed
        (target.deployed, target.machines[0].isReady) = ("amd64", false)
        #expect(try target.builder()?.id == "b")
        target.hasData = true
        let failure = #expect(throws: CommandFailure.self) { try target.builder() }
        #expect(failure?.isOutage == true)
    }

    @Test func `Without a suitable manager the built image decides`() throws {
        var target = mixed
        target.machines[0].isManager = false
        target.needs = [.init(service: "web", architectures: ["amd64"], isStated: true)]
        #expect(try target.builder()?.id == nil)
        try target.check("386")
        let failure = #expect(throws: CommandFailure.self) { try target.check("arm64") }
        #expect(failure?.message.contains("promote such a node") == true)
    }
}
