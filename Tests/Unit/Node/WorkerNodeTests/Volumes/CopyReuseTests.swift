import ClusterMessages
import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// A target that has a complete copy when a session begins.
@Suite struct CopyReuseTests {
    private let identity = VolumeIdentity(lineage: LineageID(value: 1))

    private func order(_ id: UInt64) -> VolumeTransfer {
        var order = VolumeTransfer(
            id: TransferID(value: UInt128(id)), volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2),
            phase: .standby, since: .zero)
        order.sender = SenderStatus(run: 1)
        return order
    }

    private func original(_ identity: VolumeIdentity) -> CopyStart.Volume {
        CopyStart.Volume(name: "data", labels: [:], createdAt: .zero, usedBy: "", identity: identity)
    }

    private func complete(_ id: UInt64) -> VolumeCopy {
        VolumeCopy(transfer: order(id).id, stage: .consistent, dataTime: .zero)
    }

    private func target(_ fixture: Fixture) async throws -> NodeVolumes {
        let volumes = try fixture.start()
        _ = try await volumes.beginCopy(of: original(identity), for: order(1))
        try File.replace("\(fixture.data("data"))/rows", with: [1])
        try await volumes.note(complete(1), of: ["data"])
        return volumes
    }

    @Test func itStaysCompleteUntilTheNextTransferCommitsARound() async throws {
        let fixture = try Fixture()
        let volumes = try await target(fixture)
        let moved = original(identity.after(HandoverID(value: 9)))
        #expect(try await volumes.beginCopy(of: moved, for: order(2)) == complete(1))
        #expect(volumes.data(of: "data")?.identity == identity)
        try await CopyJournal(of: order(2).id, in: volumes)
            .commit(complete(2), of: ["data"], bases: [CopyJournal.Base(transfer: order(1).id, original: moved)])
        let restarted = try fixture.start()
        #expect(
            restarted.catalog.copy(of: "data") == complete(2) && restarted.data(of: "data")?.identity == moved.identity)
    }

    @Test(arguments: [true, false]) func aTakeoverLeavesNoDataThatLooksNewer(hasOlderNodes: Bool) async throws {
        let fixture = try Fixture()
        let volumes = try await target(fixture)
        try await volumes.endCopies(of: order(1).id, named: ["data"], .promote)
        var takeover = order(2)
        (takeover.phase, takeover.dataTime) = (.takenOver, Timestamp.zero)
        if hasOlderNodes { takeover.sender = nil }
        try await volumes.giveUp("data", after: takeover)
        let aside = try #require(volumes.reported.first { $0.data?.asideOf == "data" })
        #expect(aside.data?.identity == (hasOlderNodes ? identity : identity.after(order(1).id)))
        #expect(File.exists("\(fixture.data(aside.name))/rows"))
    }

    @Test func keptAsideItHasTheTimeOfItsData() async throws {
        let fixture = try Fixture()
        let volumes = try await target(fixture)
        let time = Timestamp(nanoseconds: 1_700_000_000_000_000_000)
        try await volumes.note(VolumeCopy(transfer: order(1).id, stage: .consistent, dataTime: time), of: ["data"])
        try await volumes.endCopies(of: order(1).id, named: ["data"], .abandon)
        let restarted = try fixture.start()
        #expect(volumes.reported.map(\.usedAt) == [time] && restarted.reported.map(\.usedAt) == [time])
    }

    @Test func otherDataNeverReplacesIt() async throws {
        let fixture = try Fixture()
        let volumes = try await target(fixture)
        let other = original(VolumeIdentity(lineage: LineageID(value: 2)))
        #expect(await refusal { _ = try await volumes.beginCopy(of: other, for: order(1)) }?.code == .conflict)
        #expect(volumes.catalog.copy(of: "data") == complete(1))
        #expect(try await volumes.beginCopy(of: other, for: order(2)).stage == .partial)
        let aside = try #require(volumes.reported.first { $0.data?.asideOf == "data" })
        #expect(File.exists("\(fixture.data(aside.name))/rows"))
    }
}
