import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

/// What the dispatcher tells a manager and a worker about the front door.
@Suite struct DoorOrderTests {
    private var dispatcher = Dispatcher()
    private var tables = ClusterTables()
    private let manager = NodeID(value: 1)
    private let worker = NodeID(value: 2)
    /// The orders that each session has after all messages so far.
    private var orders: [UInt64: [String: HTTPOrder]] = [1: [:], 2: [:]]

    init() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        (cluster.frontDoor.acme.accountKey, cluster.frontDoor.acme.dnsKey) = ([1], "secret")
        try apply(.create(.cluster(cluster)))
        for (id, role) in [(manager, NodeRole.manager), (worker, .worker)] {
            try apply(.create(.node(Node(id: id, spec: NodeSpec(role: role)))))
            _ = dispatcher.onRegister(
                SessionID(value: UInt64(id.value)), node: id, description: .blank, address: "", tables: tables,
                now: Instant(nanoseconds: 0), wallClock: .zero)
        }
    }

    private mutating func apply(_ change: Change) throws {
        var transaction = Transaction([change], time: .zero)
        transaction.refusesConflicts = true
        let changes = try tables.apply(transaction, at: tables.index + 1).get()
        _ = dispatcher.onChanges(changes, tables: tables)
        for case .send(let session, let message) in dispatcher.flush(tables: tables) {
            for case .http(let order) in message.updates { orders[session.value]?[order.key] = order }
            for case .http(let key) in message.removals { orders[session.value]?[key] = nil }
        }
    }

    private func service(_ number: UInt128, _ labels: [String: String], publishing port: UInt16? = nil) -> Change {
        var spec = ServiceSpec(
            name: "s\(number)", labels: labels, task: TaskSpec(container: ContainerSpec(image: "web")))
        spec.task.httpPorts = labels.isEmpty ? [] : [HTTPRoute.exposedPort]
        spec.ports = port.map { [PortConfig(targetPort: 80, publishedPort: $0)] } ?? []
        return .create(.service(Service(id: ServiceID(value: number), spec: spec)))
    }

    private func keys(_ session: UInt64) -> [String] { orders[session]?.keys.sorted() ?? [] }

    @Test mutating func onlyEntryNodesGetRoutesAndKeysAndOnlyWhileAServiceHasAHost() throws {
        try apply(service(1, ["swarm.http": "shop.example.com"]))
        var certificate = HostCertificate(id: CertificateID(value: 1), host: "shop.example.com")
        certificate.pem = "key"
        try apply(.create(.certificate(certificate)))
        let all = ["certificate/shop.example.com", "door", "site/s1"]
        #expect(keys(1) == all)
        #expect(orders[2] == ["door": .door(DoorOrder(settings: FrontDoor(), isEntry: false, entries: [manager]))])

        var node = try #require(tables.nodes[worker])
        node.spec.labels[FrontDoor.entryLabel] = "true"
        try apply(.update(.node(node), bySpec: true))
        #expect(keys(1) == ["door"] && keys(2) == all)

        try apply(.delete(.service(ServiceID(value: 1)), version: nil))
        #expect(keys(1) == [] && keys(2) == [])
    }

    /// The API checks this too, but cannot see a concurrent request.
    @Test mutating func aHostAndThePortsHaveOneOwner() throws {
        try apply(service(1, ["swarm.http": "a.example"]))
        try apply(service(2, ["swarm.http": "a.example", "swarm.http.path": "/b"]))
        let refused = [
            (service(3, ["swarm.http": "A.example"]), "a.example is already served by service 's1'"),
            (
                service(3, ["swarm.http": "a.example", "swarm.http.path": "/c", "swarm.http.certificate": "none"]),
                "the same"
            ),
            (service(3, [:], publishing: 443), "port '443' is already in use by the front door"),
        ]
        for (change, text) in refused {
            let refusal = #expect(throws: TransactionRefusal.self) { try apply(change) }
            #expect(refusal?.description.contains(text) == true)
        }
        #expect(keys(1) == ["door", "site/s1", "site/s2"])
    }

    @Test mutating func aHostKeepsItsOwnCertificateUntilAnOrderedOneIsThere() throws {
        let host = "shop.example.com"
        guard case .create(.service(var web)) = service(1, ["swarm.http": host]) else { return }
        web.previousSpec = web.spec
        web.previousSpec?.labels["swarm.http.certificate"] = "own"
        var secret = Secret.blank
        (secret.id, secret.name, secret.data) = (SecretID(value: 1), "own", Array("own".utf8))
        try apply(.create(.secret(secret)))
        try apply(.create(.service(web)))
        #expect(orders[1]?["certificate/" + host] == .certificate(CertificateOrder(host: host, pem: "own")))
        var certificate = HostCertificate(id: CertificateID(value: 1), host: host)
        certificate.pem = "ordered"
        try apply(.create(.certificate(certificate)))
        #expect(orders[1]?["certificate/" + host] == .certificate(CertificateOrder(host: host, pem: "ordered")))
    }
}
