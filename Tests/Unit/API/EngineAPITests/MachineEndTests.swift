import EngineFakes
import Synchronization
import Testing

@Suite struct MachineEndTests {
    @Test(arguments: [[], ["a copy is stale"]]) func systemStopStopsTheContainers(warnings: [String]) async throws {
        let calls = Calls()
        let end: @Sendable () -> [String] = {
            calls.count.withLock { $0 += 1 }
            return warnings
        }
        try await FakeEngine.serve(endContainers: end) { engine in
            let answer = try await TestClient(engine: engine).send("POST", "/v1.47/system/stop")
            #expect(answer.status == (warnings.isEmpty ? 204 : 200) && calls.count.withLock { $0 } == 1)
        }
    }

    private final class Calls: Sendable {
        let count = Mutex(0)
    }
}
