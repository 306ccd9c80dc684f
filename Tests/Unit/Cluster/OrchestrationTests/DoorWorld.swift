import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import Orchestration

/// A cluster with two entry nodes and the service `web`, whose loops keep their memory as a leader's do.
struct DoorWorld {
    static let ingress = Network(
        id: NetworkID(value: 502),
        spec: NetworkSpec(name: "ingress", subnet: IPv4Network("10.3.0.0/24"), isIngress: true))

    var world: World
    let web: Service
    /// Tasks of this image fail at their start.
    var failing: String?
    private var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)

    init(replicas: UInt64, _ labels: [String: String]) throws {
        world = try World()
        for name in ["n1", "n2"] {
            let node = try world.node(name, labels: [FrontDoor.entryLabel: "true"])
            var description = try #require(node.description)
            description.frontDoor = DoorStatus(isServing: true)
            try world.apply([.observeNode(node.id, node.status, description)])
        }
        try world.create(.network(DoorWorld.ingress))
        web = try world.service(mode: .replicated(replicas)) {
            $0.labels = labels.merging([HTTPRoute.label: "shop.test"]) { own, _ in own }
            $0.task.httpPorts = [80]
        }
        try settle()
    }

    var service: Service { get throws { try world.stored(web) } }

    /// The images of the active tasks, sorted, with `?` for canaries.
    var images: [String] { world.active(web).map { $0.spec.container.image + ($0.isCanary ? "?" : "") }.sorted() }

    mutating func changeLeader() { schedule = LoopSchedule(hostRoutes: [], mtu: 1398) }

    mutating func update(_ change: (inout ServiceSpec) -> Void) throws {
        try world.update(web, change: change)
        try settle()
    }

    /// Runs the loops and the agents until nothing changes.
    mutating func settle() throws {
        for _ in 0..<50 {
            let before = world.index
            schedule.onChanges(nil)
            schedule.beginPass()
            let instant = Instant(nanoseconds: 0)
            while let work = schedule.work(world.tables, now: world.now, instant: instant, random: &world.random) {
                for transaction in work.transactions { try world.apply(transaction.changes) }
                schedule.onOutcomes(of: work, refused: 0, at: instant)
            }
            try world.playAgents(failing: failing)
            if world.index == before { return }
        }
        Issue.record("loops do not come to rest")
    }

    /// Lets time pass, in which each of the first `nodes` entry nodes reports this traffic again and again.
    mutating func pass(seconds: Int, _ traffic: ServiceTraffic? = nil, nodes: Int = 2) throws {
        for _ in 0..<seconds / 2 {
            world.wait(.seconds(2))
            let report = DoorTraffic(period: .seconds(2), services: traffic.map { [$0] } ?? [])
            for node in world.nodeIDs.prefix(nodes) { schedule.take(report, of: node, at: world.now) }
            try settle()
        }
    }

    /// The message with which a change is refused; empty if it is accepted.
    func refusal(_ change: (inout ServiceSpec) -> Void) -> String {
        var spec = web.spec
        change(&spec)
        do throws(Failure) { try ServiceValidation.validate(spec, existing: web, in: world.tables) } catch {
            return error.message
        }
        return ""
    }
}
