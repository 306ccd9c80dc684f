import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Placing

/// The services that must not write to a volume together, and the warnings about a spec's protection.
@Suite struct VolumeRivalsTests {
    /// `STACK IMAGE TARGET[:ro] [ARGUMENT | VARIABLE=VALUE]...`
    private func spec(_ name: String, _ text: String) -> ServiceSpec {
        let words = text.split(separator: " ").map(String.init)
        var container = ContainerSpec(image: words[1])
        container.labels[ClusterTask.stackLabel] = words[0]
        container.arguments = words.dropFirst(3).filter { !$0.contains("=") }
        container.environment = words.filter { $0.contains("=") }
        var mount = TransferWorld.mount("data")
        (mount.target, mount.readOnly) = (String(words[2].prefix { $0 != ":" }), words[2].hasSuffix(":ro"))
        container.mounts = [mount]
        return ServiceSpec(name: name, task: TaskSpec(container: container), mode: .replicated(1))
    }

    private func add(
        _ text: String, to test: inout TransferWorld, isReviewed: Bool = false, givers: [String] = [],
        with others: [Change] = []
    ) throws -> Service {
        let service = Service(id: ServiceID(value: 9), spec: spec("new", text))
        let rule = VolumeRivals(test.tables, isReviewed: isReviewed, givers: givers)
        try test.apply(rule.marking(others + [.create(.service(service))]))
        return try test.world.stored(service)
    }

    private static let pairs: [(String, String, Bool)] = [
        ("s app:1 /d mongod", "s app:2 /d/ mongod", true), ("s app:1 /d run", "s app:2 /d/ run", false),
        ("s mysql:8 /var/lib/mysql A=1", "t mariadb /var/lib/mysql --fast", true),
        ("s mysql /var/lib/mysql", "s mysql /var/lib/mysql:ro", false),
        ("s mysql /var/lib/mysql", "s mysql /var/lib/mysql backup.sh", false),
        ("s mysql /var/lib/mysql", "s xtrabackup /var/lib/mysql", false),
        ("s postgres /archive A=1", "s postgres /archive A=2", false),
        ("s mongo /d --web", "s mongo /d --worker", false), ("s mongo /d ROLE=a", "s mongo /d ROLE=b", false),
        ("s php /www", "s nginx /www", false), ("s app /d", "t app /d", false),
    ]

    @Test(arguments: pairs) func onlyTheSameProgramIsARival(first: String, second: String, isRival: Bool) throws {
        var test = try TransferWorld()
        let old = try test.deploy { $0 = spec("old", first) }
        let new = try add(second, to: &test)
        #expect(test.tables.rivals(of: new.id).contains(old.id) == isRival)
        try test.update(old) { $0.labels[WrittenStore.sharingLabel] = "true" }
        #expect(!test.tables.rivals(of: new.id).contains(old.id))
    }

    @Test(arguments: [true, false]) func anyServiceThatGivesTheVolumeUpIsARival(isRemoved: Bool) throws {
        var test = try TransferWorld()
        let old = try test.deploy { $0 = spec("old", "s a /a") }
        let removal: [Change] = isRemoved ? [.delete(.service(old.id), version: nil)] : []
        let new = try add("s b /b", to: &test, givers: isRemoved ? [] : ["old"], with: removal)
        #expect(new.rivals == [old.id])
    }

    @Test(arguments: ["postgres", "app"], [true, false])
    func `A task that is bound to the volume without its name is a rival`(image: String, isRemoved: Bool) throws {
        var test = try TransferWorld()
        let (target, identity) = ("/var/lib/postgresql/data", VolumeIdentity(lineage: LineageID(value: 1)))
        let old = try test.world.service("old") { $0.task.container.image = image }
        let binding = VolumeBinding(slot: 1, target: target, volume: "data", identity: identity, node: test.ids[0])
        try test.world.task(of: old, on: test.ids[0], .running) { $0.volumeBindings = [binding] }
        let removal: [Change] = isRemoved ? [.delete(.service(old.id), version: nil)] : []
        let new = try add("s \(image) \(image == "app" ? "/d" : target)", to: &test, with: removal)
        #expect(new.rivals == (isRemoved || image == "postgres" ? [old.id] : []))
    }

