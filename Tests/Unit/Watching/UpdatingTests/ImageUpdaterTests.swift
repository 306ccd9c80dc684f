import Access
import ClusterModel
import ClusterState
import Deploying
import Orchestration
import Primitives
import SourceSchema
import Testing

@testable import Updating

@Suite struct ImageUpdaterTests {
    private static let web = "reg.test/web:1"
    private var world: UpdateWorld

    init() throws { world = try UpdateWorld() }

    /// Lets the services start, and then moves the tag.
    private mutating func publish(_ digest: String, seconds: Int = 120) throws {
        try world.pass(seconds: 10)
        world.digests[Self.web] = digest
        try world.pass(seconds: seconds)
    }

    @Test mutating func `An update saves the data, changes only the image, and sends one message`() throws {
        try world.addData()
        try world.add("web") { $0.task.container.environment = ["BY=hand"] }
        try world.add("worker") { $0.mode = .replicated(2) }
        try world.add("manual", schedule: nil)
        var expected = try world.spec("shop_worker")
        try publish("two", seconds: 420)
        expected.task.container.image = "\(Self.web)@sha256:two"
        #expect(try world.spec("shop_worker") == expected)
        #expect(world.running("shop_web") == "two" && world.running("shop_manual") == "one")
        #expect(world.log == ["save shop_data", "deploy \(Self.web)@sha256:two"])
        #expect(world.notices.map(\.summary) == ["Updated shop_web, shop_worker to \(Self.web) (two)"])
        let deployments = world.tables.deployments(ofStack: "shop")
        #expect(deployments.map(\.phase) == [.succeeded] && deployments.first?.author == .automaticUpdate)
    }

    @Test mutating func `A failed image is tried once, and its successor is taken`() throws {
        try world.add("web")
        try publish("bad", seconds: 240)
        #expect(world.running("shop_web") == "one" && world.hold("shop_web") == .failed)
        #expect(world.log.count == 1 && world.notices.map(\.kind) == [.failed])
        #expect(world.notices.first?.summary.hasSuffix("the former image runs") == true)
        try publish("three")
        #expect(world.running("shop_web") == "three")
    }

    @Test mutating func `A database whose update has failed waits for a user`() throws {
        try world.add("web") { $0.task.container.arguments = ["postgres"] }
        try publish("bad")
        try publish("rebuilt")
        #expect(world.running("shop_web") == "one" && world.hold("shop_web") == .database)
        try world.request(["web"])
        try world.pass(seconds: 340)
        #expect(world.running("shop_web") == "rebuilt" && world.notices.map(\.kind) == [.failed, .updated])
    }

    @Test mutating func `An image that no node could get is tried again`() throws {
        try world.add("web")
        try publish("lost")
        for _ in 0..<20 where world.log.count < 2 { try world.pass(seconds: 60) }
        #expect(world.log.count > 1)
    }

    @Test mutating func `An image that a user has gone back from stays away`() throws {
        try world.add("web")
        try publish("two")
        try world.update("shop_web") { $0.task.container.image = "\(Self.web)@sha256:one" }
        try world.pass(seconds: 120)
        // These push the image out of the service's history.
        for number in 1...12 { try world.update("shop_web") { $0.labels["edit"] = "\(number)" } }
        try world.pass(seconds: 70)
        #expect(world.running("shop_web") == "one" && world.hold("shop_web") == .left)
    }

    @Test mutating func `A failed backup or a missing platform skips the update`() throws {
        try world.addData()
        try world.add("web")
        (world.areBackupsFailing, world.platforms) = (true, [Platform(architecture: "arm64", os: "linux")])
        try publish("two", seconds: 60)
        world.platforms = []
        try world.pass(seconds: 60)
        let reasons = world.notices.map { $0.summary.split(separator: "): ").last.map { String($0) } }
        #expect(reasons == ["the image lacks the platform of node n1", "the backup of shop_data on n1 has failed"])
        #expect(world.log.isEmpty && world.tables.history.count == 2)
    }

    private mutating func addServiceWithHook() throws -> ServiceProcedure {
        try world.add("web")
        var procedure = ServiceProcedure(service: "shop_web")
        procedure.hook = ServiceProcedure.Hook()
        procedure.hook?.command = ["migrate"]
        var history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
        history.keep([procedure])
        try world.apply(history.changes(in: world.tables) { RevisionID(value: 77) })
        return procedure
    }

    @Test mutating func `An image that the hook could not pull is tried again`() throws {
        _ = try addServiceWithHook()
        try publish("lost", seconds: 200)
        #expect(world.log.count > 1 && world.hold("shop_web") == nil && world.running("shop_web") == "one")
        #expect(world.notices.first?.lines.last?.hasSuffix("tries it again.") == true)
    }

