import Primitives
import Synchronization
import Testing

@testable import WorkerNode

@Suite struct RestoreRoomTests {
    @Test func aBackupThatSeemsTooLargeIsTriedIfItsHolesAreRestored() async throws {
        let room = RestoreRoom(bytes: 100, hostname: "n1") { 10 }
        #expect(await refusal { try room.check(restoresHoles: false) }?.code == .resourceExhausted)
        try room.check(restoresHoles: true)
        try await room.watching {}
    }

    @Test func aDownloadEndsWhenTheSpaceIsUsedUp() async {
        let usable = Mutex<UInt64>(10)
        let room = RestoreRoom(bytes: 100, hostname: "n1") { usable.withLock { $0 } }
        let failure = await refusal {
            try await room.watching {
                usable.withLock { $0 = 0 }
                try await Task.sleep(for: .seconds(30))
            }
        }
        #expect(failure?.code == .resourceExhausted)
    }
}
