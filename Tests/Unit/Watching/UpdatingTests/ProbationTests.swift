import Access
import ClusterModel
import ClusterState
import Orchestration
import Primitives
import SettingParsers
import SourceSchema
import Testing

@testable import Updating

@Suite struct ProbationTests {
    private static let web = "reg.test/web:1"
    private var world: UpdateWorld

    init() throws { world = try UpdateWorld() }

    private mutating func add(_ key: String = "web", _ edit: (inout ServiceSpec) -> Void = { _ in }) throws {
        try world.add(key, image: "\(key):1", schedule: nil, edit)
    }

    /// Lets the services start, moves their tags, and asks for the update.
    private mutating func update(_ digests: [String: String], seconds: Int) throws {
        try world.pass(seconds: 10)
        for (key, digest) in digests { world.digests["reg.test/\(key):1"] = digest }
        try world.request(Array(digests.keys))
        try world.pass(seconds: seconds)
    }

    private var row: ImageCheck.Service? {
        let images = WatchedImage.all(in: world.tables) { $0.name == "shop_web" }
        var check = ImageCheck(images, for: .administrator, in: world.tables)
        check.describeUpdate(of: images, ofStack: "shop", in: world.tables, now: world.now)
        return check.Services.first
    }

    private var deafPorts: [[UInt16]] {
        world.tables.service(named: "shop_web").map { world.tables.deafTasks(of: $0, now: world.now).map(\.ports) }
            ?? []
    }

    private var kinds: [ImageNotice.Kind] { world.notices.map(\.kind) }

    @Test mutating func `A sound image is announced after five minutes, and nobody waits for that`() throws {
        try add()
        try update(["web": "two"], seconds: 20)
        #expect(row?.Updating == false && row?.WatchedUntil != nil && world.running("shop_web") == "two")
        try world.pass(seconds: 280)
        #expect(world.notices.isEmpty)
        try world.pass(seconds: 30)
        #expect(world.notices.map(\.summary) == ["Updated shop_web to \(Self.web) (two)"] && row?.WatchedUntil == nil)
    }

    @Test(arguments: [0, 1, 5] as [UInt64])
    mutating func `An image that crashes late goes back, whichever leaders watch it`(history: UInt64) throws {
        try world.change { $0.spec.taskHistoryLimit = history }
        try add { $0.mode = .replicated(2) }
        try update(["web": "late"], seconds: 20)
        #expect(world.running("shop_web") == "late" && row?.Updating == false)
        try world.update("shop_web") { $0.mode = .replicated(3) }
        for _ in 0..<12 {
            world.elect()
            try world.pass(seconds: 10)
        }
        #expect(world.running("shop_web") == "one" && world.hold("shop_web") == .failed && kinds == [.failed])
        #expect(try world.spec("shop_web").mode == .replicated(3))
        #expect(world.notices.first?.summary.hasSuffix("the former image runs") == true)
        let rollback: StoredDeployment = try #require(world.tables.deployments(ofStack: "shop").last)
        #expect(rollback.isRolledBack && rollback.events.isEmpty && rollback.steps.map(\.kind) == [.rollback])
        let message: String = rollback.message
        #expect(message.contains("has crashed 2 times") && message.hasSuffix("The former image is back."))
    }

    @Test mutating func `No later rollback returns to the failed image, and the stack is as its commit left it`() throws
    {
        try add()
        let history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
        var (record, commit) = (StackRecord(id: StackID(value: 5), name: "shop"), SourceDeployment.blank)
        commit.revision = 1
        record.source = StackSource()
        record.source?.history = [commit]
        try world.apply(history.changes(in: world.tables) { RevisionID(value: 77) } + [.create(.stack(record))])
        try update(["web": "late"], seconds: 120)
        let entries = RevisionHistory(of: .stack("shop"), in: world.tables).entries
        #expect(entries.map(\.failed) == [[], ["shop_web"], []])
        #expect(world.tables.stack(named: "shop")?.source?.history.map(\.revision) == [3])
    }

