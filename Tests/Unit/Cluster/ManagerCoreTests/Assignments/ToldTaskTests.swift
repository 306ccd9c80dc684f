import ClusterModel
import ClusterState
import NodeExchange
import Primitives
import Testing

@testable import ManagerCore

/// Data that agents receive with their tasks, in addition to the stored fields.
@Suite struct ToldTaskTests {
    private var tables = ClusterTables()
    private var index: UInt64 = 0
    private let node = NodeID(value: 1)

    private mutating func apply(_ changes: [Change]) throws -> [StateChange] {
        index += 1
        return try tables.apply(Transaction(changes, time: .zero), at: index).get()
    }

    private func login(_ registry: String) -> RegistryLogin {
        RegistryLogin(registry: registry, auth: RegistryAuth(username: "ann", password: registry))
    }

    private mutating func run(_ image: String, change: (inout ServiceSpec) -> Void = { _ in }) throws -> ClusterTask {
        var spec = ServiceSpec(name: "s\(index)", task: TaskSpec(container: ContainerSpec(image: image)))
        change(&spec)
        let service = Service(id: ServiceID(value: UInt128(100 + index)), spec: spec)
        let task = ClusterTask(
            id: TaskID(value: UInt128(200 + index)), serviceID: service.id, slot: 1, nodeID: node, name: "t",
            serviceName: spec.name, serviceVersion: 0, spec: spec.task, status: TaskStatus(state: .assigned))
        _ = try apply([.create(.service(service)), .create(.task(task))])
        return task
    }

    private func told(_ task: ClusterTask) -> ClusterTask? {
        guard case .task(let told) = tables.ownAssignments(of: node, ingress: []).items[.task(task.id)] else {
            return nil
        }
        return told
    }

    private mutating func logins(forImage image: String) throws -> [RegistryLogin]? {
        let task = try run(image)
        return told(task)?.logins
    }

