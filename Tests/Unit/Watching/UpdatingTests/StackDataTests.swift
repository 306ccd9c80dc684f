import Access
import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Updating

@Suite struct StackDataTests {
    private var world: UpdateWorld

    init() throws { world = try UpdateWorld() }

    private var check: ImageCheck {
        let images = WatchedImage.all(in: world.tables) { $0.stack == "shop" }
        var check = ImageCheck(images, for: .administrator, in: world.tables)
        check.describeUpdate(of: images, ofStack: "shop", in: world.tables, now: world.now)
        return check
    }

    private static func volume(_ name: String, at target: String, _ definition: VolumeDefinition = VolumeDefinition())
        -> Mount
    {
        Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: target)
    }

    private static func bind(_ path: String, at target: String) -> Mount {
        Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: target)
    }

    private mutating func addKit() throws {
        let key = try #require(UnlockKey(bytes: [UInt8](repeating: 1, count: UnlockKey.byteCount)))
        let kit = RecoveryKit(id: "kit", repository: "/mnt/backup", key: key, createdAt: world.now)
        try world.change { $0.kit = kit }
    }

    @Test mutating func `Written data of the whole stack is named before any node has it`() throws {
        try world.addData()
        var config = Self.bind("/srv/config", at: "/config")
        config.readOnly = true
        try world.add("web") {
            $0.task.container.mounts = [
                Self.volume("shop_uploads", at: "/uploads"), Self.volume("", at: "/tmp/work"), config,
                Self.volume("shop_data", at: "/data"), Self.bind("/srv/media/", at: "/media"),
                Self.bind("/var/run/docker.sock", at: "/docker.sock"), Self.bind("/lib/modules", at: "/lib/modules"),
            ]
        }
        try world.add("db", image: "postgres:17", schedule: nil)
        try world.add("web", stack: "other") { $0.task.container.mounts = [Self.volume("other_data", at: "/data")] }
        #expect(check.Saved == ["volume shop_data"])
        let expected = [
            "/srv/media", "the unnamed volume of shop_db", "the unnamed volume of shop_web at /tmp/work",
            "volume shop_uploads",
        ]
        #expect(check.Unsaved == expected)
    }

    @Test mutating func `Data is not named if all of its writers decline a backup`() throws {
        let mounts = [Self.volume("shop_data", at: "/data"), Self.bind("/srv/cache", at: "/cache")]
        try world.add("a") { ($0.task.container.mounts, $0.kitSkips) = (mounts, ["*"]) }
        try world.add("b") { ($0.task.container.mounts, $0.kitSkips) = (mounts, ["/cache"]) }
        #expect(check.Unsaved == ["volume shop_data"])
        try world.update("shop_b") { $0.kitSkips.insert("/data") }
        #expect(check.Unsaved == [])
    }

    @Test mutating func `A kit protects volumes, except for those with a driver`() throws {
        let share = Self.volume("shop_share", at: "/share", VolumeDefinition(options: ["type": "nfs"]))
        try world.add("web") {
            $0.task.container.mounts = [
                Self.volume("shop_data", at: "/data"), Self.volume("shop_new", at: "/new"), share,
            ]
        }
        #expect(check.Saved == [] && check.Unsaved?.count == 3)
        try addKit()
        #expect(check.Saved == ["volume shop_data"] && check.Unsaved == ["volume shop_share"])
    }

    @Test mutating func `A database counts by its own files`() throws {
        let mounts = [Self.volume("pg", at: "/var/lib/postgresql/data"), Self.bind("/srv/init", at: "/init")]
        try world.add("web") { $0.task.container.mounts = [mounts[1]] }
        try world.add("bare", image: "mariadb:11")
        try world.add("custom") { $0.task.container.mounts = mounts }
        try world.add("test", image: "postgres:17") {
            ($0.task.container.mounts, $0.kitSkips) = (mounts, ["/var/lib/postgresql/data"])
        }
        #expect(world.tables.databasesWithData == ["shop_bare", "shop_custom"])
    }

    @Test mutating func `An update of the whole stack leaves out opt-outs, one-off jobs and held services`() throws {
        let watchtower = "com.centurylinklabs.watchtower.enable"
        try world.add("a", schedule: nil)
        try world.add("b", schedule: nil) { $0.labels[ServiceSpec.manualUpdatesLabel] = "true" }
        try world.add("c", schedule: nil) { $0.task.container.labels[watchtower] = "false" }
        try world.add("d") { $0.task.container.labels[watchtower] = "false" }
        try world.add("e") { $0.mode = .replicated(0) }
        try world.add("f") { $0.mode = .globalJob }
        try world.add("g") { ($0.mode, $0.labels[JobSchedule.Label.times.rawValue]) = (.globalJob, "@daily") }
        let expected: [String?] = [
            nil, "it has x-auto-update: false", "it has the label \(watchtower)=false", nil, "it has 0 replicas",
            "it is a job without a schedule, which would run again", nil,
        ]
        #expect(check.Services.map(\.LeftOutBecause) == expected)
    }

    @Test mutating func `A completed service is left out, unless another one depends on it`() throws {
        for key in ["import", "migrate"] { try world.add(key, schedule: nil) { $0.task.restart.condition = .none } }
        try world.add("web", schedule: nil) { $0.labels[ServiceSpec.dependenciesLabel] = "migrate" }
        try world.pass(seconds: 5)
        #expect(check.Services.allSatisfy { $0.LeftOutBecause == nil })
        for task in world.tables.tasks.sorted where task.serviceName != "shop_web" {
            try world.apply([.observeTask(task.id, TaskStatus(state: .complete, timestamp: world.now))])
        }
        try world.pass(seconds: 5)
        #expect(check.Services.map(\.LeftOutBecause) == ["it has run to its end, and would run again", nil, nil])
    }
}
