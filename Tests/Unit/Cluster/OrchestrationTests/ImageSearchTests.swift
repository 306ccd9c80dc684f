import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// Which nodes may have an image.
@Suite struct ImageSearchTests {
    private var world: World
    private let nodes: [Node]
    private let old = "sha256:" + String(repeating: "1", count: 64)
    private let new = "sha256:" + String(repeating: "2", count: 64)

    /// A manager and two workers.
    init() throws {
        var world = try World(nodes: 3)
        let nodes = world.tables.nodes.sorted
        try world.update(nodes[0]) { $0.manager = ManagerStatus(raftID: 1, address: "192.0.2.1:2377") }
        (self.world, self.nodes) = (world, nodes)
    }

    private mutating func push(_ repository: String, _ tag: String, _ digest: String) throws {
        var cluster = try #require(world.tables.cluster)
        let image = ClusterImage(repository: repository, tag: tag, digest: digest, platform: Platform())
        #expect(cluster.keep(image, limit: 10) { _ in true })
        try world.apply([.update(.cluster(cluster), bySpec: false)])
    }

    private mutating func run(_ image: String, on node: Node, hasContainer: Bool = true) throws {
        let service =
            try world.tables.services.sorted.first { $0.spec.task.container.image == image }
            ?? world.service("of \(image)") { $0.task.container.image = image }
        try world.task(of: service, slot: UInt64(world.tables.tasks.count + 1), on: node.id, .running) {
            if hasContainer { $0.status.container = ContainerStatus(containerID: "c") }
        }
    }

    @Test mutating func aPushedImageIsFoundOnManagersAndOnNodesThatRunIt() throws {
        try push("web", "1", new)
        let search = try #require(ImageSearch("web:1", for: nodes[1].id, in: world.tables))
        #expect(search.digest == new && search.isOfCluster && search.users.isEmpty)
        #expect(search.keepers == [nodes[0].id])
        #expect(ImageSearch("web:2", for: nodes[1].id, in: world.tables) == nil)

        try run("web:1@\(new)", on: nodes[2])
        try run("web:1@\(new)", on: nodes[1], hasContainer: false)
        #expect(ImageSearch("web:1", for: nodes[0].id, in: world.tables)?.users == [nodes[2].id])
        try world.apply([.observeNode(nodes[2].id, NodeStatus(state: .down), nil)])
        #expect(ImageSearch("web@\(new)", for: nodes[0].id, in: world.tables)?.users == [])
    }

    /// The image's registry may require credentials.
    @Test mutating func anExternalImageIsOfferedOnlyToNodesWithATaskThatUsesIt() throws {
        let image = "registry:5000/db:1@\(new)"
        try run(image, on: nodes[1])
        #expect(ImageSearch(image, for: nodes[2].id, in: world.tables) == nil)
        try run(image, on: nodes[2], hasContainer: false)
        let search = try #require(ImageSearch(image, for: nodes[2].id, in: world.tables))
        #expect(search.users == [nodes[1].id] && search.keepers.isEmpty && !search.isOfCluster)
    }

    @Test mutating func onlyAServiceThatHasRunADigestMayCopyItAfterADenial() throws {
        let image = "registry:5000/db:1@\(new)"
        try run(image, on: nodes[2], hasContainer: false)
        let owner = try #require(world.tables.services.sorted.first)
        #expect(ImageSearch(image, for: nodes[2].id, in: world.tables)?.services == [])
        try run(image, on: nodes[1])
        // The other service has run another digest of the repository, and now names this one.
        let other = try world.service("other") { $0.task.container.image = image }
        try world.task(of: other, slot: 1, on: nodes[2].id, .running) {
            $0.spec.container.image = "registry:5000/db:1@sha256:" + String(repeating: "1", count: 64)
            $0.status.container = ContainerStatus(containerID: "c")
        }
        #expect(ImageSearch(image, for: nodes[2].id, in: world.tables)?.services == [owner.id])
        #expect(ImageSearch(image, for: nodes[0].id, in: world.tables)?.services == [])
    }

    @Test mutating func managersKeepTheLastPushAndImagesThatServicesUse() throws {
        #expect(ClusterNeeds(world.tables).managersCopies.isEmpty)
        try push("web", "1", old)
        try push("web", "2", new)
        #expect(ClusterNeeds(world.tables).managersCopies == ["web@\(new)"])
        let service = try world.service { $0.task.container.image = "web:1@\(old)" }
        _ = try world.service("db") { $0.task.container.image = "registry:5000/db@\(old)" }
        #expect(ClusterNeeds(world.tables).managersCopies == ["web@\(old)", "web@\(new)"])
        // The old image is kept for a rollback.
        try world.update(service) { $0.task.container.image = "web:2@\(new)" }
        #expect(ClusterNeeds(world.tables).managersCopies == ["web@\(old)", "web@\(new)"])
    }

