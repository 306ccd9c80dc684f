import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import NodeExchange
import Primitives
import Telemetry
import Testing

@testable import ClusterAPI
@testable import EnginePorts
@testable import MonitorAPI

/// `/swarm/volumes`, and the other places in which the API shows backups, moves and standby copies.
@Suite struct ClusterVolumeTests {
    private static let transfer = TransferID(value: 9)

    /// `n2` has `data` with a standby copy of this age on `n3`, and `logs` with an overdue backup.
    private func fill(_ engine: FakeEngine, age: Duration = .seconds(20), fault: String = "") async throws {
        let now = engine.cluster.now()
        let backup = BackupStatus(savedAt: now + .seconds(-100_000), dueAt: now + .seconds(-4000), fault: "no route")
        try await engine.cluster.addWorker(
            2,
            volumes: [
                NodeVolume(name: "data", usedAt: now, transferFault: fault),
                NodeVolume(name: "logs", usedAt: now, backup: backup),
            ])
        let copy = VolumeCopy(transfer: Self.transfer, stage: .consistent, dataTime: now + (.zero - age))
        try await engine.cluster.addWorker(
            3, volumes: [NodeVolume(name: "data", usedAt: now, service: ServiceID(value: 4), copy: copy)])
        try await engine.cluster.changeCluster {
            $0.transfers = [
                VolumeTransfer(
                    id: Self.transfer, volumes: ["data"], source: NodeID(value: 2), target: NodeID(value: 3),
                    phase: .standby, since: now, interval: .seconds(30))
            ]
        }
    }

    private func list(_ engine: FakeEngine, _ filters: String = "{}") async throws -> Docker.ClusterVolumeList {
        try await TestClient(engine: engine).get("/swarm/volumes?filters=\(TestClient.escaped(filters))").decoded()
    }

    private func mounting(_ labels: [String: String]) -> Docker.ServiceSpec {
        Docker.ServiceSpec(spec(mounting: labels))
    }

    private func spec(mounting labels: [String: String]) -> ServiceSpec {
        let mount = ClusterModel.Mount(
            source: .volume(name: "data", copiesImageContent: true, definition: VolumeDefinition(labels: labels)),
            target: "/data")
        var spec = ServiceSpec(name: "db", task: TaskSpec(container: ContainerSpec(image: "web:1")))
        spec.task.container.mounts = [mount]
        return spec
    }

    @Test func theListHasSizesAndUsersButNoCopies() async throws {
        let nodes = FakeClusterVolumes(readings: ["n2": [VolumeReading(name: "data", bytes: 500, users: ["shell"])]])
        try await FakeEngine.serve(clusterVolumes: nodes) { engine in
            try await fill(engine)
            try await engine.cluster.addWorker(4, volumes: [NodeVolume(name: "far", usedAt: .zero)])
            let all = try await list(engine)
            #expect(all.Volumes.map { "\($0.Node)/\($0.Name)" } == ["n2/data", "n2/logs", "n4/far"])
            #expect(all.Volumes.map(\.Size) == [500, nil, nil] && all.Volumes.map(\.Users) == [["shell"], nil, nil])
            #expect(all.Warnings == ["node n4 has not told the sizes and users of its volumes: no answer"])
            let copy = try #require(all.Transfers.first)
            #expect(copy.Phase == .standby && copy.Target == "n3" && copy.DataTime != nil && copy.Fault == nil)
            #expect(try await list(engine, #"{"name":["^fa"]}"#).Volumes.map(\.Name) == ["far"])
            #expect(try await list(engine, #"{"problems":["true"]}"#).Volumes.map(\.Name) == ["logs"])
            let target: Docker.Node = try await TestClient(engine: engine).get("/nodes/n3").decoded()
            #expect(target.Description?.ServicesWithVolumes == nil)
        }
    }