    @Test mutating func `The stored hook runs on the new image, and its failure changes nothing`() throws {
        let procedure = try addServiceWithHook()
        try publish("bad")
        #expect(world.tables.deployments(ofStack: "shop").map(\.changes) == [[]] && world.hold("shop_web") == .failed)
        try publish("two")
        let steps = world.tables.deployments(ofStack: "shop").last?.steps ?? []
        #expect(steps.contains { $0.kind == .hook && $0.state == .done } && world.running("shop_web") == "two")
        #expect(world.tables.revisions(of: .stack("shop")).last?.procedures == [procedure])
    }

    @Test func `A hook at another registry does not get the service's account`() throws {
        var container = ContainerSpec(image: Self.web)
        container.registryAuth = RegistryAuth(username: "ann", password: "secret")
        let spec = ServiceSpec(name: "shop_web", task: TaskSpec(container: container))
        let accounts = ["", "reg.test/tools:1", "other.test/tools:1"].map { image -> RegistryAuth? in
            var hook = ServiceProcedure.Hook()
            hook.image = image
            return hook.job(for: spec, hasTasks: true).task.container.registryAuth
        }
        #expect(accounts == [container.registryAuth, container.registryAuth, nil])
    }

    @Test mutating func `A slow rollout gets the time that it needs`() throws {
        try world.add("web") { ($0.mode, $0.update.delay) = (.replicated(3), .seconds(600)) }
        try publish("two", seconds: 60)
        let timeout = try #require(world.tables.deployments(ofStack: "shop").last?.timeout)
        #expect(timeout > .seconds(1800))
    }

    @Test mutating func `The stack's present policy applies to a schedule and to a deployer`() throws {
        try world.add("web") { $0.labels["swarm.future"] = "1" }
        var record = StackRecord(id: StackID(value: 5), name: "shop")
        record.policy = StackPolicy()
        try world.apply([.create(.stack(record))])
        try publish("two", seconds: 60)
        try world.request(["web"], rights: .limited(deploy: ["shop"], view: []))
        try world.pass(seconds: 10)
        let causes = world.tables.deployments(ofStack: "shop").map { $0.cause?.kind(DeploymentCause.self) }
        #expect(causes.count >= 2 && causes.allSatisfy { $0 == .refused } && world.running("shop_web") == "one")
    }

    @Test mutating func `An update moves the revision of the deployed commit`() throws {
        try world.add("web")
        let history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
        var (record, commit) = (StackRecord(id: StackID(value: 5), name: "shop"), SourceDeployment.blank)
        commit.revision = 1
        record.source = StackSource()
        record.source?.history = [commit]
        try world.apply(history.changes(in: world.tables) { RevisionID(value: 77) } + [.create(.stack(record))])
        try publish("two")
        #expect(world.tables.stack(named: "shop")?.source?.history.map(\.revision) == [2])
    }

    @Test mutating func `Services that no update may touch are skipped`() throws {
        try world.add("stopped") { $0.mode = .replicated(0) }
        try world.add("pinned") { $0.labels[ServiceSpec.imageLabel] = $0.task.container.image }
        try world.add("built", image: "own:1") { $0.labels[ServiceSpec.buildLabel] = "inputs" }
        try world.add("loose", image: "own:2") { $0.task.container.image = "reg.test/own:2" }
        try world.add("web", stack: "closed")
        try world.add("web", image: "own:3", stack: "preview")
        var (closed, preview) = (
            StackRecord(id: StackID(value: 5), name: "closed"), StackRecord(id: StackID(value: 6), name: "preview")
        )
        closed.maintenance = StackMaintenance(since: world.now)
        preview.source = StackSource()
        preview.source?.previewOf = "shop"
        try world.apply([.create(.stack(closed)), .create(.stack(preview))])
        try publish("two", seconds: 70)
        let holds = ["shop_stopped", "shop_pinned", "shop_built", "shop_loose", "closed_web"].map(world.hold)
        #expect(holds == [.stopped, .pinned, .built, .unresolved, .maintenance])
        #expect(throws: Failure.self) { try world.request(["pinned"]) }
        #expect(world.log.isEmpty && world.asked.allSatisfy { $0.image == Self.web })
    }

    @Test mutating func `A service without a digest is updated if a user names it`() throws {
        try world.add("loose", schedule: nil) { $0.task.container.image = Self.web }
        world.digests[Self.web] = "two"
        try world.request(["loose"])
        try world.pass(seconds: 70)
        #expect(world.running("shop_loose") == "two", "\(world.story)")
    }

