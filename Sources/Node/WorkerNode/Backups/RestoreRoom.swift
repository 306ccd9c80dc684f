import ClusterMessages
import LinuxSystem
import Primitives
import Restic

/// Keeps a restore from filling the disk. A backup's size includes the holes of sparse files, so one that is larger than
/// the free space may still fit.
struct RestoreRoom: Sendable {
    let bytes: UInt64
    let hostname: String
    let usableBytes: @Sendable () throws -> UInt64

    private static let advice = "make room, or restore on another node"

    func check(restoresHoles: Bool) throws {
        let usable = try usableBytes()
        if bytes <= usable || restoresHoles { return }
        throw Failure(
            .resourceExhausted,
            "the backup needs \(bytes >> 20) MiB, but \(hostname) has \(usable >> 20) MiB free for volumes: \(Self.advice)"
        )
    }

    func download(
        _ order: RestoreOrder, with restic: Restic, into staging: String,
        report: @escaping @Sendable (BackupProgress) -> Void
    ) async throws {
        try await watching {
            try await restic.restore(order.snapshot, into: staging) {
                let done = min($0.doneBytes, order.bytes)
                report(BackupProgress("restoring", doneBytes: done, totalBytes: order.bytes))
            }
        }
    }

    /// Cancels a download that may not fit once it has used up the space.
    func watching(_ download: @escaping @Sendable () async throws -> Void) async throws {
        let usable = try usableBytes()
        if bytes <= usable { return try await download() }
        try await withWatchdog(download) {
            while try usableBytes() > 0 { try await Clock.sleep(for: BackupLimits.roomInterval) }
            throw Failure(
                .resourceExhausted,
                "the backup needs up to \(bytes >> 20) MiB, and does not fit into the \(usable >> 20) MiB that "
                    + "\(hostname) has free for volumes: \(Self.advice)")
        }
    }
}