    @Test(arguments: [(600, "", "is stale"), (20, "the disk is full", "is not refreshed: the disk is full")])
    func problemsAreWarningsOfInfoAndMetrics(age: Int, fault: String, expected: String) async throws {
        try await FakeEngine.serve { engine in
            try await fill(engine, age: .seconds(age), fault: fault)
            let info: Docker.Info = try await TestClient(engine: engine).get("/info").decoded()
            for start in [
                "n2/data: its standby copy on n3 \(expected)", "n2/logs: its backup is overdue",
                "n2/logs: its backup fails: no route",
            ] { #expect(info.Warnings.contains { $0.hasPrefix("WARNING: volume " + start) }, "\(info.Warnings)") }

            var (exposition, omitted) = (Exposition(.init(accept: nil), reserving: 0), Omissions())
            exposition.add(volumesOf: try await engine.cluster.tables(), now: engine.cluster.now(), &omitted)
            let lines = String(decoding: exposition.finish(), as: UTF8.self).split(separator: "\n")
            func value(_ name: String, _ volume: String) -> Double? {
                lines.first { $0.hasPrefix("swarm_volume_\(name){") && $0.contains("volume=\"\(volume)\"") }?
                    .split(separator: " ").last.flatMap { Double($0) }
            }
            #expect(value("standby_age_seconds", "data") == Double(age) && value("standby_stale", "data") == 1)
            #expect(value("backup_overdue", "logs") == 1 && value("backup_timestamp_seconds", "logs") == 1_789_900_000)
            #expect(value("backup_overdue", "data") == nil)
            let kind = fault.isEmpty ? "standby-stale" : "standby-failing"
            #expect(lines.contains { $0.hasPrefix("swarm_volume_problem{") && $0.contains(kind) })
        }
    }

    @Test func aMoveIsTriedStartedAndCancelled() async throws {
        let nodes = FakeClusterVolumes(readings: ["n2": [VolumeReading(name: "data", bytes: 500)]])
        try await FakeEngine.serve(clusterVolumes: nodes) { engine in
            for number: UInt128 in [2, 3] {
                try await engine.cluster.addWorker(number, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            }
            let client = TestClient(engine: engine)
            let unclear = try await client.send("POST", "/swarm/volumes/move?volume=data&to=n1")
            #expect(unclear.status == 400 && unclear.message.hasSuffix("write one of n2/data, n3/data"))
            #expect(try await client.send("POST", "/swarm/volumes/move?volume=none&to=n1").status == 404)
            let path = "/swarm/volumes/move?volume=n2%2Fdata&to=n1&bwlimit=1000"
            let trial: Docker.VolumeTransfer = try await client.send("POST", path + "&dry-run=1").decoded()
            #expect(trial.TotalBytes == 500 && trial.Source == "n2")
            #expect(try await engine.cluster.tables().cluster?.transfers == [])

            let move: Docker.VolumeTransfer = try await client.send("POST", path).decoded()
            #expect(try await engine.cluster.tables().cluster?.transfers.map(\.bytesPerSecond) == [1000])
            #expect(try await client.send("POST", "/swarm/volumes/cancel?volume=data").status == 204)
            let found = try await list(engine, #"{"transfer":["\#(move.ID)"]}"#)
            #expect(found.Transfers.map(\.Phase) == [.cancelled] && found.Volumes.map(\.Node) == ["n2"])
        }
    }

    @Test(arguments: [true, false]) func aMoveIsRefusedWhileAPlainContainerHasTheVolume(isPlain: Bool) async throws {
        let users = ["db.1.\(TaskID(value: 5))"] + (isPlain ? ["my.shell"] : [])
        let nodes = FakeClusterVolumes(readings: ["n2": [VolumeReading(name: "data", users: users)]])
        try await FakeEngine.serve(clusterVolumes: nodes) { engine in
            try await engine.cluster.addWorker(2, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let answer = try await TestClient(engine: engine).send("POST", "/swarm/volumes/move?volume=data&to=n1")
            #expect(answer.status == (isPlain ? 409 : 200) && answer.text.contains("remove my.shell with") == isPlain)
            #expect(try await engine.cluster.tables().cluster?.transfers.count == (isPlain ? 0 : 1))
        }
    }

    /// `n2` runs a task whose volume asks for a standby copy, and has none that is complete.
    @Test(arguments: [
        (VolumeTransfer.Phase.switched, 5, ""), (.switched, 90, "it has no standby copy"),
        (.cancelled, 5, "no other volume of this name (there is one on n3)"),
        (.takenOver, 5, "it has no standby copy"), (.standby, 5, ""), (.standby, 90, "nothing can take over"),
    ])
    func aMissingCopyIsAProblemUnlessItIsAboutToCome(phase: VolumeTransfer.Phase, age: Int, expected: String)
        async throws
    {
        try await FakeEngine.serve { engine in
            try await engine.cluster.addWorker(2, volumes: [NodeVolume(name: "data", usedAt: .zero)])
            let namesakes = phase == .cancelled ? [NodeVolume(name: "data", usedAt: .zero)] : []
            try await engine.cluster.addWorker(3, volumes: namesakes)
            let (here, other) = (NodeID(value: 2), NodeID(value: 3))
            let service = Service(id: ServiceID(value: 4), spec: spec(mounting: ["swarm.standby": "30s"]))
            var task = ClusterTask(
                id: TaskID(value: 5), serviceID: service.id, slot: 1, name: "db.1.x", serviceName: "db",
                serviceVersion: 0, spec: service.spec.task, status: TaskStatus(state: .running))
            (task.nodeID, task.desiredState) = (here, .running)
            try await engine.cluster.apply([.create(.service(service)), .create(.task(task))])
            let transfer = VolumeTransfer(
                id: Self.transfer, volumes: ["data"], source: phase == .standby ? here : other,
                target: phase == .standby ? other : here, phase: phase, since: engine.cluster.now() + .seconds(-age))
            try await engine.cluster.changeCluster { $0.transfers = [transfer] }
            let problems = try #require(try await list(engine).Volumes.first).Problems
            #expect(expected.isEmpty ? problems.isEmpty : problems.first?.contains(expected) == true, "\(problems)")
        }
    }

    @Test func aDisconnectedNodeIsNotCalledDown() async throws {
        try await FakeEngine.serve { engine in
            try await fill(engine)
            try await engine.cluster.apply([.observeNode(NodeID(value: 2), NodeStatus(state: .disconnected), nil)])
            #expect(try await list(engine).Transfers.map(\.Fault) == ["node n2 is disconnected"])
        }
    }

    @Test func aCopyIsMarkedForDockersClients() {
        var record = VolumeRecord(name: "data", definition: VolumeDefinition(labels: ["a": "b"]), mountpoint: "/d")
        record.mark(as: VolumeCopy(transfer: Self.transfer))
        #expect(record.definition.labels == ["a": "b", "swarm.volume.copy": "incomplete"])
        #expect(record.status?.keys.sorted() == ["Copy"])
        record.mark(as: VolumeCopy(transfer: Self.transfer, stage: .consistent, dataTime: .zero))
        #expect(record.definition.labels["swarm.volume.copy"] == "complete")
        #expect(record.status?["DataTime"] == .string(Timestamp.zero.rfc3339))
    }

    @Test(arguments: [NamedVolumes.named(["data"]), .unknown(reason: "no manager has answered")], [false, true])
    func pruningKeepsWhatServicesMayName(named: NamedVolumes, isAnonymous: Bool) async throws {
        try await FakeEngine.serve(clusterVolumes: FakeClusterVolumes(named: named)) { engine in
            let definition = VolumeDefinition(labels: isAnonymous ? ["com.docker.volume.anonymous": ""] : [:])
            for name in ["data", "scratch"] { _ = try await engine.volumes.create(name, definition) }
            await engine.volumes.noteTask(in: "data")
            let path = "/volumes/prune?filters=" + TestClient.escaped(#"{"all":["true"]}"#)
            let pruned: Docker.VolumesPruned = try await TestClient(engine: engine).send("POST", path).decoded()
            #expect(pruned.VolumesDeleted == ["scratch"] && pruned.Warnings?.first?.hasSuffix(": data") == true)
        }
    }

    @Test(arguments: [NamedVolumes.named(["aside"]), .named(["data"]), .unknown(reason: "no manager has answered")])
    func pruningKeepsAnAsideVolumeUntilTheManagersGiveItUp(named: NamedVolumes) async throws {
        try await FakeEngine.serve(clusterVolumes: FakeClusterVolumes(named: named)) { engine in
            _ = try await engine.volumes.create("aside", VolumeDefinition(labels: ["swarm.volume.aside-of": "data"]))
            let path = "/volumes/prune?filters=" + TestClient.escaped(#"{"all":["true"]}"#)
            let pruned: Docker.VolumesPruned = try await TestClient(engine: engine).send("POST", path).decoded()
            #expect(pruned.VolumesDeleted.isEmpty && pruned.Warnings?.first?.hasSuffix(": aside") == true)
        }
    }

    @Test(.timeLimit(.minutes(1))) func diskUsageIsShownWhileTheManagersAreSilent() async throws {
        try await FakeEngine.serve(clusterVolumes: FakeClusterVolumes(named: nil)) { engine in
            _ = try await engine.volumes.create("data", VolumeDefinition(labels: [:]))
            await engine.volumes.noteTask(in: "data")
            let path = "/system/df?type=volume&prunable=1"
            let usage: Docker.DiskUsage = try await TestClient(engine: engine).send("GET", path).decoded()
            #expect(usage.PrunableVolumesSize == 0)
        }
    }

    @Test(arguments: ["swarm.backup", "swarm.backup.at", "swarm.standby"])
    func aVolumeIsNotCreatedWithAPolicyLabel(label: String) async throws {
        try await FakeEngine.serve { engine in
            let answer = try await TestClient(engine: engine).send(
                "POST", "/volumes/create", Docker.VolumeCreate(Name: "data", Labels: [label: "30s"]))
            #expect(answer.status == 400 && answer.message.contains("belongs to a service's mount"))
            #expect(await engine.volumes.list().volumes.isEmpty)
        }
    }

    @Test func aTrialExpectsTheRepositoryThatTheDeploymentAdds() async throws {
        let check: ServiceCheck = { _, tables in
            guard tables.cluster?.repository(at: "/mnt/backup") != nil else { throw Failure(.notFound, "unknown") }
            return []
        }
        try await FakeEngine.serve(check: check) { engine in
            let trial = Docker.PlacementTrial(Services: [mounting(["swarm.backup": "/mnt/backup"])], Removed: [])
            let outcomes: [Docker.TrialOutcome] = try await TestClient(engine: engine)
                .send("POST", "/services/placement", trial).decoded()
            #expect(outcomes.map(\.Refusal) == [nil])
            #expect(try await engine.cluster.tables().cluster?.repositories == [])
        }
    }
}