    @Test(arguments: [true, false]) func aTwinInTheStackWaitsOnlyForAServiceThatHasRun(hasRun: Bool) throws {
        var test = try TransferWorld()
        if !hasRun { test.silent = [0, 1, 2] }
        let old = try test.deploy { $0 = spec("old", "s app /d mongod") }
        try test.play(for: 60, step: 60)
        #expect(try add("s app /d mongod", to: &test).rivals == (hasRun ? [old.id] : []))
    }

    @Test func aVolumeMayBeGivenUpAfterItWasTaken() throws {
        var test = try TransferWorld()
        let first = try test.deploy { $0 = spec("old", "s a /a") }
        let new = try add("s b /b", to: &test)
        var old = try test.world.stored(first)
        old.spec.task.container.mounts = []
        try test.apply(VolumeRivals(test.tables).marking([.update(.service(old), bySpec: true)]))
        #expect(test.tables.rivals(of: old.id) == [new.id])
    }

    @Test func servicesThatShareAVolumeGoOnDoingSo() throws {
        var test = try TransferWorld()
        try test.deploy { $0 = spec("old", "s mongo /d") }
        var new = try add("s mongo /d", to: &test, isReviewed: true)
        new.spec.task.container.image = "mongo:2"
        let update: [Change] = [.update(.service(new), bySpec: true)]
        #expect(new.rivals.isEmpty)
        #expect(VolumeRivals(test.tables).marking(update) == update)
    }

    @Test(arguments: [
        (1, "swarm.standby", "no standby copy"), (2, "swarm.standby", ""), (2, "com.example.backup", ""),
        (2, "swarm.stanby", "mean swarm.standby?"), (2, "x-backup", "mean swarm.backup?"), (2, "swarm.x", "no effect"),
    ])
    func protectionThatCannotWorkIsNamed(nodes: Int, label: String, part: String) throws {
        var spec = spec("db", "s app /d")
        spec.task.container.mounts = [TransferWorld.mount("data", [label: "5s"])]
        let text = try TransferWorld(nodes: nodes).tables.protectionWarnings(for: spec).joined()
        #expect(part.isEmpty ? text.isEmpty : text.contains(part))
    }

    @Test func aDatabaseWithAStandbyCopyIsStoppedFirst() throws {
        var test = try TransferWorld()
        let mounts = [TransferWorld.mount("data", [Standby.label: "5s"])]
        let service = try test.deploy("db", mounts) { $0.update.order = .startFirst }
        test.silent = [0, 1, 2]
        try test.update(service) { $0.task.container.image = "v2" }
        try test.play()
        let tasks = test.tables.tasks(of: service.id)
        #expect(tasks.count == 2 && tasks.count(where: { $0.desiredState == .running }) <= 1)
    }

    @Test func theNodeOfACopyLearnsOnlyTheNewestImage() throws {
        var test = try TransferWorld()
        let service = try test.deploy("db", [TransferWorld.mount("data", [Standby.label: "5s"])])
        try test.update(service) { ($0.task.container.image, $0.task.container.environment) = ("v2", ["PASSWORD=x"]) }
        #expect(test.tables.standIns(for: try test.transfer()).map(\.spec.container) == [ContainerSpec(image: "v2")])
    }

    @Test(arguments: [true, false]) func aTwinInAnotherStackWaitsOnlyForAProtectedVolume(isSticky: Bool) throws {
        var test = try TransferWorld()
        let old = try test.deploy {
            $0 = spec("old", "s app /d")
            if isSticky { $0.labels[SlotHomes.label] = "true" }
        }
        let node = try #require(test.tables.nodes.sorted.first)
        var description = node.description
        description?.volumes = [NodeVolume(name: "data", usedAt: .zero, service: old.id)]
        try test.world.apply([.observeNode(node.id, node.status, description)])
        let twin = Service(id: ServiceID(value: 9), spec: spec("new", "t app /d"))
        let warnings = VolumeRivals(test.tables).warnings(for: twin)
        #expect(
            warnings.count == 1 && warnings[0].contains(isSticky ? "only one of the two runs" : "both write to data"))
        let new = try add("t app /d", to: &test)
        #expect(new.rivals == (isSticky ? [old.id] : []))
    }
}
