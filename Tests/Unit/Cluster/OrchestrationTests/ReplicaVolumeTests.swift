import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore

/// Replicas that each have a volume, and services that share files.
@Suite struct ReplicaVolumeTests {
    private var test: TransferWorld

    init() throws {
        test = try TransferWorld()
        test.hasIdentities = true
    }

    private mutating func members(sticky: String? = nil, perNode: UInt64 = 0) throws -> Service {
        try test.deploy("m", [TransferWorld.mount("data-{{.Task.Slot}}")]) {
            $0.mode = .replicated(2)
            $0.labels[SlotHomes.label] = sticky
            $0.task.placement.maxReplicasPerNode = perNode
        }
    }

    private mutating func stop(_ node: Int, _ cause: NodeCause = .shutDown) throws {
        var status = NodeStatus(state: .down, since: test.world.now)
        status.cause = cause
        try test.apply([.observeNode(test.ids[node], status, nil)])
        try test.play(for: 10)
    }

    @Test(arguments: [0, 1] as [UInt64]) mutating func aReplicaWaitsForAReboot(perNode: UInt64) throws {
        let members = try members(perNode: perNode)
        try stop(1)
        #expect(test.places(members) == [0, nil])
        try test.set(1, isDown: false)
        try test.play(for: 10)
        #expect(test.places(members) == [0, 1] && test.created.count == 2)
    }

    @Test mutating func `An update waits for a node that has yet to find the restored managers`() throws {
        let members = try members()
        try test.apply([.observeNode(test.ids[1], NodeStatus(state: .disconnected, since: test.world.now), nil)])
        try test.update(members) { ($0.task.container.environment, $0.update.parallelism) = (["A=1"], 0) }
        try test.play(for: 30)
        #expect(test.world.active(members).contains { $0.status.error.contains("which is disconnected") })
        try test.set(1, isDown: false)
        try test.play(for: 30)
        #expect(test.places(members) == [0, 1] && test.created.count == 2)
    }

    @Test mutating func theWaitEndsAfterTenMinutes() throws {
        let members = try members()
        try stop(1)
        try test.play(for: 580, step: 290)
        #expect(test.places(members) == [0, nil])
        try test.play(for: 20, step: 10)
        #expect(test.places(members) == [0, 2])
    }

    @Test mutating func theWaitEndsWithTheLastOtherReplica() throws {
        let members = try members()
        for node in [1, 0] { try stop(node) }
        #expect(test.places(members) == [2, 2])
    }

    @Test mutating func theFirstMachineToReturnGetsOnlyItsOwnReplica() throws {
        let members = try members()
        for node in [2, 1, 0] { try stop(node) }
        try test.set(0, isDown: false)
        try test.play(for: 10)
        #expect(test.places(members) == [0, nil])
    }

    enum Release: CaseIterable { case lostNode, label }

    @Test(arguments: Release.allCases) mutating func otherReplicasDoNotWait(_ release: Release) throws {
        let members = try members(sticky: release == .label ? "false" : nil)
        try stop(1, release == .lostNode ? .heartbeatFailure : .shutDown)
        #expect(test.places(members) == [0, 2])
    }

