import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import NodeExchange
import Primitives
import Testing

@testable import CommandSupport
@testable import Operations
@testable import StackClient
@testable import SwarmClient

/// Moves and standby copies in the commands.
@Suite struct VolumeMoveTests {
    private let now = Timestamp(nanoseconds: 1_790_000_000_000_000_000)

    private func move(_ phase: Docker.VolumeTransfer.Phase, fault: String? = nil) -> Docker.VolumeTransfer {
        var move = Docker.VolumeTransfer(ID: "t", Volumes: ["data"], Source: "n2", Target: "n3", Phase: phase)
        (move.TargetID, move.Fault, move.Tasks) = ("id3", fault, [.init(Name: "db.1")])
        (move.CopiedBytes, move.TotalBytes) = (1000, 5000)
        return move
    }

    @Test func aMoveEndsOnceItsTasksRunOnTheTarget() {
        var watch = MoveWatch(move(.copying))
        #expect(watch.announcement == ["Moving volume data (5kB) from n2 to n3", "These tasks restart on n3: db.1"])
        #expect(watch.line(hasAmounts: true) == "copying to n3: 4kB of 5kB left")
        #expect(watch.line(hasAmounts: false) == "copying to n3")
        var record = move(.switched)
        #expect(watch.note(record, at: .zero) == .goOn)
        record.Tasks[0].RunsOnTarget = true
        #expect(watch.note(record, at: .zero) == .done)
        #expect(watch.verdict(among: [.init(Name: "data", NodeID: "id3", Node: "n3")]) == .done)
        #expect(watch.verdict(among: [.init(Name: "data", NodeID: "id2", Node: "n2")]) != .done)
    }