    @Test mutating func `An image that crashes once and is not restarted goes back`() throws {
        try add { $0.task.restart.condition = .none }
        try update(["web": "late"], seconds: 80)
        #expect(world.running("shop_web") == "one" && kinds == [.failed])
    }

    @Test mutating func `The first of many images goes back alone, and the message names the others`() throws {
        let keys = (10..<24).map { "s\($0)" }
        for key in keys { try add(key) { $0.update.monitor = .seconds(1) } }
        try update(Dictionary(uniqueKeysWithValues: keys.map { ($0, "two") }), seconds: 150)
        #expect(keys.allSatisfy { world.running("shop_\($0)") == "two" } && world.notices.isEmpty)
        world.faults["shop_s10"] = .nonZeroExit
        for _ in 0..<60 where world.running("shop_s10") == "two" { try world.pass(seconds: 1) }
        world.faults = [:]
        try world.pass(seconds: 30)
        #expect(keys.map { world.running("shop_\($0)") } == ["one"] + keys.dropFirst().map { _ in "two" })
        let lines = try #require(world.notices.first?.lines)
        #expect(lines.contains("shop_s11 keeps its new image. To go back: swarmctl service rollback shop_s11"))
    }

    @Test mutating func `An image that follows a failed one names that, and its own way back`() throws {
        try add("api")
        try add()
        try update(["api": "bad", "web": "two"], seconds: 400)
        #expect(kinds == [.failed, .updated])
        #expect(world.notices.allSatisfy { $0.lines.last?.hasSuffix("swarmctl service rollback shop_web") == true })
        #expect(world.notices.last?.lines.first?.contains("shop_api has failed") == true)
    }

    @Test mutating func `Another change ends the watch without a verdict`() throws {
        try add()
        try update(["web": "late"], seconds: 15)
        try world.update("shop_web") { $0.task.container.environment = ["BY=hand"] }
        try world.pass(seconds: 320)
        #expect(world.running("shop_web") == "late" && world.notices.count == 1)
        #expect(world.notices.first?.summary.hasSuffix("without a verdict") == true)
    }

    @Test mutating func `A stop ends the watch without a verdict, and holds further updates`() throws {
        try add()
        try update(["web": "late"], seconds: 15)
        var record = StackRecord(id: StackID(value: 5), name: "shop")
        record.stoppedAt = world.now
        try world.apply([.create(.stack(record))])
        try world.pass(seconds: 320)
        #expect(world.notices.count == 1 && world.notices.first?.summary.hasSuffix("without a verdict") == true)
        #expect(world.hold("shop_web") == .stackStopped)
    }

    @Test mutating func `Crashes do not count if the former image had them, and are no success either`() throws {
        try add { $0.task.container.image = "\(Self.web)@sha256:late-before" }
        try world.pass(seconds: 30)
        try update(["web": "late"], seconds: 340)
        #expect(world.running("shop_web") == "late" && kinds == [.failed], "\(world.story)")
        #expect(world.notices.first?.summary.hasSuffix("crashes, as it did before; the new image stays") == true)
    }

    @Test(
        arguments: [["shop_web": .containerLost], ["shop_web": .nonZeroExit, "shop_db": .nonZeroExit]]
            as [[String: TaskCause]])
    mutating func `Reboots and a dependency that is down do not count`(faults: [String: TaskCause]) throws {
        try add("db")
        try add { $0.labels[ServiceSpec.dependenciesLabel] = "db" }
        try update(["web": "two"], seconds: 20)
        world.faults = faults
        try world.pass(seconds: 60)
        world.faults = [:]
        try world.pass(seconds: 260)
        #expect(world.running("shop_web") == "two" && kinds == [.updated])
    }

    @Test(arguments: [false, true])
    mutating func `A database or a replaced server in its network needs no depends_on`(isDatabase: Bool) throws {
        let network = try world.addNetwork()
        world.ports = [5432]
        try world.add("db", image: "db:1", stack: "shared", schedule: nil) {
            ($0.task.networks, $0.task.container.arguments) = (
                [.init(network: network)], isDatabase ? ["postgres"] : []
            )
        }
        try add { $0.task.networks = [.init(network: network)] }
        try update(["web": "two"], seconds: 20)
        world.faults = ["shop_web": .nonZeroExit, "shared_db": isDatabase ? .nonZeroExit : .containerLost]
        try world.pass(seconds: 60)
        world.faults = [:]
        try world.pass(seconds: 260)
        #expect(world.running("shop_web") == "two" && kinds == [.updated])
    }

