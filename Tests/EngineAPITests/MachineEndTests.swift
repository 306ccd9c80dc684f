import EngineFakes
import Synchronization
import Testing

@Suite struct MachineEndTests {
    @Test func systemStopStopsTheContainers() async throws {
        let calls = Calls()
        try await FakeEngine.serve(endContainers: { calls.count.withLock { $0 += 1 } }) { engine in
            let answer = try await TestClient(engine: engine).send("POST", "/v1.47/system/stop")
            #expect(answer.status == 204 && calls.count.withLock { $0 } == 1)
        }
    }

    private final class Calls: Sendable {
        let count = Mutex(0)
    }
}
