import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration
@testable import Placing
@testable import Recovering

/// Two replicas bind one path, and move between two nodes.
@Suite struct FolderCopyTests {
    private static let path = "/srv/uploads"
    private var world: World
    private let web: Service

    init() throws {
        world = try World(nodes: 2)
        web = try world.service(mode: .replicated(2)) {
            let source = Mount.Source.bind(path: Self.path, propagation: .rprivate, createsSource: false)
            $0.task.container.mounts = [Mount(source: source, target: "/uploads")]
        }
        try start(1, on: 0)
        try start(2, on: 0)
    }

    private mutating func start(_ slot: UInt64, on index: Int) throws {
        world.now = world.now + .seconds(60)
        let former = world.tables.tasks(of: web.id).filter { $0.slot == slot }
        if !former.isEmpty { try world.apply(former.map { .delete(.task($0.id), version: nil) }) }
        let node = world.tables.nodes.sorted[index].id
        try world.task(of: web, slot: slot, on: node, .running) {
            $0.status.container = ContainerStatus(containerID: "c")
        }
        try record()
    }

    /// The ledger stores new records first, and marks the others in its next round.
    private mutating func record() throws {
        for _ in 0..<2 { try world.run(.bindings) }
    }

    /// The nodes whose folder the kit covers.
    private var covered: [String] {
        let tables = world.tables
        return tables.nodes.sorted.filter { !tables.coverage(on: $0).isEmpty }.map(\.hostname)
    }

    private func backup(_ id: String, of host: String, after seconds: Int) -> StoredBackup {
        StoredBackup(id: id, repository: "r", volume: Self.path, host: host, time: world.now + .seconds(seconds))
    }

    @Test mutating func theKitCoversACopyUntilItsLastReplicaHasMoved() throws {
        try start(1, on: 1)
        #expect(covered == ["n1", "n2"])
        try start(2, on: 1)
        #expect(covered == ["n2"])
        try start(1, on: 0)
        try start(2, on: 0)
        #expect(covered == ["n1"])
    }

    @Test mutating func aStoppedServiceKeepsItsLastCopy() throws {
        try start(1, on: 1)
        try start(2, on: 1)
        try world.update(web) { $0.mode = .replicated(0) }
        try world.apply(world.tables.tasks(of: web.id).map { .delete(.task($0.id), version: nil) })
        try record()
        #expect(covered == ["n2"])
    }

    @Test mutating func theCopyOfARenamedServiceGivesWay() throws {
        let task = web.spec.task
        let site = try world.service("site") { $0.task = task }
        try world.apply(world.tables.tasks(of: web.id).map { .delete(.task($0.id), version: nil) })
        try world.apply([.delete(.service(web.id), version: nil)])
        let node = world.tables.nodes.sorted[1].id
        try world.task(of: site, on: node, .running) { $0.status.container = ContainerStatus(containerID: "c") }
        try record()
        for var record in world.tables.volumes.sorted {
            record.folder?.isCreated = true
            try world.apply([.update(.volume(record), bySpec: false)])
        }
        let backups = [backup("old", of: "n1", after: 1), backup("used", of: "n2", after: 2)]
        let data = try RecoverySelection(world.tables, backups: backups, chosen: [], unreadable: []).data
        #expect(data.count == 2 && data.filter { !$0.services.isEmpty }.map(\.snapshot) == ["used"])
    }

    @Test mutating func aStateWithoutMarksRestoresTheUsedCopyOnceThatHasABackup() throws {
        try start(1, on: 1)
        try start(2, on: 1)
        for var record in world.tables.volumes.sorted {
            record.folder?.isSuperseded = false
            record.folder?.isCreated = true
            try world.apply([.update(.volume(record), bySpec: false)])
        }
        func chosen(_ backups: [StoredBackup], named: [String] = []) throws -> [String] {
            try RecoverySelection(world.tables, backups: backups, chosen: named, unreadable: []).data.map(\.snapshot)
        }
        let (used, stale) = (backup("used", of: "n2", after: 1), backup("stale", of: "n1", after: 2))
        #expect(try chosen([used, stale]) == ["used"])
        #expect(try chosen([stale]) == ["stale"])
        #expect(try chosen([used, stale], named: ["stale"]) == ["stale"])
    }
}
