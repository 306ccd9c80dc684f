import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct RestartAttemptTests {
    /// Ends the first slot's task once per letter: it `f`ails, is `l`ost, or stops at a `s`hutdown or when `u`nheard.
    ///
    /// - Returns: the number of restarts.
    private func end(_ ends: String, of service: Service, in world: inout World) throws -> Int {
        let causes: [Character: TaskCause] = ["l": .containerLost, "s": .machineShutdown, "u": .managersUnreachable]
        for (count, letter) in ends.enumerated() {
            world.wait(.seconds(120))
            let task = try #require(world.active(service).first { $0.slot == 1 })
            var status = TaskStatus(state: "fl".contains(letter) ? .failed : .shutdown, timestamp: world.now)
            status.cause = causes[letter] ?? .nonZeroExit
            try world.apply([.observeTask(task.id, status)])
            if try world.run(.restarts).transactions.isEmpty { return count }
        }
        return ends.count
    }

    @Test(arguments: [("fff", 2), ("lllll", 5), ("lllfff", 5), ("flflf", 4), ("ffsf", 3), ("ffuf", 3)], [0, 3600])
    func aLostMachineUsesUpNoAttempt(row: (String, Int), window: Int) throws {
        var world = try World()
        let web = try world.service {
            $0.task.restart = RestartPolicy(condition: .onFailure, maxAttempts: 2, window: .seconds(window))
        }
        try world.run(.replicas)
        let restarts = try end(row.0, of: web, in: &world)
        #expect(restarts == row.1)
        #expect(world.tables.exhaustedTasks(of: web)?.isEmpty == (restarts == row.0.count))
    }

    @Test func aLostTaskThatIsNeverRestartedStaysEnded() throws {
        var world = try World()
        let web = try world.service { $0.task.restart = RestartPolicy(condition: .none, maxAttempts: 2) }
        try world.run(.replicas)
        let restarts = try end("l", of: web, in: &world)
        #expect(restarts == 0 && web.revived(in: world.tables) == web)
    }

    @Test func anUpdateGivesNewAttemptsAndKeepsRunningTasks() throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: .replicated(2)) { $0.task.restart.maxAttempts = 2 }
        let running = try world.task(of: web, slot: 2, on: world.tables.nodes.sorted.first?.id, .running)
        try world.run(.replicas)
        #expect(web.revived(in: world.tables) == web)
        for _ in 0..<2 {
            let restarts = try end("fff", of: web, in: &world)
            #expect(restarts == 2)
            let revived = try world.stored(web).revived(in: world.tables)
            try world.apply([.update(.service(revived), bySpec: true)])
            try world.settle(.updates, .restarts)
            #expect(world.active(web).count { !$0.status.state.isTerminal } == 2)
            #expect(try world.stored(running).desiredState == .running)
        }
    }
}