    @Test mutating func `A crash that an earlier image of the run has caused excuses nothing`() throws {
        try add("db")
        try add { $0.labels[ServiceSpec.dependenciesLabel] = "db" }
        try update(["db": "two", "web": "late"], seconds: 1)
        world.faults = ["shop_web": .nonZeroExit]
        try world.pass(seconds: 2)
        world.faults = [:]
        try world.pass(seconds: 200)
        #expect(world.running("shop_web") == "one" && world.hold("shop_web") == .failed)
    }

    @Test mutating func `The new image returns if the former one fails on another service's data`() throws {
        try world.addData()
        try add()
        try update(["web": "late"], seconds: 20)
        world.refused = "one"
        try world.pass(seconds: 200)
        #expect(world.running("shop_web") == "late" && kinds == [.failed], "\(world.story)")
        #expect(world.notices.first?.lines.contains { $0.contains("is at its new version again") } == true)
    }

    @Test mutating func `A scheduled job goes back with the services of its image`() throws {
        try add()
        try world.add("report", schedule: nil) {
            $0.mode = .replicatedJob(completions: 1, concurrent: 1)
            $0.labels[JobSchedule.Label.times.rawValue] = "0 0 1 1 *"
            $0.adaptToJob()
        }
        try world.pass(seconds: 10)
        world.digests[Self.web] = "late"
        try world.request(["web", "report"])
        try world.pass(seconds: 150)
        #expect(world.running("shop_web") == "one" && world.running("shop_report") == "one")
        #expect(world.notices.first?.summary.hasSuffix("the former image runs") == true)
    }

    @Test mutating func `A service with data that closes a published port goes back after its start period`() throws {
        let network = try world.addNetwork()
        (world.ports, world.keptPorts) = ([22, 80], [22])
        try world.addData()
        try add {
            $0.task.networks = [.init(network: network)]
            ($0.endpointMode, $0.ports) = (.vip, [PortConfig(targetPort: 80, publishedPort: 8080, mode: .host)])
        }
        try update(["web": "deaf"], seconds: 500)
        #expect(world.running("shop_web") == "deaf" && row?.Updating == false && world.notices.isEmpty)
        try world.pass(seconds: 200)
        #expect(world.running("shop_web") == "one" && kinds == [.failed])
    }

    @Test mutating func `A rollback by hand during the update is not taken for a failure of the former image`() throws {
        try world.addData()
        try add { $0.update.monitor = .seconds(60) }
        try update(["web": "two"], seconds: 20)
        try world.update("shop_web") { $0.task.container.image = "\(Self.web)@sha256:one" }
        try world.pass(seconds: 20)
        #expect(world.notices.map { $0.summary.hasSuffix("changed the stack meanwhile") } == [true], "\(world.story)")
        #expect(world.notices.first?.lines.contains { $0.contains("stack restore") } == false)
    }

    @Test mutating func `A database that has listened keeps an image that crashes late`() throws {
        let network = try world.addNetwork()
        world.ports = [5432]
        try add {
            let data = Mount.Source.volume(name: "rows", copiesImageContent: true, definition: VolumeDefinition())
            ($0.task.container.arguments, $0.task.container.mounts) = (
                ["postgres"], [Mount(source: data, target: "/data")]
            )
            $0.task.networks = [.init(network: network)]
        }
        try update(["web": "late"], seconds: 200)
        #expect(world.running("shop_web") == "late" && kinds == [.failed], "\(world.story)")
        #expect(world.notices.first?.summary.hasSuffix("and the new image stays") == true && row?.WayBack == nil)
    }

    enum Listener: CaseIterable {
        case published, besideData, withStartPeriod, exposed
    }

