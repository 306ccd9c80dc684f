import ClusterMessages
import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct SwapTests {
    private final class Flag: Sendable {
        let isSet = Atomic(false)
    }

    @Test func noReportLacksAVolumeThatIsBeingSwapped() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        for name in ["data", "other0"] {
            let staging = try volumes.stagingFolder()
            try File.createFolders("\(staging)/_data")
            try fixture.write(name, to: "\(staging)/_data/row")
            _ = try await volumes.install(staging, as: name, labels: [:])
        }
        let done = Flag()
        async let gaps = OwnThread.run("reports") {
            var count = 0
            while !done.isSet.load(ordering: .relaxed) {
                if !volumes.settled.contains(where: { $0.name == "data" }) { count += 1 }
                // The lock is not fair.
                usleep(100)
            }
            return count
        }
        let order = RestoreOrder(volume: "data", repository: .blank, snapshot: "", bytes: 0, labels: [:])
        let failure = await refusal {
            for round in 0..<21 { try await volumes.swap(order, for: "other\(round)", keepingAs: "other\(round + 1)") }
        }
        done.isSet.store(true, ordering: .relaxed)
        #expect(failure == nil)
        #expect(try await gaps == 0)
        #expect(try File.readText("\(fixture.data("data"))/row") == "other0")
    }

    @Test func noReportTakesAnAsideVolumeForACopyOrALockedOne() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let rounds = 20
        let order = VolumeTransfer(
            id: TransferID(value: 1), volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2),
            phase: .standby, since: .zero)
        let original = CopyStart.Volume(name: "data", labels: [:], createdAt: .zero, usedBy: "web.1", identity: nil)
        let done = Flag()
        async let reports: Void = OwnThread.run("reports") {
            while !done.isSet.load(ordering: .relaxed) { volumes.discover() }
        }
        let failure = await refusal {
            for _ in 0..<rounds {
                _ = try await volumes.beginCopy(of: original, for: order)
                try await volumes.note(
                    VolumeCopy(transfer: order.id, stage: .consistent, dataTime: .zero), of: ["data"])
                try await volumes.setLocked(true, "data")
                try await volumes.endCopies(of: order.id, named: ["data"], .abandon)
            }
        }
        done.isSet.store(true, ordering: .relaxed)
        try await reports
        #expect(failure == nil)
        let aside = volumes.reported
        #expect(aside.count == rounds)
        #expect(aside.filter { $0.copy != nil || !$0.usedBy.isEmpty }.map(\.name) == [])
        #expect(volumes.catalog.lockedNames == [])
    }
}
