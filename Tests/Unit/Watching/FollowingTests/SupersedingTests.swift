import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct SupersedingTests {
    struct Case: Sendable {
        var phase = StoredDeployment.Phase.watching
        var turn = StoredDeployment.Turn.released
        var task = TaskState.starting
        var seconds = 40
        var isPaused = false
        var givesWay: Bool
    }

    /// A stack whose second commit has written its service, and has one task.
    private func world(_ situation: Case) throws -> FollowWorld {
        var world = FollowWorld()
        try world.follow()
        world.serve(["main": 1])
        world.run(seconds: 10)
        world.serve(["main": 2])
        try world.change { [now = world.now] in $0.requestPoll(deploys: false, now: now) }
        try world.startChild()
        world.deployInPart()
        let spec = ServiceSpec(name: "shop_web", task: TaskSpec(container: ContainerSpec(image: "v2")))
        let service = Service(id: ServiceID(value: 901), spec: spec)
        var task = ClusterTask(
            id: TaskID(value: 902), serviceID: service.id, slot: 1, name: "shop_web.1", serviceName: spec.name,
            serviceVersion: 0, spec: spec.task)
        task.status = TaskStatus(state: situation.task, timestamp: world.now, isServing: situation.task == .running)
        var record = StoredDeployment(
            id: DeploymentID(value: 900), stack: "shop", author: Author(name: "git", commit: FollowWorld.commit(2)))
        (record.phase, record.turn, record.since) = (situation.phase, situation.turn, world.now)
        record.changes = [StoredDeployment.ServiceChange(spec.name, to: spec)]
        let isStored = world.apply([.create(.deployment(record)), .create(.service(service)), .create(.task(task))])
        try #require(isStored)
        if situation.isPaused { try world.change { $0.pause = SourceFault(.pausedByUser, "", since: .zero) } }
        return world
    }

    static let situations = [
        Case(givesWay: true), Case(phase: .applying, givesWay: true), Case(task: .failed, seconds: 2, givesWay: true),
        Case(seconds: 2, givesWay: false), Case(task: .running, givesWay: false),
        Case(phase: .applying, turn: .held, givesWay: false), Case(phase: .preparing, givesWay: false),
        Case(isPaused: true, givesWay: false),
    ]

    @Test(arguments: situations)
    func aNewerCommitEndsOnlyADeploymentWhoseTasksDoNotComeUp(_ situation: Case) throws {
        var world = try world(situation)
        world.serve(["main": 3])
        try world.change { [now = world.now] in $0.requestPoll(deploys: false, now: now) }
        world.now = world.now + .seconds(situation.seconds)
        world.pass()
        world.carryOut(at: world.pending.count - 1)
        world.pass()
        #expect(world.pending.contains(.cancel(stack: "shop")) == situation.givesWay)
        guard situation.givesWay else { return }
        world.carryOut(at: world.pending.count - 1)
        world.run(seconds: 1)
        #expect(world.running["shop"] == FollowWorld.commit(3) && world.notices.isEmpty)
        #expect(world.jobs.count == 3 && world.jobs[2].ReturnTo == world.jobs[1].ReturnTo)
    }

    @Test(arguments: situations.filter { !$0.isPaused })
    func aPushTakesOverLikeANewerCommit(_ situation: Case) throws {
        let world = try world(situation)
        func push(_ id: UInt128, commit: Int) -> PushUpdate {
            PushUpdate(
                ID: "\(DeploymentID(value: id))", Branch: "main", Commit: FollowWorld.commit(commit), Author: "",
                Subject: "")
        }
        var (source, broken) = (StackSource(), push(900, commit: 2))
        let (tables, now) = (world.tables, world.now + .seconds(situation.seconds))
        try source.apply(broken, by: "ann", revision: 3, in: tables, now: now)
        #expect(throws: Failure.self) { try source.check(push(1, commit: 2), in: tables, now: now) }
        let mend: Void? = try? source.apply(push(1, commit: 3), by: "bob", revision: 4, in: tables, now: now)
        #expect((mend != nil) == situation.givesWay && source.returnRevision == 3)
        broken.HasLease = true
        let renewal: Void? = try? source.check(broken, in: tables, now: now + .seconds(3600))
        #expect((renewal == nil) == situation.givesWay)
    }

    /// Stores the deployment of a run as the leader has it.
    private func store(_ id: String?, in world: inout FollowWorld, _ change: (inout StoredDeployment) -> Void) throws {
        let id = try #require(id.flatMap { DeploymentID($0) })
        let stored = world.tables.deployments[id]
        var record =
            stored
            ?? StoredDeployment(id: id, stack: "shop", author: Author(name: "git", commit: FollowWorld.commit(2)))
        (record.hasPlan, record.phase) = (true, .applying)
        change(&record)
        let isStored = world.apply([
            stored == nil ? .create(.deployment(record)) : .update(.deployment(record), bySpec: false)
        ])
        try #require(isStored)
    }

    @Test(arguments: [nil, DeploymentCause.tasksFailed])
    func aNewLeaderWaitsForASubmittedCommitAndRepeatsNoFailure(cause: DeploymentCause?) throws {
        var world = FollowWorld()
        try world.follow()
        world.serve(["main": 2])
        try world.startChild()
        let id = world.jobs[0].ID
        try store(id, in: &world) { _ in }
        world.changeLeader()
        world.run(seconds: 100)
        #expect(try world.view().State == .deploying && world.jobs.count == 1)
        try store(id, in: &world) { [now = world.now] in $0.finish(cause, "why", now: now) }
        world.run(seconds: 100)
        #expect(try world.view().State == (cause == nil ? .deployed : .failed))
        #expect(world.jobs.count == (cause == nil ? 2 : 1) && world.notices.count == (cause == nil ? 0 : 1))
    }

    @Test(arguments: [(nil, SourceView.Phase.deployed), (DeploymentCause.timedOut, .failed)])
    func aPushWhoseProcessIsGoneHasTheOutcomeOfItsDeployment(cause: DeploymentCause?, state: SourceView.Phase) throws {
        var (world, source) = (FollowWorld(), StackSource())
        var push = PushUpdate(
            ID: "\(DeploymentID(value: 1))", Branch: "main", Commit: FollowWorld.commit(2), Author: "", Subject: "")
        try source.apply(push, by: "ann", revision: 3, in: world.tables, now: world.now)
        try store(push.ID, in: &world) { _ in }
        let (id, now) = (push.ID, world.now + .seconds(3600))
        push.ID = "another"
        #expect(throws: Failure.self) {
            try source.settled(in: world.tables, now: now).check(push, in: world.tables, now: now)
        }
        try store(id, in: &world) { $0.finish(cause, "why", now: now) }
        let settled = source.settled(in: world.tables, now: now)
        try settled.check(push, in: world.tables, now: now)
        let view = SourceView(stack: "shop", settled, production: nil, drift: [], now: now)
        #expect(view.State == state && view.Why == cause.map { _ in "why" } && settled.returnRevision == nil)
    }

    @Test func aFailureDoesNotUndoAnInterruptedCommitThatHasSucceeded() throws {
        var world = try world(Case(phase: .succeeded, task: .running, givesWay: false))
        world.running["shop"] = FollowWorld.commit(2)
        world.changeLeader()
        world.faults[FollowWorld.commit(3)] = .failed
        world.serve(["main": 3])
        world.run(seconds: 10)
        #expect(try world.view().State == .failed && world.running["shop"] == FollowWorld.commit(2))
    }
}
