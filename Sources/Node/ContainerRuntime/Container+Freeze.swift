import LinuxSystem
import Synchronization

/// The short freezes in which swarmd reads a container's volumes. Unlike a user's pause, they delay requests and fail
/// none.
extension Container {
    private static let thawPollInterval = Duration.milliseconds(5)

    /// Increases at the beginning and at the end of each freeze, so it is odd during one.
    public var freezeMark: Int { freezes.withLock { $0 } }

    /// The caller must call ``thaw()`` within a limited time, also if this fails.
    public func freeze() async throws {
        freezes.withLock { $0 |= 1 }
        try await pause()
    }

    public func thaw() async throws {
        defer { freezes.withLock { $0 += $0 & 1 } }
        try await unpause()
    }

    /// - Parameter waits: whether to return only after a present freeze.
    public func isPausedByUser(waits: Bool = true) async throws -> Bool {
        while true {
            let mark = freezeMark
            if mark.isMultiple(of: 2) {
                let isFrozen = try await isPaused()
                if mark == freezeMark { return isFrozen }
            }
            // A paused container is never frozen.
            guard waits else { return false }
            try await Clock.sleep(for: Self.thawPollInterval)
        }
    }
}