    @Test mutating func aPowerCutDoesNotSendAReplicaBackToItsFormerVolume() throws {
        let members = try members()
        try stop(1, .heartbeatFailure)
        try test.set(1, isDown: false)
        try test.play(for: 10)
        var status = TaskStatus(state: .failed, timestamp: test.world.now, message: "lost")
        status.cause = .containerLost
        try test.apply([.observeTask(try #require(test.world.active(members).last).id, status)])
        try test.play(for: 20)
        #expect(test.places(members) == [0, 2])
    }

    @Test mutating func `A clock that is set back does not send a replica to its former volume`() throws {
        let members = try members()
        test.jumpClock(by: .seconds(-600))
        try stop(1, .heartbeatFailure)
        try test.set(1, isDown: false)
        try test.play(for: 10)
        #expect(test.places(members) == [0, 2])
        try test.update(members) { $0.task.container.environment = ["A=1"] }
        try test.play(for: 30)
        #expect(test.places(members) == [0, 2])
    }

    @Test mutating func aProtectedVolumeThatAMoveHasLeftBehindDoesNotStartEmpty() throws {
        let mounts = [TransferWorld.mount("data"), TransferWorld.mount("wal")]
        let db = try test.deploy("db", mounts) { $0.labels[SlotHomes.label] = "true" }
        try test.update(db) { $0.task.container.mounts.removeLast() }
        try test.play(for: 10)
        try test.move(from: 0, to: 1)
        try test.play(for: 20)
        try test.update(db) { $0.task.container.mounts = mounts }
        try test.play(for: 10)
        #expect(test.originals("data") == [1] && test.originals("wal") == [0])
        #expect(test.world.active(db).contains { $0.status.cause == .volumeMissing })
    }

    @Test mutating func `Nor does it for a database that has a new name`() throws {
        let mounts = [TransferWorld.mount("data"), TransferWorld.mount("wal")]
        let db = try test.deploy("db", mounts) { $0.task.container.command = ["postgres"] }
        try test.update(db) { $0.task.container.mounts.removeLast() }
        try test.play(for: 10)
        try test.move(from: 0, to: 1)
        try test.play(for: 20)
        try test.apply([.delete(.service(db.id), version: nil)])
        try test.play(for: 20)
        let renamed = try test.deploy("store", mounts) { $0.task.container.command = ["postgres"] }
        try test.play(for: 10)
        #expect(test.originals("data") == [1] && test.originals("wal") == [0])
        #expect(test.world.active(renamed).map(\.status.cause) == [.volumeMissing])
    }

    @Test mutating func aDrainMovesOneReplicaAtATime() throws {
        for node in [1, 2] { try test.set(node, .pause) }
        let members = try members()
        for node in [1, 2] { try test.set(node, .active) }
        try test.set(0, .drain)
        try test.play(for: 25) { test in
            let serving = test.world.active(members).filter(\.status.isServing)
            #expect(!serving.isEmpty)
            return false
        }
        #expect(Set(test.places(members)) == [1, 2] && test.created.count == 2)
    }

    @Test mutating func aReplicaWhoseVolumeCannotMoveWaitsForItsDrainedNode() throws {
        let members = try members()
        for node in [0, 2] { try test.set(node, .pause) }
        try test.set(1, .drain)
        try test.play(for: 10)
        try test.set(2, .active)
        try test.play(for: 10)
        #expect(test.places(members) == [0, nil])
        try test.set(1, .active)
        try test.play(for: 10)
        #expect(test.places(members) == [0, 1] && test.created.count == 2)
    }

    @Test(arguments: [true, false]) mutating func aRebalanceMovesAReplicasVolumeOrStops(canMove: Bool) throws {
        for node in [1, 2] { try test.set(node, .pause) }
        let members = try members()
        try test.set(1, .active)
        if !canMove { test.rejecting = [1] }
        var service = try test.world.stored(members)
        service.rebalance = Rebalance(startedAt: test.world.now, message: "")
        try test.apply([.update(.service(service), bySpec: false)])
        try test.play(for: 30)
        #expect(try test.world.stored(members).rebalance?.state == (canMove ? .completed : .stopped))
        #expect(Set(test.places(members)) == (canMove ? [0, 1] : [0]) && test.created.count == 2)
    }

    @Test(arguments: [true, false]) mutating func aFailingReplicaLeavesItsVolumeOnlyIfAnotherServes(areAllFailing: Bool)
        throws
    {
        let members = try members()
        for _ in 0..<OrchestrationLimits.failuresPerNode {
            for task in test.world.active(members) where areAllFailing || task.slot == 2 {
                try #require(task.status.state == .running)
                var status = task.status
                (status.state, status.isServing, status.timestamp) = (.failed, false, test.world.now)
                try test.apply([.observeTask(task.id, status)])
            }
            for _ in 0..<60 where test.places(members).count < 2 || test.places(members).contains(nil) {
                try test.play(for: 1)
            }
        }
        #expect(test.places(members) == [0, areAllFailing ? 1 : 2])
    }

    private mutating func put(_ name: String, on node: Int, _ origin: VolumeData.Origin) throws {
        let identity = VolumeIdentity(lineage: LineageID(using: &test.world.random))
        let data = VolumeData(identity: identity, origin: origin, isWritten: origin == .restore)
        try test.report(node) { $0[name] = NodeVolume(name: name, usedAt: .zero, data: data) }
    }

    @Test(arguments: ["true", nil]) mutating func replicasFindTheirRestoredVolumes(sticky: String?) throws {
        try put("data-1", on: 2, .restore)
        try put("data-2", on: 0, .restore)
        let members = try members(sticky: sticky)
        #expect(test.places(members) == [2, 0] && test.created.isEmpty)
    }

    @Test mutating func emptyVolumesDoNotDrawReplicasTogether() throws {
        for name in ["data-1", "data-2"] { try put(name, on: 2, .user) }
        let members = try members()
        #expect(test.places(members) == [0, 1])
    }

    // MARK: Shared files

    private func bind(_ path: String, readOnly: Bool = false) -> Mount {
        Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: "/b", readOnly: readOnly)
    }

    @Test mutating func aReaderJoinsTheWriterOfItsBind() throws {
        let writer = try test.deploy("writer", [bind("/srv/a")])
        let reader = try test.deploy("reader", [bind("/srv/a/b", readOnly: true)])
        let other = try test.deploy("other", [bind("/srv/ab")])
        #expect([writer, reader, other].flatMap(test.places) == [0, 0, 1])
    }

    @Test mutating func aGroupStartsWhereItsLaterMembersMayRun() throws {
        let group = SharingGroup(name: "a", constraints: [Constraint(key: .hostname, .notEqual("n1"))])
        for name in ["a", "b"] {
            let service = try test.deploy(name, [TransferWorld.mount(name)]) {
                $0.labels[SharingGroup.label] = group.labelValue
            }
            #expect(test.places(service) == [1])
        }
    }

    @Test mutating func aTaskStaysWithItsBindUntilItsNodeIsDrained() throws {
        let writer = try test.deploy("writer", [bind("/srv/a")])
        try test.deploy("busy") { $0.task.placement.constraints = [Constraint(key: .hostname, .equal("n1"))] }
        try test.update(writer) { $0.task.container.image = "v2" }
        try test.play(for: 10)
        #expect(test.places(writer) == [0])
        try test.set(2, .pause)
        try test.set(0, .drain)
        try test.play(for: 10)
        #expect(test.places(writer) == [1])
    }
}
