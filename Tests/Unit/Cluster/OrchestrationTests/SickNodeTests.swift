import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration
@testable import Placing

/// Nodes with conditions, and nodes that reject tasks. Of equal nodes, the scheduler takes the first.
@Suite struct SickNodeTests {
    enum Handover: CaseIterable { case update, drain, rebalance }

    private static let network = NetworkID(value: 77)
    private var test: TransferWorld

    init() throws {
        test = try TransferWorld()
        try test.apply([.create(.network(Network(id: Self.network, spec: NetworkSpec(name: "net"))))])
    }

    @Test(arguments: [1, 0] as [UInt64])
    func theReplicaThatFillsADiskIsUpdatedFirstAndAlone(parallelism: UInt64) throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: .replicated(3)) { $0.update.parallelism = parallelism }
        func pass() throws {
            world.wait(.seconds(1))
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling)
            try world.playAgents()
        }
        func updated() -> [UInt64] { world.active(web).filter { $0.spec.container.image == "v2" }.map(\.slot).sorted() }
        for _ in 0..<3 { try pass() }
        let node = try #require(world.tables.nodes[world.nodeIDs[0]])
        let filler = try #require(world.active(web).first { $0.slot == 2 })
        var condition = NodeCondition(kind: .disk)
        condition.diskUsers = [DiskUser(task: filler.id, name: filler.name, bytes: 1 << 30, inodes: 1)]
        var description = node.description
        description?.conditions = [condition]
        try world.apply([.observeNode(node.id, node.status, description)])
        try world.update(web) { $0.task.container.image = "v2" }
        try pass()
        #expect(updated() == [2])
        for _ in 0..<20 { try pass() }
        #expect(updated() == [1, 2, 3])
    }

    private mutating func report(_ kinds: [NodeCondition.Kind], on indexes: Int..., isRecovering: Bool = false) throws {
        for index in indexes {
            let node = try test.node(index)
            let peers = test.ids.filter { $0 != node.id }
            var description = node.description
            description?.conditions = kinds.map { NodeCondition(kind: $0, silentPeers: peers) }
            for place in kinds.indices { description?.conditions[place].isRecovering = isRecovering }
            try test.apply([.observeNode(node.id, node.status, description)])
        }
    }

    /// Starts a service that is in an overlay network, and updates start-first.
    private mutating func deploy(
        _ mode: ServiceMode = .replicated(1), _ change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> Service {
        let id = ServiceID(value: UInt128(1_000 + test.world.index))
        var spec = ServiceSpec(
            name: "web\(test.world.index)", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: mode)
        spec.task.networks = [NetworkAttachmentSpec(network: Self.network)]
        spec.update = UpdateConfig(monitor: .seconds(5), order: .startFirst)
        change(&spec)
        let service = mode.isJob ? ServiceUpdates.created(id, spec, now: test.world.now) : Service(id: id, spec: spec)
        try test.apply([.create(.service(service))])
        try test.play(for: 1)
        return service
    }

    private mutating func update(_ service: Service, seconds: Int) throws {
        try test.update(service) { $0.task.container.image = "v2" }
        try test.play(for: seconds)
    }

    private func places(_ service: Service) -> [Int] { test.places(service).compactMap { $0 }.sorted() }
    private func state(_ service: Service) -> UpdateState? { test.tables.services[service.id]?.update?.state }

    @Test(arguments: NodeCondition.Kind.known, [false, true])
    mutating func onlyConditionsThatMatterToATaskCount(kind: NodeCondition.Kind, usesOverlay: Bool) throws {
        try report([kind], on: 0)
        let web = try deploy(.replicated(6)) { if !usesOverlay { $0.task.networks = [] } }
        let harmless: [NodeCondition.Kind] =
            [.proxy, .clock, .address, .moved, .images] + (usesOverlay ? [] : [.overlay, .networkProcess])
        let expected = harmless.contains(kind) ? [0, 0, 1, 1, 2, 2] : [1, 1, 1, 2, 2, 2]
        #expect(places(web) == expected)
    }

    @Test mutating func healthComesBeforeSpreadPreferences() throws {
        try report([.disk], on: 0)
        let web = try deploy(.replicated(4)) { $0.task.placement.spread = ["node.hostname"] }
        #expect(places(web) == [1, 1, 2, 2])
    }

    @Test mutating func sickNodesKeepTheirTasksAndTakeThoseThatFitNowhereElse() throws {
        let web = try deploy(.replicated(3))
        try report([.disk, .overlay], on: 0)
        let global = try deploy(.global)
        let limited = try deploy(.replicated(3)) { $0.task.placement.maxReplicasPerNode = 1 }
        try report([.disk, .overlay], on: 1, 2)
        let late = try deploy(.replicated(3))
        for service in [web, global, limited, late] { #expect(places(service) == [0, 1, 2]) }
    }

    @Test mutating func peersThatAreDownDoNotCutANodeOff() throws {
        try report([.overlay], on: 0)
        let node = try test.node(0)
        #expect(test.tables.isCutOff(node))
        for index in [1, 2] { try test.set(index, isDown: true) }
        #expect(!test.tables.isCutOff(node))
    }

    @Test mutating func jobsAvoidANodeThatHasRejectedAJobWhichIsGone() throws {
        test.rejecting = [0]
        var found: [[Int]] = []
        for _ in 0..<3 {
            let job = try deploy(.replicatedJob(completions: 1, concurrent: 1)) { $0.task.restart.condition = .none }
            found.append(places(job))
            try test.apply([.delete(.service(job.id), version: nil)])
            try test.play(for: 1)
        }
        #expect(found == [[], [1], [1]])
    }

    @Test mutating func aNightlyJobAvoidsTheNodeThatRejectedItYesterday() throws {
        test.rejecting = [0]
        let job = try deploy(.replicatedJob(completions: 1, concurrent: 1)) { $0.task.restart.condition = .none }
        #expect(places(job).isEmpty)
        test.world.wait(.seconds(86_400))
        try update(job, seconds: 1)
        #expect(places(job) == [1])
    }

    /// Begins to move a task from the first node to the second.
    private mutating func begin(_ handover: Handover) throws -> Service {
        for index in [1, 2] { try test.set(index, .pause) }
        let web = try deploy(.replicated(handover == .rebalance ? 2 : 1))
        for index in [1, 2] { try test.set(index, .active) }
        switch handover {
        case .update: try test.update(web) { $0.task.container.image = "v2" }
        case .drain: try test.set(0, .drain)
        case .rebalance:
            var service = try test.world.stored(web)
            service.rebalance = Rebalance(startedAt: test.world.now, message: "")
            try test.apply([.update(.service(service), bySpec: false)])
        }
        try test.play(for: 1)
        try #require(Set(places(web)) == [0, 1])
        return web
    }

    @Test(arguments: Handover.allCases)
    mutating func aHandoverWaitsForARoundTripOfTheSuccessorsNode(handover: Handover) throws {
        test.schedule.reach = ReachChecks(isEnabled: true)
        let web = try begin(handover)
        let (both, ids) = (places(web), test.ids)
        try test.play(for: 20)
        let now = test.world.now
        let questions = test.schedule.reach.takeQuestions(now: now)
        try #require(questions.map(\.node) == [ids[1]])
        test.schedule.reach.onAnswer(questions[0].number, of: ids[0])
        test.schedule.reach.onAnswer(questions[0].number - 1, of: ids[1])
        try test.play()
        #expect(places(web) == both)
        test.schedule.reach.onAnswer(questions[0].number, of: ids[1])
        try test.play()
        #expect(places(web) == Array(both.dropFirst()))
    }

    /// The tasks' ids differ with the number of earlier services.
    @Test(arguments: 0..<8) mutating func aDrainThatIsUndoneKeepsThePredecessor(earlier: Int) throws {
        test.schedule.reach = ReachChecks(isEnabled: true)
        for _ in 0..<earlier { _ = try deploy(.global) }
        let web = try begin(.drain)
        try test.play(for: 5)
        try test.set(0, .active)
        try test.play(for: 1)
        #expect(places(web) == [0])
    }

    @Test(arguments: [Handover.update, .drain])
    mutating func noTimeLimitGivesUpATaskWhoseSuccessorFitsOnlyANodeThatIsCutOff(handover: Handover) throws {
        let web = try deploy { $0.update.failureAction = .continue }
        try test.set(2, .pause)
        try report([.overlay], on: 1)
        try test.set(0, handover == .drain ? .drain : .pause)
        if handover == .update { try update(web, seconds: 0) }
        try test.play(for: 300, step: 10)
        let errors = test.world.active(web).map(\.status.error).joined()
        #expect(errors.hasSuffix("; the old task runs on"))
        #expect(places(web) == [0])
        try report([], on: 1)
        try test.play(for: 1)
        #expect(places(web) == [0, 1])
        try test.play(for: 10)
        #expect(places(web) == [1])
    }

    @Test mutating func aNodeThatAnswersAgainGetsItsShareAtOnce() throws {
        try report([.networkProcess, .overlay], on: 0, isRecovering: true)
        let web = try deploy(.replicated(3))
        #expect(places(web) == [0, 1, 2])
    }

    @Test(arguments: Handover.allCases)
    mutating func aSuccessorWhoseNodeIsCutOffIsPlacedAnew(handover: Handover) throws {
        let web = try begin(handover)
        try report([.overlay], on: 1)
        try test.play(for: 20)
        let expected = handover == .rebalance ? [0, 2] : [2]
        #expect(places(web) == expected)
    }

    @Test(arguments: [false, true]) mutating func anUpdateWaitsIfOnlyNodesThatAreCutOffFit(heals: Bool) throws {
        let web = try deploy()
        for index in [0, 2] { try test.set(index, .pause) }
        try report([.overlay], on: 1)
        try update(web, seconds: 20)
        let errors = test.world.active(web).map(\.status.error).joined()
        #expect(errors.hasSuffix("1 node not reachable through the overlay network); the old task runs on"))
        if heals { try report([], on: 1) }
        try test.play(for: 120, step: 10)
        let expected: UpdateState = heals ? .completed : .paused
        #expect(state(web) == expected)
        #expect(places(web) == [heals ? 1 : 0])
    }

    @Test(arguments: [false, true]) mutating func anUpdateStaysOnItsNodeIfAllAreCutOff(isKnownBefore: Bool) throws {
        let web = try deploy()
        if isKnownBefore { try report([.overlay], on: 0, 1, 2) }
        try update(web, seconds: 1)
        try report([.overlay], on: 0, 1, 2)
        try test.play(for: 20)
        #expect(places(web) == [0] && state(web) == .completed)
    }

    @Test mutating func anUpdateStopsFirstIfOnlyANodeThatIsCutOffIsBelowTheLimit() throws {
        let web = try deploy(.replicated(2)) { $0.task.placement.maxReplicasPerNode = 1 }
        try report([.overlay], on: 2)
        try update(web, seconds: 30)
        #expect(places(web) == [0, 1] && state(web) == .completed)
    }

    @Test mutating func scalingDownKeepsTheReplicasThatClientsReach() throws {
        let web = try deploy(.replicated(3))
        try report([.overlay], on: 0)
        try test.update(web) { $0.mode = .replicated(2) }
        try test.play()
        #expect(places(web) == [1, 2])
    }

    @Test mutating func aTaskStaysWithItsVolumeAndADrainMovesItToAHealthyNode() throws {
        let db = try test.deploy()
        try report([.disk], on: 0, 1)
        try update(db, seconds: 10)
        #expect(places(db) == [0])
        try test.set(0, .drain)
        try test.play(for: 10)
        #expect(places(db) == [2])
    }

    @Test mutating func aStandbyCopyGoesToAHealthyNodeAndADrainAvoidsItOnceItIsSick() throws {
        try report([.disk], on: 1)
        let db = try test.deploy("db", [TransferWorld.mount("data", [Standby.label: "30s"])])
        #expect(test.tables.transfers.map(\.target) == [test.ids[2]])
        try report([], on: 1)
        try report([.readOnly], on: 2)
        try test.set(0, .drain)
        try test.play(for: 10)
        #expect(places(db) == [1])
    }
}
