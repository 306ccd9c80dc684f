import LinuxSystem
import Primitives
import Synchronization

/// Backups that read volumes while no container uses them. A mount ends them first: a snapshot that has seen writes
/// would stay in the repository if this node failed before discarding it.
package final class UnusedReads: Sendable {
    private struct Read {
        var volumes: [String]
        var cancel: @Sendable () -> Void
    }

    private let reads = Mutex<[UInt64: Read]>([:])

    /// - Returns: nil if a mount has interrupted `body`.
    package func run<Value: Sendable>(
        of volumes: [String], _ body: @escaping @Sendable () async throws -> Value?
    ) async throws -> Value? {
        let id = UInt64.random(in: .min ... .max)
        let task = reads.withLock { reads in
            let task = Task { try await body() }
            reads[id] = Read(volumes: volumes) { task.cancel() }
            return task
        }
        defer { reads.withLock { $0[id] = nil } }
        do {
            return try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        } catch  where task.isCancelled && !Task.isCancelled { return nil }
    }

    /// Cancels the reads of a volume, and waits for their end for at most ``VolumeLimits/interruptionTimeout``.
    func interrupt(_ volume: String) async throws {
        let deadline = Clock.now + VolumeLimits.interruptionTimeout
        while Clock.now < deadline {
            let running = reads.withLock { $0.values.filter { $0.volumes.contains(volume) } }
            if running.isEmpty { return }
            for read in running { read.cancel() }
            try await Clock.sleep(for: VolumeLimits.interruptionInterval)
        }
    }
}
