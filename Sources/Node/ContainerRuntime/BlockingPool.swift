package import LinuxSystem
import Synchronization

/// Threads for blocking work (file systems, cgroups), so that Swift's cooperative threads never block.
package final class BlockingPool: Sendable {
    private let jobs = Mutex<[@Sendable () -> Void]>([])
    private let waiting: LinuxSystem.Semaphore

    /// The threads live as long as the program.
    package init(threads: Int) throws(Errno) {
        waiting = try LinuxSystem.Semaphore()
        for number in 1...threads {
            try SystemThread.start(name: "blocking-\(number)") { [self] in serve() }
        }
    }

    private func serve() {
        while (try? waiting.wait()) != nil {
            let job = jobs.withLock { $0.isEmpty ? nil : $0.removeFirst() }
            job?()
        }
    }

    package func run<Result: Sendable>(_ work: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await withCheckedThrowingContinuation { continuation in
            give { continuation.resume(with: Swift.Result { try work() }) }
        }
    }

    /// Submits work without waiting for it.
    package func give(_ work: @escaping @Sendable () -> Void) {
        jobs.withLock { $0.append(work) }
        waiting.signal()
    }
}
