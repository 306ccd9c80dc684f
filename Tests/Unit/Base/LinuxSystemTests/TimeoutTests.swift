import LinuxSystem
import Primitives
import Testing

struct TimeoutTests {
    private static let never = Duration.seconds(3600)

    @Test func workThatEndsInTimeGivesItsResultOrError() async throws {
        #expect(try await withTimeout(Self.never, { 1 }, otherwise: { 2 }) == 1)
        await #expect(throws: Failure.self) {
            try await withTimeout(Self.never, { () -> Int in throw Failure(.notFound, "gone") }, otherwise: { 2 })
        }
    }

    @Test func lateWorkIsCancelled() async throws {
        let result = try await withTimeout(.milliseconds(1)) { () -> Int in
            try await Clock.sleep(for: Self.never)
            return 1
        } otherwise: {
            2
        }
        #expect(result == 2)
    }

    @Test func workThatIsCutOffKeepsItsPartialResult() async throws {
        let result = try await withCutoff(.milliseconds(1)) { () -> [Int] in
            do { try await Clock.sleep(for: Self.never) } catch { return [1] }
            return [1, 2]
        }
        #expect(result == [1])
        #expect(try await withCutoff(Self.never) { Task.isCancelled } == false)
    }
}