    @Test(arguments: Listener.allCases)
    mutating func `An image that never listens is found after two minutes`(kind: Listener) throws {
        let network = try world.addNetwork()
        world.ports = [80]
        if kind == .besideData { try world.addData() }
        try add {
            $0.task.networks = [.init(network: network)]
            if kind != .exposed {
                ($0.endpointMode, $0.ports) = (.vip, [PortConfig(targetPort: 80, publishedPort: 8080)])
            }
            if kind == .withStartPeriod { $0.labels[Readiness.Label.startPeriod.rawValue] = "10m" }
        }
        try update(["web": "deaf"], seconds: 110)
        #expect(world.running("shop_web") == "deaf" && deafPorts.isEmpty, "\(world.story)")
        try world.pass(seconds: 40)
        #expect(world.running("shop_web") == (kind == .published ? "one" : "deaf"))
        #expect(deafPorts == (kind == .published ? [] : [[80]]))
        try world.pass(seconds: 520)
        #expect(world.running("shop_web") == (kind == .exposed ? "deaf" : "one") && kinds == [.failed])
    }

    struct Move: Sendable {
        var from: [UInt16]
        var to: [UInt16]
        var lost: [UInt16]
        var replicas: UInt64 = 1
        var range: String?
    }

    @Test(arguments: [
        Move(from: [8000], to: [8080], lost: [8000]),
        Move(from: [8000], to: [8000, 8080], lost: []),
        Move(from: [41000], to: [43000], lost: []),
        Move(from: [8000, 41000], to: [8080, 43000], lost: [8000]),
        Move(from: [50051], to: [8080], lost: [50051]),
        Move(from: [50051], to: [50052], lost: [50051], replicas: 2),
        Move(from: [2000], to: [3000], lost: [], range: "1024\t65000"),
        Move(from: [41000], to: [43000], lost: [41000], range: "50000 60000"),
    ])
    mutating func `A port that has moved is lost, unless the kernel may have chosen both`(move: Move) throws {
        let network = try world.addNetwork()
        (world.ports, world.keptPorts) = (move.from, move.to)
        try add {
            ($0.mode, $0.task.networks) = (.replicated(move.replicas), [.init(network: network)])
            $0.task.container.sysctls["net.ipv4.ip_local_port_range"] = move.range
        }
        try update(["web": "deaf"], seconds: 360)
        #expect(deafPorts.first ?? [] == move.lost && world.running("shop_web") == "deaf")
        #expect(kinds == [move.lost.isEmpty ? .updated : .failed], "\(world.story)")
    }

    enum Interruption: CaseIterable {
        case reboot, forcedUpdate, scaling
    }

    @Test(arguments: Interruption.allCases)
    mutating func `New tasks of the same image do not hide a moved port from the verdict`(kind: Interruption) throws {
        let network = try world.addNetwork()
        (world.ports, world.keptPorts) = ([8000], [8080])
        try add { $0.task.networks = [.init(network: network)] }
        try update(["web": "deaf"], seconds: 30)
        switch kind {
        case .reboot: world.faults = ["shop_web": .containerLost]
        case .forcedUpdate: try world.update("shop_web") { $0.task.forceUpdate += 1 }
        case .scaling: try world.update("shop_web") { $0.mode = .replicated(2) }
        }
        try world.pass(seconds: 2)
        world.faults = [:]
        try world.pass(seconds: 300)
        let summaries = world.notices.map(\.summary)
        #expect(summaries.map { $0.contains("no longer listens at port 8000") } == [true], "\(world.story)")
    }

    @Test mutating func `An update says that it waits for another stack, and never for itself`() throws {
        try world.add("api", image: "api:1", stack: "blog", schedule: nil) { $0.update.monitor = .seconds(60) }
        try add { $0.update.monitor = .seconds(60) }
        try world.pass(seconds: 10)
        world.digests["reg.test/api:1"] = "two"
        try world.request(["api"], stack: "blog")
        try update(["web": "two"], seconds: 10)
        #expect(row?.WaitsFor == "the update of another stack" && world.running("shop_web") == "one")
        try world.pass(seconds: 60)
        #expect(row?.Updating == true && row?.WaitsFor == nil && world.running("shop_web") == "two")
    }
}
