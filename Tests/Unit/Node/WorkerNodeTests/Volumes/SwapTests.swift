import ClusterMessages
import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization
import Testing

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
}
