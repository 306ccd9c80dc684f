import Access
import ClusterModel
import ClusterState
import Primitives
import Testing

@Suite struct ImageOwnershipTests {
    private static let digest = "sha256:" + String(repeating: "b", count: 64)

    /// `bank` has pushed an image, and has a repository by its policy. `grafana` and `shop-eu` run public images.
    private var tables: ClusterTables {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.images = [ClusterImage(repository: "bank/web", tag: "1", digest: Self.digest, platform: Platform())]
        var bank = StackRecord(id: StackID(value: 2), name: "bank")
        bank.policy = StackPolicy()
        bank.policy?.entries = [.init(kind: "image", value: "registry.test/bank/*")]
        let services = [("grafana", "grafana/loki:3"), ("shop-eu", "shop/public:1")].enumerated().map { number, pair in
            let spec = ServiceSpec(
                name: pair.0, labels: [ClusterTask.stackLabel: pair.0],
                task: TaskSpec(container: ContainerSpec(image: pair.1)))
            return ClusterObject.service(Service(id: ServiceID(value: UInt128(3 + number)), spec: spec))
        }
        return ClusterTables(objects: [.cluster(cluster), .stack(bank)] + services, index: 1)
    }

    @Test(arguments: [
        ("shop", "shop/web:1", true), ("shop", "shop-web", true), ("shop", "docker.io/library/shop_web:1", true),
        ("shop", "shop:1", false), ("shop", "shopware/web", false), ("shop", "postgres:16", false),
        ("shop", "shop-eu-web", false), ("shop-eu", "shop-eu-web", true), ("shop", "shop/public:1", false),
        ("hello", "hello-world", false), ("library", "library/postgres:16", false), ("shop", "ghcr.io/shop/web", false),
        ("bank", "registry.test/bank/web:2", true), ("shop", "registry.test/bank/web:2", false),
    ])
    func namesBelongToStacks(stack: String, image: String, isAllowed: Bool) {
        let refusal = ImageOwnership(tables) { $0 == stack }.refusal(ofNaming: image)
        #expect((refusal == nil) == isAllowed, "\(refusal ?? "")")
    }

    @Test(arguments: [
        ("postgres:16", true), ("grafana/loki:3", true), ("ghcr.io/any/thing", true), ("shop/web:1", true),
        ("bank/web:1", false), ("docker.io/bank/web:9", false), ("registry.test/bank/web", false),
        ("localhost:5000/web", false), ("bank/web@\(digest)", false), ("shop/same@\(digest)", true), (digest, false),
        ("bbbb", false),
    ])
    func imagesOfOtherStacksAreNotUsable(image: String, isAllowed: Bool) {
        let refusal = ImageOwnership(tables) { $0 == "shop" }.refusal(ofUsing: image)
        #expect((refusal == nil) == isAllowed, "\(refusal ?? "")")
    }

    /// The state has forgotten `sha256:old`, and knows `sha256:past` only from revisions.
    @Test(arguments: [
        ("shop/web:1", false), ("shop/web@\(digest)", true), ("postgres@\(digest)", true),
        ("shop/web@sha256:old", true),
        ("docker.io/library/shop-web@sha256:old", true), ("bank/web@sha256:old", true), ("postgres@sha256:old", false),
        ("postgres@sha256:past", true), ("shop/db@sha256:past", true), ("shop/files@sha256:past", false),
    ])
    func digestsThatMayBeAnotherStacksNeedEvidence(image: String, isDoubtful: Bool) {
        let specs = ["bank/web@sha256:past", "shop/files@sha256:past"].map {
            ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: $0)))
        }
        var tables = tables
        tables.restore([
            .revision(
                Revision(id: RevisionID(value: 9), subject: .stack("a"), number: 1, since: .zero, services: specs))
        ])
        #expect(ImageOwnership(tables) { $0 == "shop" }.needsEvidence(image) == isDoubtful)
    }

    @Test func usersKeepTheNamesOfStacksThatDoNotExistYet() {
        let users = [["blog"], ["shop-us"], ["shop*"], ["*"]].enumerated().map { number, patterns in
            var user = User(id: UserID(value: UInt128(10 + number)), name: "user\(number)")
            user.deploy = patterns
            return ClusterObject.user(user)
        }
        var tables = tables
        tables.restore(users)
        let ownership = ImageOwnership(tables) { $0 == "shop" }
        #expect(ownership.refusal(ofUsing: "blog/web:1", isLocal: true) != nil)
        #expect(ownership.refusal(ofUsing: "base/tools:1", isLocal: true) == nil)
        #expect(ownership.refusal(ofNaming: "shop-us-web") != nil)
        #expect(ownership.refusal(ofNaming: "shop-db-admin") == nil)
    }

    @Test func aDeployerWithItsShareDisplacesItsOwnOldestName() {
        func image(_ repository: String, _ tag: String) -> ClusterImage {
            ClusterImage(repository: repository, tag: tag, digest: Self.digest, platform: Platform())
        }
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.images = [image("bank/web", "1"), image("shop/db", "1"), image("shop/web", "1")]
        let ownership = ImageOwnership(ClusterTables(objects: [.cluster(cluster)], index: 1)) { $0 == "shop" }
        let spares = [image("bank/web", "1"), image("shop/web", "1")]
        #expect(ownership.spareName(among: spares, share: 2) == image("shop/web", "1"))
        #expect(ownership.spareName(among: cluster.images, share: 2) == image("shop/db", "1"))
        #expect(ownership.spareName(among: cluster.images, share: 3) == nil)
    }

    @Test func aNameThatWasBuiltHereBelongsToItsStack() {
        let ownership = ImageOwnership(tables) { $0 == "shop" }
        #expect(ownership.refusal(ofUsing: "grafana/own:1", isLocal: true) != nil)
        #expect(ownership.refusal(ofUsing: "tools:1", isLocal: true) == nil)
    }
}
