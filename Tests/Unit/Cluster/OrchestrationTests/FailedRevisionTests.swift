import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Tasks of images whose name begins with `bad` crash, and those of `stuck` never start.
@Suite struct FailedRevisionTests {
    private var world: World
    private var random = SeededRandom(seed: 5)

    init() throws { world = try World(nodes: 1) }

    private var web: Service { get throws { try #require(world.tables.service(named: "web")) } }
    private var stack: RevisionHistory { RevisionHistory(ofStack: "shop", in: world.tables, now: world.now) }

    /// Makes the writes of `swarmctl stack deploy`, and lets the cluster work.
    private mutating func deploy(_ image: String, _ change: (inout ServiceSpec) -> Void = { _ in }) throws {
        var random = random
        let id = { RevisionID(using: &random) }
        try world.apply(stack.changes(in: world.tables, id: id))
        if let former = world.tables.service(named: "web") {
            let outcome = VersionOutcome(of: former, in: world.tables, now: world.now, isReplaced: true)
            try world.apply(RevisionHistory.changes(recording: outcome, of: former, in: world.tables, id: id))
            try world.update(former) {
                $0.task.container.image = image
                change(&$0)
            }
            try world.apply(RevisionHistory.changes(from: former, to: web, in: world.tables, now: world.now, id: id))
        } else {
            try world.service {
                $0.labels = [ClusterTask.stackLabel: "shop"]
                $0.task.container.image = image
                change(&$0)
            }
        }
        try world.apply(stack.changes(in: world.tables, id: id))
        self.random = random
        try work(failing: image.hasPrefix("bad") ? image : nil, hasAgents: image != "stuck")
    }

    private mutating func work(failing image: String?, hasAgents: Bool = true) throws {
        for _ in 0..<25 {
            for kind in ControlLoopKind.allCases { try world.run(kind) }
            if hasAgents { try world.playAgents(failing: image) }
            world.wait(.seconds(2))
        }
    }

    private func failed(_ history: RevisionHistory) -> [UInt64] {
        history.entries.filter { !$0.failed.isEmpty }.map(\.number)
    }

    private static let histories: [(String, [UInt64], UInt64?)] = [
        ("v1 v2", [], 1), ("v1 bad1 bad2", [2, 3], 1), ("v1 bad v2", [2], 1), ("v1 stuck bad", [2, 3], 1),
        ("v1 bad1 v2 bad2", [2, 4], 3), ("v1 bad v1", [2], nil), ("bad v1", [1], nil), ("bad1 bad2", [1, 2], 1),
    ]

    @Test(arguments: histories)
    mutating func aRollbackSkipsWhatFailed(images: String, marked: [UInt64], target: UInt64?) throws {
        for image in images.split(separator: " ") { try deploy(String(image)) }
        let web = try web
        let outcome = VersionOutcome(of: web, in: world.tables, now: world.now)
        for history in [stack, RevisionHistory(of: web, in: world.tables, outcome: outcome)] {
            #expect(failed(history) == marked)
            #expect((try? history.rollbackTarget(of: [web], "it").number) == target)
        }
    }

    @Test(arguments: [(2, 1), (3, 4)])
    mutating func aServiceThatStaysBrokenDoesNotUndoTheOthers(deployments: Int, target: Int) throws {
        for image in ["v1", "bad"] { try deploy(image) }
        var history = stack
        var other = try web.spec
        other.name = "worker"
        for number in 1...deployments {
            other.task.container.image = "v\(number)"
            history.note([try web.spec, other], since: world.now)
            history.entries[number + 1].failed = ["web"]
        }
        #expect(try history.rollbackTarget(of: [], "it").number == UInt64(target))
    }

    @Test mutating func aPreviousSpecThatNeverStartedIsSkipped() throws {
        for image in ["v1", "stuck", "v2"] { try deploy(image) }
        #expect(try RevisionHistory.substitute(forPreviousSpecOf: web, in: world.tables, now: world.now) == 1)
    }

    @Test(arguments: [("stuck", "v1"), ("v2", "v2")])
    mutating func anAutomaticRollbackReturnsToAVersionThatServed(second: String, target: String) throws {
        for image in ["v1", second] { try deploy(image) }
        let former = try web
        try world.update(former) { $0.task.container.image = "v3" }
        let kept = try web.keepingRollbackTarget(of: former, in: world.tables, now: world.now)
        #expect(kept.previousSpec?.task.container.image == target)
    }

    @Test mutating func anAutomaticRollbackMarksTheRevisionThatItLeft() throws {
        for image in ["v1", "bad1", "bad2"] { try deploy(image) { $0.update.failureAction = .rollback } }
        #expect(failed(stack) == [2, 4] && stack.entries.count == 5)
    }

    @Test mutating func aResumedUpdateThatCompletesLosesItsMark() throws {
        for image in ["v1", "bad"] { try deploy(image) }
        try world.apply(stack.changes(in: world.tables) { RevisionID(value: 1) })
        #expect(world.tables.revisions(of: .stack("shop")).last?.failed == ["web"])
        try world.update(web) { _ in }
        for _ in 0..<4 { try work(failing: nil) }
        try deploy("v2")
        #expect(failed(stack) == [])
    }

    @Test mutating func aFailedRestartMarksNothing() throws {
        for image in ["v1", "v2"] { try deploy(image) }
        try world.update(web) { $0.task.forceUpdate += 1 }
        try work(failing: "v2")
        #expect(try web.isUpdatePaused && failed(stack) == [])
    }
}
