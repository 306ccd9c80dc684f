import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import EnginePorts
@testable import MonitorAPI
@testable import Problems

/// The JSON of objects is cached between responses, and must never be stale.
@Suite struct EncodedObjectTests {
    /// Requests all lists and single objects, and compares each with the current state.
    private func compare(_ engine: FakeEngine, after change: String) async throws {
        let client = TestClient(engine: engine)
        let tables = try await engine.cluster.tables()
        let health = await engine.cluster.managerHealth()
        func check(_ path: String, _ expected: some Encodable) async throws {
            let answer = try await client.get(path)
            #expect(answer.status == 200)
            #expect(answer.text == (try DockerJSON.text(expected)) + "\n", "\(path) after \(change)")
        }
        let services = tables.services.sorted
        try await check("/services", services.map { Docker.Service($0) })
        try await check(
            "/services?status=true", services.map { Docker.Service($0, status: ServiceStatuses(tables).status(of: $0)) }
        )
        for service in services { try await check("/services/\(service.id)", Docker.Service(service)) }
        let tasks = tables.tasks.sorted.map { task in Docker.Task(task) { tables.networks[$0] } }
        try await check("/tasks", tasks)
        for task in tasks { try await check("/tasks/\(task.ID)", task) }
        let nodes = tables.nodes.sorted.map { node in
            let manager = health[node.id].map {
                Docker.ManagerStatus(address: $0.address, isLeader: $0.isLeader, isReachable: $0.isReachable)
            }
            return Docker.Node(
                node, manager: manager, authority: tables.cluster?.authority, now: engine.cluster.now())
        }
        try await check("/nodes", nodes)
        for node in nodes { try await check("/nodes/\(node.ID)", node) }
    }

    @Test func `Cached responses reflect every change of the cluster state`() async throws {
        try await FakeEngine.serve { engine in
            let (cluster, client) = (engine.cluster, TestClient(engine: engine))
            func apply(_ what: String, _ changes: (ClusterTables) throws -> [Change]) async throws {
                try await cluster.apply(try changes(try await cluster.tables()))
                try await compare(engine, after: what)
            }
            for name in ["a", "b"] {
                #expect(try await client.send("POST", "/services/create", serviceSpec(name, replicas: 2)).status == 201)
            }
            try await compare(engine, after: "services were made")
            try await compare(engine, after: "nothing")
            let subnet = try #require(IPv4Network("10.5.0.0/24"))
            let network = ClusterModel.Network(
                id: NetworkID(value: 9), spec: NetworkSpec(name: "back", subnet: subnet))
            let address = try #require(IPv4Address("10.5.0.2"))
            try await apply("a task was put into a network") { tables in
                var task = try #require(tables.tasks.sorted.first)
                task.networks = [NetworkAttachment(network: network.id, address: address)]
                return [.create(.network(network)), .update(.task(task), bySpec: false)]
            }
            try await apply("its network was allocated") { tables in
                var network = try #require(tables.networks[network.id])
                network.allocation = NetworkAllocation(vni: 4_097, subnet: subnet, gateway: address, mtu: 1_450)
                return [.update(.network(network), bySpec: false)]
            }
            try await apply("its network has gone") { _ in [.delete(.network(network.id), version: nil)] }
            try await apply("an agent reported a task's end") { tables in
                var task = try #require(tables.tasks.sorted.first)
                task.status.state = .complete
                return [.observeTask(task.id, task.status)]
            }
            try await apply("the node went down with another name") { tables in
                var node = try #require(tables.nodes.sorted.first)
                node.status.state = .down
                node.description?.hostname = "other"
                return [.observeNode(node.id, node.status, node.description)]
            }
            try await apply("the cluster got another root") { tables in
                var stored = try #require(tables.cluster)
                stored.authority.rootCertificate = "PEM"
                return [.update(.cluster(stored), bySpec: false)]
            }
            await cluster.lead(false)
            try await compare(engine, after: "another manager leads")
        }
    }

    /// A restored backup continues from its own version, so the same version numbers then mean different content.
    @Test func `No response cached before a recovery is served after it`() async throws {
        try await FakeEngine.serve { engine in
            let cluster = engine.cluster
            _ = try await TestClient(engine: engine).send("POST", "/services/create", serviceSpec("web"))
            let backup = try await cluster.tables()
            func label(_ value: String, lineage: UInt64) async throws {
                var service = try #require(backup.services.sorted.first)
                service.spec.labels["state"] = value
                var stored = try #require(backup.cluster)
                stored.lineage = lineage
                try await cluster.apply([
                    .update(.service(service), bySpec: true), .update(.cluster(stored), bySpec: false),
                ])
                try await compare(engine, after: value)
            }
            try await label("lost", lineage: 0)
            await cluster.rewind(to: backup)
            try await label("recovered", lineage: 1)
        }
    }

    @Test func `The cache is bounded and keeps recently used entries`() throws {
        let kept = EncodedObjects()
        var made = 0
        func ask(_ id: UInt128) throws -> Int {
            let before = made
            let source = EncodedObjects.Source(Meta(), in: ClusterTables())
            _ = try kept.text(EncodedObjects.Key(object: .task(TaskID(value: id))), source) {
                made += 1
                return String(repeating: "x", count: EngineLimits.encodedObjectsBytes / 16)
            }
            return made - before
        }
        #expect(try ask(0) == 1)
        for id in UInt128(1)...40 {
            #expect(try ask(id) == 1)
            #expect(try ask(0) == 0)
        }
        #expect(try ask(1) == 1)
    }
}
