import ClusterModel
import ClusterState
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// The backup and the node that `volume restore` chooses.
@Suite struct VolumeRestoreTests {
    /// The host, the seconds since the fake's nodes have joined, and the size.
    private typealias Saved = (host: String, second: Int, bytes: UInt64)

    /// Serves a cluster of `n1`, `n2` and `n3`. The backups of `data` have the ids `aaaaaaa0`, `aaaaaaa1` and so on.
    private func serve(
        _ saved: [Saved], adjust: (Int, inout StoredBackup) -> Void = { _, _ in },
        _ body: @Sendable (FakeEngine) async throws -> Void
    ) async throws {
        let start = Timestamp(nanoseconds: 1_790_000_000_000_000_000)
        let stored = saved.enumerated().map { index, saved in
            var backup = StoredBackup(
                id: "aaaaaaa\(index)", repository: "/b", volume: "data", host: saved.host,
                time: start + .seconds(saved.second))
            adjust(index, &backup)
            return (backup: backup, bytes: saved.bytes)
        }
        try await FakeEngine.serve(backups: FakeBackups(stored)) { engine in
            try #require(engine.cluster.now() == start)
            try await engine.cluster.changeCluster {
                $0.repositories = [BackupRepository(location: "/b", password: "p")]
            }
            try await engine.cluster.addWorker(2)
            try await engine.cluster.addWorker(3, volumes: [NodeVolume(name: "old", usedAt: .zero)])
            try await body(engine)
        }
    }

    private func plan(_ words: String..., on engine: FakeEngine) async throws -> CommandLineTool.Output {
        try await CommandLineTool.swarmctl.run(["volume", "restore", "--dry-run"] + words, on: engine)
    }

    /// The first backup is of a removed node, of a former cluster's node with the same name, or of a moved volume.
    @Test(arguments: [("lost", 10), ("n2", -10), ("n3", 10)])
    func theBackupOfAnEmptyVolumeIsRestoredOnlyByChoice(host: String, second: Int) async throws {
        try await serve([(host, second, 1000), ("n2", 20, 30), ("n2", 30, 40)]) { engine in
            let refused = try await plan("data", on: engine)
            #expect(refused.status == 1 && refused.stdout.isEmpty && refused.stderr.contains("has 4% of"), "\(refused)")
            #expect(refused.stderr.contains("with --at aaaaaaa0, or the newest with --at aaaaaaa2"))
            #expect(refused.stderr.contains(/\(n2, \d{4}-\d\d-\d\d \d\d:\d\d:\d\d\)/), "\(refused)")
            for id in ["aaaaaaa0", "aaaaaaa2"] {
                let chosen = try await plan("data", "--at", id, on: engine)
                #expect(chosen.stdout.contains("from the backup \(id)") && chosen.stderr.isEmpty, "\(chosen)")
            }
            let dated = try await plan("data", "--at", "2100-01-01", on: engine)
            #expect(dated.status == 0 && dated.stderr.contains("may show a new, empty volume"), "\(dated)")
        }
    }

    @Test(arguments: [("n2", 20, true), ("n2", 5_000, false), ("n3", 20, false)] as [(String, UInt64, Bool)])
    func aNewVolumeThatWasAlwaysEmptyIsPassedOver(host: String, bytes: UInt64, isPassed: Bool) async throws {
        let saved: [Saved] = [(host, 10, 1_000_000), ("n2", 20, bytes), ("n2", 30, 20)]
        func tag(_ index: Int, _ backup: inout StoredBackup) {
            backup.identity = VolumeIdentity(lineage: LineageID(value: index == 0 ? 1 : 2))
            backup.bytes = saved[index].bytes
        }
        try await serve(saved, adjust: tag) { engine in
            let output = try await plan("data", on: engine)
            #expect(output.status == (isPassed ? 0 : 1) && output.stderr.contains("--at aaaaaaa2"), "\(output)")
            #expect(output.stdout.contains("from the backup aaaaaaa0") == isPassed, "\(output)")
            #expect(try await plan("data", "--at", "aaaaaaa2", on: engine).stdout.contains("from the backup aaaaaaa2"))
        }
    }

    @Test func aVolumeThatWasEmptiedOnItsNodeIsNoticed() async throws {
        try await serve([("n2", 10, 1000), ("n2", 20, 0)]) { engine in
            let refused = try await plan("data", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("--at aaaaaaa0"), "\(refused)")
        }
    }

    @Test(arguments: ["n3", "lost"]) func aBackupOfSimilarSizeIsRestored(formerHost: String) async throws {
        try await serve([(formerHost, 10, 1000), ("n2", 20, 500)]) { engine in
            let output = try await plan("data", on: engine)
            #expect(output.stdout.hasPrefix("Would restore data on n2 from the backup aaaaaaa1"), "\(output)")
            #expect(output.stderr.contains("--at aaaaaaa0 restores that one") == (formerHost == "lost"))
        }
    }

