import LinuxSystem
import Synchronization
import Testing

@Suite struct ConcurrentMapTests {
    @Test(.timeLimit(.minutes(1))) func resultsKeepTheOrderOfTheElementsAlthoughTheFirstEndsLast() async {
        let (gate, opener) = AsyncStream.makeStream(of: Void.self)
        let results = await (0..<5).concurrentMap(limit: 2) { number -> Int in
            if number == 0 { for await _ in gate {} }
            if number == 4 { opener.finish() }
            return number * 10
        }
        #expect(results == [0, 10, 20, 30, 40])
    }

    @Test func noMoreThanTheLimitRunAtOnce() async {
        let running = Atomic(0)
        let counts = await (0..<20).concurrentMap(limit: 3) { _ -> Int in
            let count = running.add(1, ordering: .relaxed).newValue
            try? await Clock.sleep(for: .milliseconds(2))
            running.subtract(1, ordering: .relaxed)
            return count
        }
        #expect(counts.count == 20 && counts.allSatisfy { $0 <= 3 })
    }
}
