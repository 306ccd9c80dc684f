import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct CanaryTests {
    /// A service whose update from v1 to v2 has just begun.
    private func trial(replicas: UInt64 = 3, share: String = "10%", after time: String = "1m") throws -> DoorWorld {
        var door = try DoorWorld(
            replicas: replicas, [CanaryRule.label: share, CanaryRule.Key.promoteAfter.label: time])
        try door.update { $0.task.container.image = "v2" }
        return door
    }

    private func traffic(errors: (old: UInt64, new: UInt64) = (0, 0), milliseconds: UInt64 = 20) -> ServiceTraffic {
        ServiceTraffic(
            name: "web", stable: RequestCounts(requests: 90, errors: errors.old, milliseconds: 90 * 20),
            canary: RequestCounts(requests: 10, errors: errors.new, milliseconds: 10 * milliseconds))
    }

    @Test(arguments: [1, 3] as [UInt64]) func aGoodCanaryRunsBesideAllOldTasksAndIsPromoted(replicas: UInt64) throws {
        var door = try trial(replicas: replicas)
        try door.pass(seconds: 58, traffic())
        #expect(door.images == Array(repeating: "v1", count: Int(replicas)) + ["v2?"])
        #expect(
            try door.service.update?.message
                == "canary: 10% of the requests for 8 s more (new: 0 of 520 failed, 20 ms; old: 0 of 4680 failed, 20 ms)"
        )
        try door.pass(seconds: 20, traffic())
        #expect(door.images == Array(repeating: "v2", count: Int(replicas)))
        #expect(try door.service.update?.state == .completed)
    }

    @Test func aLargeShareGetsSeveralTasks() throws {
        #expect(try trial(replicas: 10, share: "25%").images.count { $0 == "v2?" } == 3)
    }

    @Test func errorsTakeItBackWithoutTouchingTheOldTasks() throws {
        var door = try trial()
        let old = door.world.active(door.web).filter { !$0.isCanary }.map(\.id)
        try door.pass(seconds: 2, traffic(errors: (0, 5)))
        #expect(door.world.active(door.web).map(\.id) == old)
        #expect(try door.service.spec.task.container.image == "v1")
        #expect(try door.service.update?.message.contains("taken back due to its errors (new: 10 of 20 failed") == true)
    }

    @Test func errorsThatTheOldTasksHaveTooDoNotCount() throws {
        var door = try trial()
        try door.pass(seconds: 80, traffic(errors: (18, 2)))
        #expect(door.images == ["v2", "v2", "v2"])
    }

    /// The old tasks take 20 ms.
    @Test(arguments: [(60, "v2"), (80, "v1")] as [(UInt64, String)])
    func slowAnswersCountAtTheEnd(milliseconds: UInt64, image: String) throws {
        var door = try trial()
        try door.pass(seconds: 58, traffic(milliseconds: milliseconds))
        #expect(try door.service.isTestingCanary)
        try door.pass(seconds: 20, traffic(milliseconds: milliseconds))
        #expect(door.images == [image, image, image])
    }

    @Test func aCanaryThatCrashesLateIsTakenBack() throws {
        var door = try trial()
        try door.pass(seconds: 30, traffic())
        let canary = try #require(door.world.active(door.web).first { $0.isCanary })
        try door.world.observe(canary, .failed, error: "out of memory")
        try door.settle()
        #expect(door.images == ["v1", "v1", "v1"])
        #expect(try door.service.update?.message.hasSuffix("out of memory") == true)
    }

    @Test func aManualCanaryWaitsForItsUser() throws {
        var door = try trial(after: "manual")
        try door.pass(seconds: 400, traffic())
        #expect(door.images == ["v1", "v1", "v1", "v2?"])
        try door.world.apply([.update(.service(try ServiceUpdates.promoted(try door.service)), bySpec: false)])
        try door.pass(seconds: 20)
        #expect(door.images == ["v2", "v2", "v2"])
        let done = try door.service
        #expect(throws: Failure.self) { try ServiceUpdates.promoted(done) }
    }

    @Test func aVersionThatNeverPassedIsNotRolledBackTo() throws {
        var door = try trial()
        try door.update { $0.task.container.image = "v3" }
        #expect(door.images == ["v1", "v1", "v1", "v3?"])
        try door.pass(seconds: 20, traffic(errors: (0, 10)))
        #expect(door.images == ["v1", "v1", "v1"])
    }

    @Test func furtherAndRestartedTasksGetTheOldVersion() throws {
        var door = try trial(replicas: 1, after: "manual")
        let old = try #require(door.world.active(door.web).first { !$0.isCanary })
        try door.world.observe(old, .failed)
        try door.pass(seconds: 10)
        #expect(door.images == ["v1", "v2?"] && door.world.active(door.web).allSatisfy(\.status.isServing))
        try door.update { $0.mode = .replicated(3) }
        #expect(door.images == ["v1", "v1", "v1", "v2?"])
    }

    @Test(arguments: [false, true]) func aDrainKeepsBothVersions(ofCanary: Bool) throws {
        var door = try trial(replicas: 1, after: "manual")
        let id = try #require(door.world.active(door.web).first { $0.isCanary == ofCanary }?.nodeID)
        try door.world.update(try #require(door.world.tables.nodes[id])) { $0.spec.availability = .drain }
        try door.settle()
        #expect(door.world.active(door.web).contains { !$0.isCanary && $0.status.isServing })
        try door.pass(seconds: 120, traffic())
        #expect(door.images == ["v1", "v2?"] && door.world.active(door.web).allSatisfy { $0.nodeID != id })
        #expect(try door.service.isTestingCanary)
    }

    @Test func aNewLeaderBeginsTheTrialAgain() throws {
        var door = try trial()
        try door.pass(seconds: 50, traffic())
        door.changeLeader()
        try door.pass(seconds: 50, traffic())
        #expect(try door.service.isTestingCanary)
        try door.pass(seconds: 30, traffic())
        #expect(door.images == ["v2", "v2", "v2"])
    }

    @Test func aServiceThatIsDownGetsItsRepairAtOnce() throws {
        var door = try DoorWorld(replicas: 1, [CanaryRule.label: "10%"])
        door.failing = "v1"
        try door.world.observe(door.world.active(door.web)[0], .failed)
        try door.update { $0.task.container.image = "v2" }
        try door.pass(seconds: 20)
        #expect(door.images == ["v2"])
    }

    @Test func aCanaryDoesNotPassWhileAnEntryNodeIsSilent() throws {
        var door = try trial()
        try door.pass(seconds: 200, traffic(), nodes: 1)
        #expect(try door.service.update?.message == "canary: waiting for the entry nodes' figures")
        try door.pass(seconds: 80, traffic())
        #expect(door.images == ["v2", "v2", "v2"])
    }

    @Test func aSleepingServiceWakesWithItsOldVersionForTheTrial() throws {
        var door = try DoorWorld(replicas: 1, [CanaryRule.label: "10%", Sleep.label: "10s"])
        try door.pass(seconds: 14)
        #expect(door.images == [])
        try door.update { $0.task.container.image = "v2" }
        try door.pass(seconds: 30)
        #expect(door.images == ["v1", "v2?"])
    }

    @Test func aVersionWhoseUpdateWasPausedIsNotRolledBackTo() throws {
        var door = try trial()
        try door.world.apply([.update(.service(try ServiceUpdates.promoted(try door.service)), bySpec: false)])
        door.failing = "v2"
        try door.settle()
        #expect(try door.service.update?.state == .paused)
        try door.update { $0.task.container.image = "v3" }
        #expect(try door.service.previousSpec?.task.container.image == "v1")
    }

    @Test func aCanaryThatOwesItsAnswersDoesNotPass() throws {
        var door = try trial()
        try door.pass(seconds: 100, ServiceTraffic(name: "web", stable: RequestCounts(requests: 9), open: 1))
        #expect(door.images == ["v1", "v1", "v1", "v2?"])
    }

    @Test func aRollbackSkipsRevisionsWhoseCanaryDidNotPass() throws {
        var door = try trial()
        var history = RevisionHistory(of: .stack("shop"), in: door.world.tables)
        for spec in [door.web.spec, try door.service.spec] { history.note([spec], since: .zero) }
        try door.update { $0.task.container.image = "v3" }
        history.note([try door.service.spec], since: .zero)
        #expect(try history.previous(of: [try door.service], "stack shop").number == 1)

        try door.pass(seconds: 4, traffic(errors: (0, 10)))
        let service = try door.service
        history.note([service.spec], since: .zero)
        let refusal = #expect(throws: Failure.self) { try history.previous(of: [service], "stack shop") }
        #expect(
            refusal?.message.hasPrefix("revision 3 of stack shop has a version of web whose canary did not") == true)
    }

    @Test func invalidRulesAreRefused() throws {
        let door = try DoorWorld(replicas: 1, [CanaryRule.label: "10%"])
        #expect(door.refusal { $0.labels["swarm.canary.max-errors"] = "0.5%" } == "")
        #expect(door.refusal { $0.labels["swarm.canary"] = "10" }.contains("not a share from 0% to 99%"))
        #expect(door.refusal { $0.labels["swarm.canary"] = "0%" }.contains("no request would reach"))
        #expect(door.refusal { $0.labels["swarm.canary.header"] = "a) b" }.contains("not the name of a header"))
        #expect(door.refusal { $0.labels["swarm.canary.for"] = "1m" }.contains("swarm.canary.for is not known"))
        #expect(door.refusal { $0.labels[SlotHomes.label] = "true" }.contains("both would write to its volume"))
        #expect(door.refusal { $0.task.httpPorts = [] }.contains("give the service a host name"))
    }

    @Test(arguments: [1, 2] as [UInt64]) func aCanaryWithFewErrorsNeedsMoreAnswers(errors: UInt64) throws {
        var door = try trial()
        try door.pass(seconds: 10)
        try door.pass(
            seconds: 2, ServiceTraffic(name: "web", canary: RequestCounts(requests: errors, errors: errors)), nodes: 1)
        try door.pass(seconds: 100)
        #expect(door.images == ["v1", "v1", "v1", "v2?"])
        #expect(try door.service.update?.message.contains("until enough of them have succeeded") == true)
        try door.pass(seconds: 60, traffic())
        #expect(door.images == ["v2", "v2", "v2"])
    }

    @Test(arguments: [0, 1] as [UInt64]) func aCanaryWithoutAnswersPassesOnlyInAnIdleService(open: UInt64) throws {
        var door = try trial()
        try door.pass(seconds: 100, ServiceTraffic(name: "web", open: open))
        #expect(door.images.contains("v1") == (open > 0))
    }

    @Test(arguments: [0, 1] as [UInt64]) func aServiceWithACanaryAndAVolumeCanBeScaledDown(replicas: UInt64) throws {
        var door = try DoorWorld(replicas: 2, [CanaryRule.label: "10%"])
        var service = door.web
        service.spec.task.container.mounts = [TransferWorld.mount("data")]
        var spec = service.spec
        spec.mode = .replicated(replicas)
        try ServiceValidation.validate(spec, existing: service, in: door.world.tables)
        // A rollback brings both back.
        (service.spec, service.previousSpec) = (door.web.spec, spec)
        try ServiceValidation.validate(spec, existing: service, in: door.world.tables)
        #expect(door.refusal { $0 = spec }.contains("both would write to its volume") == (replicas == 1))
        try door.update { $0.mode = spec.mode }
        try door.update { $0 = spec }
        #expect(door.images == (replicas == 1 ? ["v1"] : []))
        #expect(try door.service.isUpdatePaused == (replicas == 1))
    }
}