    @Test mutating func managersKeepTheImagesThatRevisionsMount() throws {
        try push("shop/shipped.files", "latest", new)
        var container = ContainerSpec(image: "nginx")
        container.mounts = [Mount(source: .image("shop/shipped.files@\(old)"), target: "/w")]
        let revision = Revision(
            id: RevisionID(value: 1), subject: .stack("shop"), number: 1, since: Timestamp(nanoseconds: 0),
            services: [ServiceSpec(name: "shop_web", task: TaskSpec(container: container))])
        try world.apply([.create(.revision(revision))])
        #expect(
            ClusterNeeds(world.tables).managersCopies == ["shop/shipped.files@\(old)", "shop/shipped.files@\(new)"])
    }

    private mutating func remember(_ image: String) throws {
        let revision = Revision(
            id: RevisionID(value: 1), subject: .stack("shop"), number: 1, since: Timestamp(nanoseconds: 0),
            services: [ServiceSpec(name: "shop_web", task: TaskSpec(container: ContainerSpec(image: image)))])
        try world.apply([.create(.revision(revision))])
    }

    @Test(arguments: [true, false]) mutating func managersKeepTheImagesThatRevisionsRun(isPinned: Bool) throws {
        try push("web", "1", old)
        try push("web", "2", new)
        try remember(isPinned ? "web:1@\(old)" : "web:1")
        #expect(ClusterNeeds(world.tables).managersCopies == ["web@\(old)", "web@\(new)"])
    }

    @Test mutating func aTaskKeepsItsImageAfterAllSpecsHaveLeftIt() throws {
        try run("web:1", on: nodes[1])
        let service = try #require(world.tables.services.sorted.first)
        for image in ["web:2", "web:3"] { try world.update(service) { $0.task.container.image = image } }
        #expect(ClusterNeeds(world.tables).images.contains("web:1"))
    }

    @Test mutating func aFullRegistryForgetsNoNameThatAServiceRuns() throws {
        for tag in ["run", "remembered", "unused", "last"] { try push("web", tag, old) }
        try run("web:run", on: nodes[1])
        try remember("web:remembered@\(old)")
        let other = ClusterImage(repository: "db", tag: "1", digest: new, platform: Platform())
        #expect(ClusterNeeds(world.tables).spareNames(besides: other).map(\.tag) == ["unused", "remembered"])
    }

    @Test mutating func signaturesAreKeptWithTheirImage() throws {
        let signature = "sha256:" + String(repeating: "3", count: 64)
        try push("web", "1", new)
        try push("web", "sha256-" + String(repeating: "2", count: 64) + ".sig", signature)
        try push("signatures", "sha256-" + String(repeating: "2", count: 64), signature)
        #expect(
            ClusterNeeds(world.tables).managersCopies == ["signatures@\(signature)", "web@\(new)", "web@\(signature)"])
    }

    @Test(arguments: [
        ("web", "web:latest"), ("team/web:1", "team/web:1"), ("library/web", "web:latest"),
        ("web:1@sha256:1", "web:1 sha256:1"), ("localhost/web", nil), ("docker.io/web", nil), ("one:5000/web", nil),
        ("one.example/team/web:1", nil),
    ])
    func namesWithoutARegistryReferToTheClusterRegistry(_ text: String, _ parts: String?) {
        let name = HostlessImageName(text)
        #expect(name.map { "\($0.repository):\($0.tag)" + ($0.digest.map { " " + $0 } ?? "") } == parts)
    }

    @Test func theOldestUnneededImageNamesAreEvicted() {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        func keep(_ name: String, _ tag: String, isUsed: Bool = true) -> Bool {
            cluster.keep(
                ClusterImage(repository: name, tag: tag, digest: "", platform: Platform()), limit: 3
            ) { _ in isUsed }
        }
        #expect(keep("db", "1") && keep("web", "1") && keep("web", "2") && keep("web", "1"))
        #expect(cluster.images.map { $0.repository + $0.tag } == ["db1", "web2", "web1"])
        #expect(keep("app", "1"))
        #expect(cluster.images.map { $0.repository + $0.tag } == ["db1", "web1", "app1"])
        #expect(keep("new", "1", isUsed: false))
        #expect(cluster.images.map { $0.repository + $0.tag } == ["web1", "app1", "new1"])
        #expect(!keep("more", "1"))
    }
}