    @Test(arguments: ["n3", "lost"]) func theNodeSatisfiesTheServicesConstraints(wanted: String) async throws {
        try await serve([("n2", 10, 1000)]) { engine in
            var spec = ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "web:1")))
            let source = Mount.Source.volume(name: "data", copiesImageContent: true, definition: VolumeDefinition())
            spec.task.container.mounts = [Mount(source: source, target: "/data")]
            spec.task.placement.constraints = [try Constraint(parsing: "node.hostname==\(wanted)")]
            spec.mode = .replicated(0)
            try await engine.cluster.apply([.create(.service(Service(id: ServiceID(value: 7), spec: spec)))])
            let output = try await plan("data", on: engine)
            if wanted == "n3" {
                #expect(output.stdout.hasPrefix("Would restore data on n3 ") && output.stderr.isEmpty, "\(output)")
            } else {
                #expect(output.status == 1 && output.stderr.contains("satisfies the placement of db"), "\(output)")
            }
            let named = try await plan("n2/data", on: engine)
            #expect(named.status == 0 && named.stderr.contains("does not allow its tasks on n2"), "\(named)")
        }
    }

    /// `n2` was cut off, and `n4` has taken over. Without `n4`, the cluster was lost since.
    @Test(arguments: [true, false]) func aFormerOwnersLaterBackupIsRestoredOnlyByChoice(hasOwner: Bool) async throws {
        try await serve([("n2", 10, 1000), ("n4", 20, 1000), ("n2", 21, 1000)]) { engine in
            if hasOwner { try await engine.cluster.addWorker(4, volumes: [NodeVolume(name: "data", usedAt: .zero)]) }
            for words in [[], ["--at", "2100-01-01"]] {
                let refused = try await CommandLineTool.swarmctl.run(
                    ["volume", "restore", "--dry-run", "data"] + words, on: engine)
                #expect(refused.status == 1 && refused.stderr.contains("with --at aaaaaaa1, or"), "\(refused)")
                #expect(refused.stderr.contains("n4 has it now") == hasOwner)
            }
            let chosen = try await plan("data", "--at", "aaaaaaa2", on: engine)
            #expect(chosen.status == 0, "\(chosen)")
        }
    }

    @Test func theOwnersNewestBackupIsRestoredAfterAMoveBack() async throws {
        try await serve([("n4", 10, 1000), ("n2", 20, 1000), ("n4", 30, 1000)]) { engine in
            try await engine.cluster.addWorker(4, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let output = try await plan("data", on: engine)
            #expect(output.stdout.hasPrefix("Would restore data on n4 from the backup aaaaaaa2"), "\(output)")
        }
    }

    @Test(arguments: [10, 900] as [UInt64]) func anEarlierVolumeOfTheNameIsNamed(bytes: UInt64) async throws {
        func create(_ index: Int, _ backup: inout StoredBackup) { backup.created = .zero + .seconds(min(index, 1)) }
        try await serve([("n2", 10, 1000), ("n2", 20, bytes), ("n2", 30, bytes)], adjust: create) { engine in
            let output = try await plan("data", "--at", "latest", on: engine)
            #expect((output.status == 1) == (bytes == 10) && output.stderr.contains("--at aaaaaaa0"), "\(output)")
            let list = try await CommandLineTool.swarmctl.run(
                ["volume", "ls", "--backups", "--format", "{{.Size}}"], on: engine)
            #expect(list.stdout.hasSuffix("\n\(bytes)B\n"), "\(list)")
        }
    }

    @Test func aTimeChoosesAFormerNodesBackupAfterAMoveBack() async throws {
        try await serve([("n4", 10, 1000), ("n2", 20, 1000)]) { engine in
            try await engine.cluster.addWorker(4, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let output = try await plan("data", "--at", "20991231", on: engine)
            #expect(output.stdout.contains("from the backup aaaaaaa1"), "\(output)")
        }
    }

    @Test func aDamagedRepositoryFailsItsCheck() async throws {
        try await serve([]) { engine in
            try await engine.cluster.changeCluster {
                $0.repositories.append(BackupRepository(location: "/damaged", password: "p"))
            }
            let output = try await CommandLineTool.swarmctl.run(["volume", "repository", "check"], on: engine)
            #expect(output.status == 1 && output.stdout == "No damage in /b\n", "\(output)")
            #expect(output.stderr.contains("/damaged is damaged (pack 9ac31ea8"), "\(output)")
        }
    }

    @Test func aDisconnectedOwnerCanBeRemoved() async throws {
        try await serve([("n4", 10, 1000)]) { engine in
            try await engine.cluster.addWorker(4, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let tables = try await engine.cluster.tables()
            var node = try #require(tables.nodes[NodeID(value: 4)])
            node.status.state = .disconnected
            try await engine.cluster.apply([.observeNode(node.id, node.status, nil)])
            let output = try await plan("n2/data", on: engine)
            #expect(output.status == 1 && output.stderr.contains("swarmctl node rm --force \(node.id)"), "\(output)")
        }
    }

    @Test func aNewNameIsCheckedBeforeThePlanIsShown() async throws {
        try await serve([("n2", 10, 1000)]) { engine in
            let bad = try await plan("data", "--as", "a/b", on: engine)
            #expect(bad.status == 1 && bad.stdout.isEmpty && bad.stderr.contains("is not a volume name"), "\(bad)")
            let taken = try await plan("data", "--as", "old", on: engine)
            #expect(taken.status == 0 && taken.stderr.contains("another volume old stays on n3"), "\(taken)")
            let early = try await plan("data", "--at", "2020-03-01 14:00", on: engine)
            #expect(early.stderr.contains("has no backup from before 2020-03-01 14:00:59:"), "\(early)")
        }
    }
}