    @Test mutating func `A label that is no schedule is not shown as one`() throws {
        try world.add("bad", schedule: "0 4 * *")
        try world.add("good", schedule: "0 4 * * 0")
        world.digests[Self.web] = "two"
        try world.change { try $0.imageUpdates.setCheck("daily") }
        try world.pass(seconds: 2)
        let images = WatchedImage.all(in: world.tables) { _ in true }
        let rows = ImageCheck(images, for: .administrator, in: world.tables).Services
        #expect(rows.map(\.AutoUpdate) == [nil, "0 4 * * 0"])
        #expect(rows.map(\.Skipped) == ["schedule", nil] && rows.map(\.CanUpdate) == [true, true])
    }

    @Test mutating func `A registry that limits requests delays the update`() throws {
        try world.add("web")
        world.outage = .unavailable("too many requests", retryAfter: .seconds(900))
        try publish("two", seconds: 100)
        world.outage = nil
        world.jump(.seconds(700))
        try world.pass(seconds: 10)
        #expect(world.asked.count == 1 && world.tables.imageUpdates.images.map(\.fault) == ["too many requests"])
        world.jump(.seconds(100))
        try world.pass(seconds: 340)
        #expect(world.running("shop_web") == "two" && world.notices.count == 1)
    }

    @Test mutating func `Nothing is asked or written until a schedule is due`() throws {
        // The world begins on a Friday, at 08:00 UTC.
        try world.add("web", schedule: "0 4 * * 0")
        try world.add("manual", schedule: nil)
        try publish("two", seconds: 5)
        #expect(world.asked.isEmpty && world.tables.imageUpdates == ImageUpdates())
        world.jump(.seconds(44 * 3600))
        try world.pass(seconds: 40)
        #expect(world.running("shop_web") == "two")
    }

    @Test mutating func `A check asks once for each image, and announces each finding once`() throws {
        for number in 0..<100 {
            try world.add("s\(number)", image: "app\(number % 30):1.0", stack: "st\(number % 7)", schedule: nil) {
                $0.mode = .replicated(0)
            }
        }
        try world.change { try $0.imageUpdates.setCheck("daily") }
        try world.pass(seconds: 2)
        #expect(world.asked.count { $0.subject == .digest } == 30 && world.notices.isEmpty)
        world.digests["reg.test/app29:1.0"] = "two"
        for _ in 0..<2 {
            world.jump(.seconds(86_400))
            try world.pass(seconds: 2)
        }
        #expect(world.asked.count { $0.subject == .digest } == 90)
        #expect(world.notices.map(\.stack) == ["st1", "st3", "st5"])
        #expect(world.notices.first?.summary == "st1_s29 can move to a newer reg.test/app29:1.0 (two)")
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `A leader may die at any step`(seed: UInt64) throws {
        var world = try UpdateWorld(seed: seed)
        try world.addData()
        try world.add("web")
        try world.add("worker")
        try world.add("api", image: "api:1")
        let before = try world.spec("shop_api")
        try world.pass(seconds: 10)
        world.deathsPerCent = 20
        for round in 0..<20 {
            var random = world.random
            func chance(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &random) == 0 }
            world.digests[chance(2) ? Self.web : "reg.test/api:1"] = (chance(3) ? "bad" : "good") + "\(round)"
            world.outage = chance(12) ? .unavailable("down", retryAfter: nil) : nil
            world.areBackupsFailing = chance(6)
            let seconds = Int.random(in: 1...60, using: &random)
            world.random = random
            try world.pass(seconds: seconds)
            world.elect()
        }
        (world.deathsPerCent, world.outage, world.areBackupsFailing) = (0, nil, false)
        try world.pass(seconds: 120)
        world.jump(.seconds(300))
        try world.pass(seconds: 180)
        world.jump(ProbationLimits.period)
        try world.pass(seconds: 2)

        let deployed = world.log.filter { $0.hasPrefix("deploy") }
        #expect(!deployed.isEmpty && Set(deployed).count == deployed.count, "\(world.log)")
        for (former, entry) in zip([""] + world.log, world.log) where entry.hasPrefix("deploy") {
            #expect(former == "save shop_data", "\(world.log)")
        }
        let outcomes = world.notices.filter { !$0.summary.hasPrefix("Skipped") }
        #expect(outcomes.count == deployed.count)
        for (name, image) in [("shop_web", Self.web), ("shop_worker", Self.web), ("shop_api", "reg.test/api:1")] {
            let newest = try #require(world.digests[image])
            #expect(!world.running(name).hasPrefix("bad") && (newest.hasPrefix("bad") || world.running(name) == newest))
        }
        var after = try world.spec("shop_api")
        after.task.container.image = before.task.container.image
        #expect(after == before)
    }
}
