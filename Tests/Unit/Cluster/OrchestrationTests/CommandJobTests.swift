import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// The leader's part of `service run` with a command.
@Suite struct CommandJobTests {
    private var world: World
    private let web: Service
    private let job: Service
    private var loop = JobsLoop(zones: { _ in .utc })
    private var random = SeededRandom(seed: 7)

    init() throws {
        var world = try World(nodes: 1)
        let web = try world.service("web", mode: .replicated(1))
        let job = try CommandJob(["sh"]).job(ServiceID(value: 77_777), for: web, in: world.tables, now: world.now).job
        try world.create(.service(job))
        (self.world, self.web, self.job) = (world, web, job)
    }

    private mutating func isKept(after seconds: Int) throws -> Bool {
        world.wait(.seconds(seconds))
        for transaction in loop.run(world.tables, changes: nil, now: world.now, random: &random).transactions {
            try world.apply(transaction.changes)
        }
        return world.tables.services[job.id] != nil
    }

    @Test mutating func lastsFromItsLastRenewal() throws {
        var kept = [try isKept(after: 0), try isKept(after: 19)]
        var renewed = try world.stored(job)
        renewed.job?.lease?.renewals += 1
        try world.apply([.update(.service(renewed), bySpec: false)])
        for seconds in [0, 19, 1] { kept.append(try isKept(after: seconds)) }
        #expect(kept == [true, true, true, true, false])
    }

    @Test mutating func neitherANewLeaderNorAClockJumpEndsIt() throws {
        var kept = [try isKept(after: 3600)]
        loop.steadySince = world.now + .seconds(3600)
        for seconds in [3600, 19, 1] { kept.append(try isKept(after: seconds)) }
        #expect(kept == [true, true, true, false])
    }

    @Test mutating func endsWithItsService() throws {
        try world.apply([.delete(.service(web.id), version: nil)])
        let kept = try isKept(after: 0)
        #expect(!kept)
    }
}