    /// A node gets the accounts that its tasks' images need, and no other.
    @Test mutating func aTaskGetsOnlyTheRegistryLoginsThatItsImagesNeed() throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        for registry in ["docker.io", "one:5000", "two:5000"] { cluster.keep(login(registry)) }
        _ = try apply([.create(.cluster(cluster)), .create(.node(Node(id: node, spec: NodeSpec(role: .worker))))])
        #expect(try logins(forImage: "one:5000/web:1") == [login("one:5000")])
        #expect(try logins(forImage: "web") == [login("docker.io")])
        #expect(try logins(forImage: "three:5000/web") == [])
        let mounting = try run("one:5000/web") {
            $0.task.container.registryAuth = RegistryAuth(username: "own", password: "x")
            $0.task.container.mounts = [
                Mount(source: .image("two:5000/data"), target: "/a"), Mount(source: .image("one:5000/d"), target: "/b"),
            ]
        }
        let logins = try #require(told(mounting)?.logins)
        #expect(logins == [login("one:5000"), login("two:5000")])
        func user(_ image: String) -> String? {
            RegistryAttempts(for: image, of: mounting.spec.container, service: "s", logins: logins).account?.username
        }
        #expect(["two:5000/data", "one:5000/d", "web"].map(user) == ["ann", "own", nil])
        var renewed = try #require(tables.services[mounting.serviceID])
        renewed.spec.task.container.registryAuth?.password = "renewed"
        let renewal = try apply([.update(.service(renewed), bySpec: true)])
        #expect(renewal.allSatisfy { tables.nodesAffected(by: $0) == AffectedNodes.some([node]) })
        #expect(told(mounting)?.logins.first?.auth.password == "renewed")
        _ = try apply([.observeTask(mounting.id, TaskStatus(state: .failed))])
        #expect(told(mounting)?.logins == [], "it pulls nothing any more")
        // R39: a new password reaches every node that has the old one, before its next attempt.
        var changed = try #require(tables.cluster)
        changed.keep(RegistryLogin(registry: "one:5000", auth: RegistryAuth(username: "ann", password: "new")))
        let changes = try apply([.update(.cluster(changed), bySpec: false)])
        #expect(changes.allSatisfy { tables.nodesAffected(by: $0) == .everybody })
        #expect(tables.cluster?.logins.map(\.registry) == ["docker.io", "one:5000", "two:5000"])
    }

    @Test mutating func aRevisionConcernsOnlyNodesThatGetItsAccount() throws {
        let task = try run("one:5000/web")
        var spec = try #require(tables.services[task.serviceID]).spec
        func affected(_ subject: Revision.Subject) throws -> [AffectedNodes] {
            let id = RevisionID(value: UInt128(index))
            let revision = Revision(id: id, subject: subject, number: index, since: .zero, services: [spec])
            let changes = try apply([.create(.revision(revision))]) + apply([.delete(.revision(id), version: nil)])
            return changes.map(tables.nodesAffected)
        }
        #expect(try affected(.service(task.serviceID)) == [.nobody, .nobody])
        spec.task.container.registryAuth = RegistryAuth(username: "own", password: "x")
        #expect(try affected(.stack("shop")) == [.nobody, .nobody])
        #expect(try affected(.service(task.serviceID)) == [.some([node]), .some([node])])
    }

    @Test mutating func aPushedImageConcernsNoNode() throws {
        _ = try apply([.create(.cluster(Cluster(id: ClusterID(value: 1), addressPools: [])))])
        func push(_ tag: String, and change: (inout Cluster) -> Void) throws -> [AffectedNodes] {
            var cluster = try #require(tables.cluster)
            cluster.images.append(ClusterImage(repository: "web", tag: tag, digest: "sha256:1", platform: .blank))
            change(&cluster)
            return try apply([.update(.cluster(cluster), bySpec: false)]).map(tables.nodesAffected)
        }
        #expect(try push("1") { _ in } == [.nobody])
        #expect(try push("2") { $0.logins = [RegistryLogin.blank] } == [.everybody])
    }

    @Test mutating func aDatabaseIsItsSoleServerUntilItsServiceSharesVolumes() throws {
        var task = try run("postgres")
        #expect(told(task)?.isSoleServer == false)
        task.spec.container.mounts = [
            Mount(source: .volume(name: "data", copiesImageContent: true), target: "/var/lib/postgresql/data")
        ]
        #expect(tables.assigned(task, isHeld: false).isSoleServer)
        var service = try #require(tables.services[task.serviceID])
        service.spec.labels = [WrittenStore.sharingLabel: "true"]
        _ = try apply([.update(.service(service), bySpec: true)])
        #expect(!tables.assigned(task, isHeld: false).isSoleServer)
    }

    @Test mutating func tasksReportUsageOnceTheirServiceIsAutoscaled() throws {
        let task = try run("web")
        #expect(told(task)?.reportsUsage == false)
        var service = try #require(tables.services[task.serviceID])
        service.spec.labels = [AutoscaleRule.Label.maximum.name: "3", AutoscaleRule.Label.cpu.name: "0.5"]
        let changes = try apply([.update(.service(service), bySpec: true)])
        #expect(changes.allSatisfy { tables.nodesAffected(by: $0) == AffectedNodes.some([node]) })
        #expect(told(task)?.reportsUsage == true)
    }

    @Test(arguments: [
        ("web:1", "docker.io"), ("team/web", "docker.io"), ("docker.io/web", "docker.io"),
        ("index.docker.io/web", "docker.io"), ("localhost/web", "localhost"), ("reg:5000/a/b@sha256:0", "reg:5000"),
        ("registry.example/a", "registry.example"),
    ])
    func theRegistryIsParsedFromAnImageOrServerName(image: String, registry: String) {
        #expect(RegistryLogin.registry(ofImage: image) == registry)
        #expect(RegistryLogin.registry(ofServer: "https://\(registry)/v1/") == registry)
    }
}
