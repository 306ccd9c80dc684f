import LinuxSystem
import Logging
import Primitives
import Synchronization

/// Tracks whether the retry loop for pending plugin unmounts is running.
final class UnmountRetryState: Sendable {
    private let isPaying = Mutex(false)

    func begin() -> Bool {
        isPaying.withLock { isPaying in
            defer { isPaying = true }
            return !isPaying
        }
    }

    func end() { isPaying.withLock { $0 = false } }
}

extension NodeVolumes {
    /// Retries pending unmounts with backoff until their plugins have received them.
    func retryPendingUnmounts() {
        guard claims.all.contains(where: { !$0.owed.isEmpty }), debts.begin() else { return }
        Task { [weak self] in
            var backoff = VolumeLimits.unmountRetry
            var hasPaid = false
            for _ in 0..<VolumeLimits.unmountAttempts {
                try? await Clock.sleep(for: backoff.next())
                guard let self else { return }
                hasPaid = await retryUnmountsOnce()
                if hasPaid { break }
            }
            self?.debts.end()
            // An unmount recorded in the meantime found this loop running, and did not start its own.
            if hasPaid { self?.retryPendingUnmounts() }
        }
    }

    /// - Returns: whether no unmount is pending any more.
    private func retryUnmountsOnce() async -> Bool {
        for record in claims.all {
            for unmount in record.owed {
                do throws(PluginFault) {
                    try await plugins.unmount(unmount.volume, id: unmount.mount, in: unmount.driver)
                } catch {
                    guard error.kind == .refused else { continue }
                }
                do {
                    try claims.change(record.user, isDurable: false) { $0.owed.removeAll { $0 == unmount } }
                } catch { log.error("\(error)") }
            }
        }
        return claims.all.allSatisfy(\.owed.isEmpty)
    }
}
