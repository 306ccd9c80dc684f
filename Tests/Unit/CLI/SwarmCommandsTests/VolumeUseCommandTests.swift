import ClusterModel
import ClusterState
import EngineFakes
import EnginePorts
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// The service and the backup that `volume use` means, and what it says about a slot's data.
@Suite struct VolumeUseCommandTests {
    private let swarmctl = CommandLineTool.swarmctl

    private func create(_ name: String, volume: String = "data", on engine: FakeEngine) async throws {
        let made = try await swarmctl(
            "service", "create", "-d", "--name", name, "--label", "com.docker.stack.namespace=shop", "--mount",
            "src=\(volume),dst=/d", "web:1", on: engine)
        try #require(made.status == 0, "\(made)")
    }

    @Test func aWrongNameLeadsToTheRightOne() async throws {
        try await FakeEngine.serve { engine in
            try await create("shop_pg", volume: "rows", on: engine)
            let rows = [
                (["rows"], "`swarmctl volume use shop_pg.1`"),
                (["rows", "--empty"], "`swarmctl volume use shop_pg.1`"),
                (["pg", "--empty"], "Did you mean shop_pg?"),
                (["shop_pg.2"], "shop_pg.1 at /d"),
            ]
            for (words, hint) in rows {
                let result = try await swarmctl.run(["volume", "use"] + words, on: engine)
                #expect(result.status == 1 && result.stderr.contains(hint), "\(words): \(result)")
            }
        }
    }

    @Test func aKeyDoesNotSelectTheServiceWhoseIDBeginsWithIt() async throws {
        try await FakeEngine.serve { engine in
            try await create("shop_other", on: engine)
            let other = try #require(try await engine.cluster.tables().services.sorted.first)
            let key = String(other.id.description.prefix(4))
            try await create("shop_\(key)", volume: "rows", on: engine)
            let result = try await swarmctl("volume", "use", key, "--empty", "--detach", on: engine)
            #expect(result.status == 1 && result.stderr.contains("may mean service shop_\(key)"), "\(result)")
        }
    }

    @Test func aNewServiceWaitsForItsDataWhileAnotherNodeHasAVolumeOfThatName() async throws {
        try await FakeEngine.serve { engine in
            try await create("shop_pg", on: engine)
            for number in [2, 3] as [UInt128] {
                try await engine.cluster.addWorker(number, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            }
            let before = try await swarmctl("volume", "use", "shop_pg", on: engine)
            #expect(before.stdout.hasPrefix("shop_pg.1 has its data"), "\(before)")
            var task = try #require(try await engine.cluster.tables().tasks.sorted.first)
            try await engine.cluster.apply([.delete(.task(task.id), version: nil)])
            var status = TaskStatus(state: .pending, error: "its volumes are on node n3, which is down")
            status.statedCause = Cause(TaskCause.volumeNodeUnavailable, subject: "n3")
            task.nodeID = nil
            task.status = status
            try await engine.cluster.apply([
                .create(.task(task)), .observeNode(NodeID(value: 3), NodeStatus(state: .down), nil),
            ])
            let after = try await swarmctl("volume", "use", "shop_pg", on: engine)
            #expect(after.stdout.hasPrefix("shop_pg.1 waits for its data"), "\(after)")
        }
    }

    @Test func anUnreadableRepositoryBlocksOnlyAChoiceByTime() async throws {
        let backup = StoredBackup(id: "aaaaaaa0", repository: "/b", volume: "data", host: "n2", time: .zero)
        try await FakeEngine.serve(backups: FakeBackups([(backup: backup, bytes: 100)])) { engine in
            try await engine.cluster.changeCluster {
                $0.repositories = ["/b", "/gone"].map { BackupRepository(location: $0, password: "p") }
            }
            try await engine.cluster.addWorker(2)
            try await create("shop_pg", on: engine)
            for command in [["volume", "restore", "data"], ["volume", "use", "shop_pg"]] {
                func plan(_ words: String...) async throws -> CommandLineTool.Output {
                    try await swarmctl.run(command + ["--dry-run"] + words, on: engine)
                }
                for choice in ["latest", "bbbbbbb0"] {
                    let refused = try await plan("--at", choice)
                    #expect(refused.status == 1 && refused.stderr.contains("with --from"), "\(refused)")
                }
                for words in [["--at", "aaaaaaa0"], ["--at", "latest", "--from", "/b"]] {
                    let chosen = try await swarmctl.run(command + ["--dry-run"] + words, on: engine)
                    #expect(chosen.status == 0 && chosen.stdout.contains("from the backup aaaaaaa0"), "\(chosen)")
                }
            }
        }
    }
}