    @Test func onlyAFaultThatLastsEndsTheWait() {
        var watch = MoveWatch(move(.copying))
        for (second, fault) in [(0, "full"), (59, "full"), (60, nil), (61, "full"), (120, "full")] {
            #expect(watch.note(move(.copying, fault: fault), at: .seconds(second)) == .goOn)
        }
        let last = "\(watch.note(move(.copying, fault: "full"), at: .seconds(121)))"
        #expect(last.contains("goes on trying") && last.contains("volume move --cancel n2/data"))
        #expect(
            watch.note(move(.cancelled, fault: "no room"), at: .zero)
                == .failed("the move was given up: no room. The data stays on n2"))
    }

    @Test func theCommandAnnouncesStartsListsAndCancelsAMove() async throws {
        let nodes = FakeClusterVolumes(readings: ["n2": [VolumeReading(name: "data", bytes: 5000)]])
        try await FakeEngine.serve(clusterVolumes: nodes) { engine in
            func volume(_ words: String...) async throws -> CommandLineTool.Output {
                try await CommandLineTool.swarmctl.run(["volume"] + words, on: engine)
            }
            try await engine.cluster.addWorker(2, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let begun = try await volume("move", "data", "n1", "--bwlimit", "20M", "--detach")
            #expect(begun.status == 0 && begun.stdout.hasPrefix("Moving volume data (5kB) from n2 to n1\n"), "\(begun)")
            #expect(try await engine.cluster.tables().cluster?.transfers.map(\.bytesPerSecond) == [20 << 20])
            let listed = try await volume("ls", "--cluster", "--format", "{{.Node}} {{.Name}} {{.Size}} {{.Copy}}")
            #expect(listed.stdout == "n2 data 5kB moving to n1\n", "\(listed)")
            #expect(try await volume("move", "--cancel", "data").status == 0)
            #expect(try await volume("move", "--cancel", "data").status == 1)
            #expect(try await volume("move", "data").status == 64)
        }
    }

    @Test func aMoveBackSaysThatTheFormerDataIsKeptAside() async throws {
        try await FakeEngine.serve { engine in
            for number: UInt128 in [2, 3] {
                try await engine.cluster.addWorker(number, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            }
            // The standby copy replaces the move as the volume's transfer in the list.
            try await engine.cluster.addWorker(4)
            try await engine.cluster.changeCluster { [now] cluster in
                let steps: [(UInt128, UInt128, VolumeTransfer.Phase)] = [(2, 3, .switched), (3, 4, .standby)]
                cluster.transfers = steps.map { source, target, phase in
                    VolumeTransfer(
                        id: TransferID(value: source), volumes: ["data"], source: NodeID(value: source),
                        target: NodeID(value: target), phase: phase, since: now)
                }
            }
            let back = try await CommandLineTool.swarmctl.run(["volume", "move", "-d", "data", "n2"], on: engine)
            #expect(back.stdout.contains("n2 still has a volume data, and keeps it as data-aside-"), "\(back)")
        }
        let watch = MoveWatch(move(.copying))
        #expect(watch.asideNotices(.init(Volumes: [.init(Name: "data", NodeID: "id3", Node: "n3")])).count == 1)
        #expect(watch.asideNotices(.init(Volumes: [.init(Name: "data", NodeID: "id2", Node: "n2")])).isEmpty)
    }

    @Test func aStandbyCopyIsListedAndTakesOverFromARemovedNode() {
        var copy = move(.standby)
        copy.DataTime = (now + .seconds(-12)).rfc3339
        var volume = Docker.ClusterVolume(Name: "data", NodeID: "id2", Node: "n2")
        (volume.TransferID, volume.Services, volume.Users, volume.Backup) = ("t", ["db"], ["db.1.x7"], .init())
        let list = Docker.ClusterVolumeList(Volumes: [volume], Transfers: [copy])
        let row = ClusterVolumeListing.rows(of: list, now: now)[0]
        #expect(row["Copy"] == "standby on n3, as of 12 seconds ago")
        #expect(row["UsedBy"] == "db.1" && row["LastBackup"] == "none from this node")
        let notice = RemovalNotice.text("n2", id: "id2", [], [], list, now: now)
        #expect(notice?.hasPrefix("the standby copy on n3 takes over, with the data of ") == true)
    }

    @Test func onlyARemovalThatIsAcceptedNamesTheLostVolumes() async throws {
        try await FakeEngine.serve { engine in
            try await engine.cluster.addWorker(2, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let refused = try await CommandLineTool.swarmctl.run(["node", "rm", "n2"], on: engine)
            #expect(refused.stderr.hasPrefix("swarmctl: node n2 is not down"), "\(refused)")
            let forced = try await CommandLineTool.swarmctl.run(["node", "rm", "--force", "n2"], on: engine)
            #expect(forced.stderr == "volumes that leave the cluster with n2: data\n", "\(forced)")
        }
    }

    @Test func aTaskOnAStandbyCopyShowsTheTimeOfItsData() throws {
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "db.1.x", serviceName: "db",
            serviceVersion: 0, spec: TaskSpec(container: ContainerSpec(image: "db:1")),
            status: TaskStatus(state: .running, message: "started"), dataTime: now)
        let docker = Docker.Task(task) { _ in nil }
        #expect(docker.Status.Message == "started; continues with the data of \(now.rfc3339)")
        func error(at time: Timestamp, format: String? = nil) throws -> String {
            TaskListing.rows(of: [docker], nodes: [:], now: time, try OutputOptions.with(format: format).style)[0][
                "Error"] ?? ""
        }
        #expect(try error(at: now).wholeMatch(of: /continues with the data of \d\d:\d\d:20/) != nil)
        #expect(try error(at: now + .seconds(200_000)).wholeMatch(of: /.* of 2026-09-\d\d \d\d:\d\d:20/) != nil)
        #expect(try error(at: now, format: "json").isEmpty)
    }

    @Test func aChangeOfOnlyThePoliciesIsShownAndDeployed() async throws {
        @Sendable func file(_ keys: String) -> String {
            "services: {db: {image: \"web:1\", volumes: [\"data:/data\"]}}\nvolumes: {data: {external: true\(keys)}}"
        }
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", file(""), "--new-volumes", on: engine).status == 0)
            let before = try await engine.cluster.tables().tasks.sorted.map(\.id)
            let diff = try await folder.stack("diff", file(", x-standby: 30s"), on: engine)
            #expect(diff.stdout.hasPrefix("~ service app_db: no task is restarted\n"), "\(diff)")
            #expect(diff.stdout.contains("volumes.data.x-standby   + 30s\n") && !diff.stdout.contains("volumes./data"))
            let first = try await folder.stack("deploy", file(", x-standby: 30s"), on: engine)
            #expect(first.status == 0 && first.stderr.contains("standby copy every 30s"), "\(first)")
            let second = try await folder.stack("deploy", file(", x-standby: 1m"), on: engine)
            #expect(second.status == 0 && !second.stderr.contains("standby copy every"), "\(second)")
            let tables = try await engine.cluster.tables()
            #expect(tables.service(named: "app_db")?.spec.standbyInterval == .seconds(60))
            #expect(tables.tasks.sorted.map(\.id) == before)

            let saved = try await folder.stack("diff", file(", x-backup: /mnt/backup"), on: engine)
            #expect(saved.stdout.hasPrefix("+ repository /mnt/backup: added first"), "\(saved)")
        }
    }
}
