import ClusterModel
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct ImageRequestTests {
    private var world = FollowWorld()

    private mutating func push(_ number: Int) {
        world.serve(["main": number])
        world.run(seconds: 70)
    }

    private mutating func sync() throws {
        try world.change { [now = world.now] in $0.requestSync(deploys: true, now: now) }
    }

    @Test mutating func onlyTheRunOfASyncTakesTheNewestImages() throws {
        try world.follow()
        push(1)
        try sync()
        world.changeLeader()
        world.run(seconds: 70)
        // A changed variable asks like this.
        try world.change { [now = world.now] in $0.requestPoll(deploys: true, now: now) }
        world.run(seconds: 70)
        push(2)
        #expect(world.jobs.map { $0.TakesNewestImages == true } == [false, true, false, false])
    }

    @Test mutating func aFailedSyncLeavesNoRequestToLaterCommits() throws {
        try world.follow()
        push(1)
        world.faults[FollowWorld.commit(1)] = .failed
        try sync()
        world.run(seconds: 70)
        push(2)
        #expect(world.jobs.map { $0.TakesNewestImages == true } == [false, true, false])
        #expect(world.running["shop"] == FollowWorld.commit(2))
    }
}
