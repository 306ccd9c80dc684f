import ClusterModel
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct HeldCommitTests {
    private let first = FollowWorld.commit(1)
    private let second = FollowWorld.commit(2)
    private let third = FollowWorld.commit(3)

    /// A stack that runs the first commit, and has met the second.
    private func world(_ prepare: (inout FollowWorld) -> Void) throws -> FollowWorld {
        var world = FollowWorld()
        prepare(&world)
        try world.follow()
        for number in 1...2 {
            world.serve(["main": number])
            world.run(seconds: 70)
        }
        return world
    }

    private func approve(_ commit: String, in world: inout FollowWorld) throws {
        try world.change { [now = world.now] in try $0.approve(commit, by: "bob", now: now) }
    }

    @Test func aHeldCommitNotifiesOnceAndWaitsForItsApprovalAcrossLeaders() throws {
        var world = try world { $0.faults[second] = .held }
        world.changeLeader()
        world.run(seconds: 3600)
        #expect(try world.view().State == .held && world.running["shop"] == first && world.jobs.count == 2)
        #expect(world.notices.map(\.cause) == ["held"])
        #expect(try world.view().Attempt?.Warnings == ["mind \(second)"])
        for wrong in [first, "", "000"] { #expect(throws: Failure.self) { try approve(wrong, in: &world) } }
        try approve(second, in: &world)
        try world.startChild()
        world.changeLeader()
        world.run(seconds: 10)
        #expect(try world.view().Deployed?.ApprovedBy == "bob" && world.running["shop"] == second)
    }

    @Test(arguments: [false, true])
    func anApprovalNeverPassesToANewerCommit(arrivesDuringFetch: Bool) throws {
        var world = try world { $0.faults = [second: .held, third: .held] }
        try approve(second, in: &world)
        if arrivesDuringFetch { try world.startChild() }
        world.serve(["main": 3])
        world.run(seconds: 70)
        try world.change { [now = world.now] in $0.requestPoll(deploys: true, now: now) }
        world.run(seconds: 70)
        #expect(try world.view().State == .held && world.view().Attempt?.Commit == third)
        #expect(world.running["shop"] == first)
        world.serve(["main": 4])
        world.run(seconds: 70)
        #expect(try world.view().State == .deployed && world.running["shop"] == FollowWorld.commit(4))
    }

    @Test func anUnchangedCommitKeepsTheRevisionUnlessADeploymentIsAskedFor() throws {
        var world = try world { $0.digests = [first: "same", second: "same", third: "same"] }
        let history = try #require(world["shop"]?.history)
        #expect(history.map(\.commit) == [second, first] && history[0].revision == history[1].revision)
        world.serve(["main": 3])
        try world.change { [now = world.now] in $0.requestPoll(deploys: true, now: now) }
        world.run(seconds: 10)
        #expect(world.jobs.map { $0.Baseline?.Digest } == [nil, "same", nil])
    }

    @Test func aRevertAfterAFailureIsDeployed() throws {
        var world = try world { ($0.digests, $0.faults) = ([first: "same", third: "same"], [second: .failed]) }
        world.serve(["main": 3])
        world.run(seconds: 70)
        #expect(world.jobs.last?.Commit == third && world.jobs.last?.Baseline?.Digest == nil)
    }
}
