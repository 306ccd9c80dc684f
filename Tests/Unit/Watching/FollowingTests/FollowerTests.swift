import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct FollowerTests {
    private var world = FollowWorld()

    private func commit(_ number: Int) -> String { FollowWorld.commit(number) }

    private mutating func deployFirst(_ adjust: (inout SourceSettings) -> Void = { _ in }) throws {
        world.serve(["main": 1])
        try world.follow("shop", adjust)
        world.run(seconds: 5)
        try #require(world.running["shop"] == commit(1))
    }

    private mutating func requestPoll(deploys: Bool = false) throws {
        try world.change { [now = world.now] in $0.requestPoll(deploys: deploys, now: now) }
    }

    @Test mutating func unchangedPollsWriteNothing() throws {
        try deployFirst()
        let (writes, polls) = (world.writes, world.polls)
        world.run(seconds: 600)
        #expect(world.writes == writes && world.polls == polls + 10 && world.jobs.count == 1)
        #expect(try world.view().State == .deployed)
    }

    @Test(arguments: [1, 2]) mutating func aRequestedPollShowsUntilItIsServed(head: Int) throws {
        try deployFirst()
        world.serve(["main": head])
        try requestPoll()
        #expect(try world.view().AwaitsPoll == true)
        world.run(seconds: 5)
        #expect(try world.view().AwaitsPoll == nil && world.running["shop"] == commit(head))
    }

    @Test mutating func aCommitWaitsForTheStartOfAStoppedStack() throws {
        try deployFirst()
        world.serve(["main": 2])
        for isStopped in [true, false] {
            var record = try #require(world.tables.stack(named: "shop"))
            record.stoppedAt = isStopped ? world.now : nil
            let isApplied = world.apply([.update(.stack(record), bySpec: false)])
            try #require(isApplied)
            world.run(seconds: 130)
            #expect(world.running["shop"] == commit(isStopped ? 1 : 2))
        }
    }

    @Test mutating func stacksOfOneRepositoryShareItsPolls() throws {
        world.serve(["main": 1])
        for name in ["a", "b", "c"] { try world.follow(name) { $0.URL = "git@git.example:shop.git" } }
        world.run(seconds: 5)
        #expect(world["c"]?.repository?.knownHosts == "host key" && world.running.count == 3)
        let polls = world.polls
        world.run(seconds: 600)
        #expect(world.polls == polls + 10)
    }

    @Test mutating func manyRepositoriesArePolledLessOften() throws {
        world.serve(["main": 1])
        for number in 1...20 { try world.follow("s\(number)") { $0.URL = "https://git.example/\(number)" } }
        world.run(seconds: 5)
        let polls = world.polls
        world.run(seconds: 400)
        #expect(world.polls - polls == 100)
    }

    @Test mutating func aFailedCommitIsTriedOnceAndNoticedOnce() throws {
        try deployFirst()
        world.faults[commit(2)] = .failed
        world.serve(["main": 2])
        world.run(seconds: 600)
        world.changeLeader()
        world.run(seconds: 600)
        #expect(world.jobs.count == 2 && world.running["shop"] == commit(1))
        #expect(world.notices.map(\.commit) == [commit(2)])
        let view = try world.view()
        #expect(view.State == .failed && view.Cause == "commit-failed" && view.Deployed?.Commit == commit(1))
        // A reset to the deployed commit needs no deployment.
        world.serve(["main": 1])
        world.run(seconds: 61)
        #expect(try world.view().State == .deployed && world.jobs.count == 2)
    }

    @Test mutating func aRequestDeploysAFailedCommitAgain() throws {
        try deployFirst()
        world.faults[commit(2)] = .failed
        world.serve(["main": 2])
        world.run(seconds: 61)
        world.faults = [:]
        try requestPoll(deploys: true)
        world.run(seconds: 600)
        #expect(world.running["shop"] == commit(2) && world.jobs.count == 3)
    }

    @Test mutating func aMissingImageIsAwaitedUntilTheLimitAndAgainAfterAWebhook() throws {
        try deployFirst()
        world.faults[commit(2)] = .waiting
        world.serve(["main": 2])
        world.run(seconds: 120)
        #expect(try world.view().State == .waiting && world.notices.isEmpty)
        world.run(seconds: 3 * 3600)
        #expect(try world.view().State == .failed && world.notices.count == 1)
        #expect(world.jobs.count == 1 + Int(FollowLimits.runsPerCommit))
        world.faults = [:]
        try requestPoll()
        world.run(seconds: 2)
        #expect(world.running["shop"] == commit(2))
    }

    @Test mutating func aServerThatIsAwayIsStoredOnceAndNoticedOnce() throws {
        try deployFirst()
        world.answer = .fault(.serverUnreachable, "away")
        world.run(seconds: 60)
        #expect(try world.view().State == .unreachable && world.notices.isEmpty)
        world.run(seconds: 60)
        let writes = world.writes
        world.answer = .fault(.serverUnreachable, "still away")
        world.run(seconds: 600)
        #expect(world.writes == writes && world.notices.map(\.cause) == ["server-unreachable"])
        world.serve(["other": 1])
        world.run(seconds: 61)
        #expect(try world.view().Cause == "branch-missing" && world.running["shop"] == commit(1))
        world.serve(["main": 1])
        world.run(seconds: 61)
        #expect(try world.view().State == .deployed && world.jobs.count == 1)
    }

    @Test mutating func aBranchThatMovesDuringARunIsNotDeployedTwice() throws {
        try deployFirst()
        world.serve(["main": 2])
        try requestPoll()
        try world.startChild()
        world.serve(["main": 3])
        world.run(seconds: 600)
        #expect(world["shop"]?.deployed?.commit == commit(3) && world.jobs.count == 2)
    }

    @Test mutating func aRollbackByHandEndsTheRunAndPausesUntilResumed() throws {
        try deployFirst()
        world.serve(["main": 2])
        try requestPoll()
        try world.startChild()
        try world.change { [now = world.now] in $0.noteRollback(to: 1, by: "ann", now: now) }
        world.pass()
        world.carryOut(at: try #require(world.pending.firstIndex(of: .cancel(stack: "shop"))))
        world.serve(["main": 1])
        world.run(seconds: 600)
        #expect(try world.view().Cause == "rolled-back" && world.jobs.count == 2)
        try world.change { [now = world.now] in $0.resume(now: now) }
        world.run(seconds: 2)
        #expect(try world.view().State == .deployed && world.jobs.count == 3)
    }

    @Test mutating func previewsComeAndGoWithTheirBranchesWithinTheLimit() throws {
        try deployFirst {
            ($0.Previews, $0.PreviewDomain, $0.PreviewLimit) = (["f*"], "pre.example", 2)
            $0.Variables = ["PASSWORD": "production's"]
        }
        world.serve(["main": 1, "f/A": 2, "f/a": 3, "f/z": 4, "other": 5])
        world.run(seconds: 61)
        let second = "shop--" + PreviewName.slugs(of: "f/a")[1]
        #expect(world.running == ["shop": commit(1), "shop--f-a": commit(2), second: commit(3)])
        #expect(world["shop"]?.skippedPreviews == ["f/z: the limit of 2 previews is reached"])
        let job = try #require(world.jobs.first { $0.Stack == "shop--f-a" })
        #expect(job.Preview?.Of == "shop" && job.Preview?.Host == "f-a.pre.example")
        #expect(job.Preview?.Secrets == [] && job.Variables == [:])
        world.answer = .fault(.serverUnreachable, "away")
        world.run(seconds: 600)
        #expect(world.running.count == 3)
        world.serve(["main": 1, "f/a": 3, "f/z": 4])
        world.run(seconds: 61)
        #expect(world.running == ["shop": commit(1), second: commit(3), "shop--f-z": commit(4)])
        try world.change { $0 = StackSource() }
        world.run(seconds: 1)
        #expect(world.running == ["shop": commit(1)] && world.tables.stacks.count == 1)
    }

    @Test(arguments: [false, true])
    mutating func previewsThatHangDoNotHoldProductionUp(areEnding: Bool) throws {
        try deployFirst { $0.Previews = ["f/*"] }
        world.serve(["main": 1, "f/a": 2, "f/b": 2, "f/c": 2])
        if areEnding {
            world.run(seconds: 61)
            world.serve(["main": 1])
        }
        func pollWithoutEndingChildren() throws -> [String] {
            try requestPoll()
            for _ in 0..<10 {
                world.now = world.now + .seconds(1)
                world.pass()
                while let index = world.pending.firstIndex(where: { $0.child == nil }) { world.carryOut(at: index) }
            }
            return world.pending.compactMap(\.child)
        }
        let hanging = try pollWithoutEndingChildren()
        #expect(hanging.count == FollowLimits.concurrentRuns)
        world.serve(areEnding ? ["main": 3] : ["main": 3, "f/a": 2, "f/b": 2, "f/c": 2])
        let running = try pollWithoutEndingChildren()
        #expect(running == hanging + ["shop"])
    }

    @Test mutating func aPreviewNeverTakesAnotherStacksName() throws {
        var spec = ServiceSpec(name: "shop--f_web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        spec.labels[ClusterTask.stackLabel] = "shop--f"
        let isApplied = world.apply([.create(.service(Service(id: ServiceID(value: 1), spec: spec)))])
        try #require(isApplied)
        try deployFirst { $0.Previews = ["f"] }
        world.serve(["main": 1, "f": 2])
        world.run(seconds: 61)
        let slug = PreviewName.slugs(of: "f")[1]
        #expect(world["shop--f"] == nil && world["shop--" + slug]?.host == slug + ".shop.localhost")
    }

    @Test mutating func aBranchDoesNotGetAHostThatAnotherStackIsAllowed() throws {
        var other = StackRecord(id: StackID(value: 999), name: "other")
        other.policy = StackPolicy()
        other.policy?.entries = [StackPolicy.Entry(kind: "host", value: "login.shop.example")]
        let isApplied = world.apply([.create(.stack(other))])
        try #require(isApplied)
        try deployFirst { ($0.Previews, $0.PreviewDomain) = (["*"], "shop.example") }
        world.serve(["main": 1, "login": 2])
        world.run(seconds: 61)
        let slug = PreviewName.slugs(of: "login")[1]
        #expect(world.jobs.compactMap(\.Preview?.Host) == [slug + ".shop.example"])
    }

    @Test mutating func aLabelledManagerThatIsNotDownHasTheDuty() throws {
        let ids = [NodeID(value: 1), NodeID(value: 2)]
        for (index, id) in ids.enumerated() {
            let labels = index == 1 ? [CommitJob.builderLabel: "true"] : [:]
            var node = Node(
                id: id, spec: NodeSpec(labels: labels, role: .manager), description: nil,
                status: NodeStatus(state: .ready))
            node.manager = ManagerStatus(raftID: UInt64(index + 1), address: "192.0.2.\(index + 1):2377")
            _ = world.apply([.create(.node(node))])
        }
        #expect(ids.map { Follower.isDuty(of: $0, isLeader: $0 == ids[0], in: world.tables) } == [false, true])
        _ = world.apply([.observeNode(ids[1], NodeStatus(state: .down), nil)])
        #expect(ids.map { Follower.isDuty(of: $0, isLeader: $0 == ids[0], in: world.tables) } == [true, false])
    }

    @Test(arguments: [false, true]) mutating func aLabelledManagerWithASoundDiskComesFirst(areAllFull: Bool) {
        let ids = [NodeID(value: 1), NodeID(value: 2)]
        for (index, id) in ids.enumerated() {
            var description = NodeDescription(
                hostname: "m\(index)", resources: Resources(), engineVersion: EngineVersion.current.description)
            if index == 0 || areAllFull { description.conditions = [NodeCondition(kind: .disk)] }
            var node = Node(
                id: id, spec: NodeSpec(labels: [CommitJob.builderLabel: "true"], role: .manager),
                description: description, status: NodeStatus(state: .ready))
            node.manager = ManagerStatus(raftID: UInt64(index + 1), address: "192.0.2.\(index + 1):2377")
            _ = world.apply([.create(.node(node))])
        }
        #expect(ids.map { Follower.isDuty(of: $0, isLeader: false, in: world.tables) } == [areAllFull, !areAllFull])
    }

    /// The leader may change before and after each write, poll and child, and writes may be lost or arrive late.
    @Test(arguments: 0..<200 as Range<UInt64>)
    mutating func changesOfLeaderAtEveryStepEndWithAWholeStack(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        try deployFirst { ($0.Previews, $0.PreviewDomain) = (["f"], "pre.example") }
        var heads = ["main": 1]
        for step in 2..<150 {
            if step % 4 == 0 { world.faults[commit(step)] = .failed }
            switch Int.random(in: 0..<12, using: &random) {
            case 0: world.changeLeader(keepingWrites: Bool.random(using: &random))
            case 1:
                heads["main"] = Int.random(in: 0..<4, using: &random) == 0 ? 1 : step
                heads["f"] = Bool.random(using: &random) ? step : nil
                try requestPoll()
            case 2: world.deployInPart()
            default:
                // The shell completes or gives up a pass's writes before the next pass.
                let write = world.pending.firstIndex { if case .write = $0 { true } else { false } }
                if let write, Int.random(in: 0..<8, using: &random) == 0 {
                    world.pending.remove(at: write)
                } else if let index = write ?? world.pending.indices.randomElement(using: &random) {
                    world.carryOut(at: index)
                }
                if write == nil { world.pass() }
            }
            world.serve(heads)
            world.now = world.now + .seconds(1)
        }
        world.run(seconds: 1200)
        #expect(Set(world.tables.stacks.sorted.map(\.name)) == (heads["f"] == nil ? ["shop"] : ["shop", "shop--f"]))
        #expect(heads["f"] != nil || world.running["shop--f"] == nil)
        for (branch, number) in heads {
            let stack = branch == "main" ? "shop" : "shop--f"
            let source = try #require(world[stack])
            let isGood = world.faults[commit(number)] == nil
            #expect(source.returnRevision == nil && source.pendingNotice == nil)
            #expect(world.running[stack] ?? "" == source.deployed?.commit ?? "")
            #expect((isGood ? source.deployed : source.attempt)?.commit == commit(number))
            #expect(try world.view(stack).State == (isGood ? .deployed : .failed))
        }
    }
}

extension Follower.Directive {
    /// The stack that a deployment or a removal is for.
    fileprivate var child: String? {
        switch self {
        case .deploy(let job, _): job.Stack
        case .remove(let stack): stack
        case .write, .poll, .cancel, .notify: nil
        }
    }
}
