import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct SupersedingTests {
    @Test(arguments: [
        (StoredDeployment.Phase.watching, StoredDeployment.Turn.released, false, true),
        (.applying, .released, false, true), (.applying, .held, false, false), (.preparing, .released, false, false),
        (.watching, .released, true, false),
    ])
    func aNewerCommitEndsOnlyADeploymentThatWaitsForTasks(
        phase: StoredDeployment.Phase, turn: StoredDeployment.Turn, isPaused: Bool, givesWay: Bool
    ) throws {
        var world = FollowWorld()
        try world.follow()
        world.serve(["main": 1])
        world.run(seconds: 10)
        world.serve(["main": 2])
        try world.change { [now = world.now] in $0.requestPoll(deploys: false, now: now) }
        try world.startChild()
        world.deployInPart()
        var record = StoredDeployment(
            id: DeploymentID(value: 900), stack: "shop", author: Author(name: "git", commit: FollowWorld.commit(2)))
        (record.phase, record.turn) = (phase, turn)
        let isStored = world.apply([.create(.deployment(record))])
        try #require(isStored)
        if isPaused { try world.change { $0.pause = SourceFault(.pausedByUser, "", since: .zero) } }
        world.serve(["main": 3])
        world.now = world.now + .seconds(70)
        world.pass()
        world.carryOut(at: world.pending.count - 1)
        world.pass()
        #expect(world.pending.contains(.cancel(stack: "shop")) == givesWay)
        guard givesWay else { return }
        world.carryOut(at: world.pending.count - 1)
        world.run(seconds: 1)
        #expect(world.running["shop"] == FollowWorld.commit(3) && world.notices.isEmpty)
        #expect(world.jobs.count == 3 && world.jobs[2].ReturnTo == world.jobs[1].ReturnTo)
    }
}
