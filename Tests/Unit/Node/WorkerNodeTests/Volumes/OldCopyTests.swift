import AgentCore
import ClusterMessages
import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct OldCopyTests {
    private let fixture: Fixture
    private let order: VolumeTransfer = VolumeTransfer(
        id: TransferID(value: 1), volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2),
        phase: .standby, since: .zero)

    init() throws { fixture = try Fixture() }

    private func retireCopy(at stage: VolumeCopy.Stage = .consistent, isWritten: Bool = true) async throws {
        let volumes = try fixture.start()
        let identity = VolumeIdentity(lineage: LineageID(value: 1))
        let original = CopyStart.Volume(name: "data", labels: [:], createdAt: .zero, usedBy: "", identity: identity)
        _ = try await volumes.beginCopy(of: original, for: order)
        if isWritten { try File.replace("\(fixture.data("data"))/rows", with: [1]) }
        try await volumes.note(VolumeCopy(transfer: order.id, stage: stage), of: ["data"])
        try await volumes.endCopies(of: order.id, named: ["data"], .retire)
    }

    @Test(arguments: [VolumeCopy.Stage.caughtUp, .consistent], [true, false])
    func `Only complete, written data stays`(stage: VolumeCopy.Stage, isWritten: Bool) async throws {
        try await retireCopy(at: stage, isWritten: isWritten)
        let left = try fixture.start().reported
        #expect(left.map { $0.data?.expiresAt != nil } == (stage == .consistent && isWritten ? [true] : []))
    }

    @Test func `It expires after its time, unless the managers want it or do not answer`() async throws {
        try await retireCopy()
        let young = try fixture.start()
        try await young.removeExpired { [] }
        let name = try #require(young.reported.first).name
        let past = Clock.wallTime - .seconds(1)
        _ = try young.folders.relabel(try await young.find(name), [VolumeFolders.expiryLabel: past.rfc3339])
        _ = try await young.create("aside", VolumeDefinition(labels: [VolumeFolders.asideLabel: "data"]))

        let volumes = try fixture.start()
        try await volumes.removeExpired { [name] }
        await #expect(throws: Failure.self) {
            try await volumes.removeExpired { throw Failure(.unavailable, "no leader") }
        }
        #expect(volumes.reported.map(\.name) == ["aside", name])
        try await volumes.removeExpired { [] }
        #expect(volumes.reported.map(\.name) == ["aside"])
    }

    @Test func `A task that mounts it by its name ends its expiry`() async throws {
        try await retireCopy()
        let volumes = try fixture.start()
        try volumes.noteClaim(of: try #require(volumes.reported.first).name, byTask: true)
        #expect(try fixture.start().reported.map { $0.data?.expiresAt } == [nil])
    }

    @Test(arguments: [(20, 4, false), (20, 2, true), (2_000, 11, false), (2_000, 9, true)] as [(UInt64, UInt64, Bool)])
    func `A large disk is not short of room by its share alone`(total: UInt64, free: UInt64, isShort: Bool) {
        let room = DiskAmount(bytes: free << 30, inodes: 0)
        #expect(OldCopyRule.isShort(free: room, total: DiskAmount(bytes: total << 30, inodes: 0)) == isShort)
    }
}
