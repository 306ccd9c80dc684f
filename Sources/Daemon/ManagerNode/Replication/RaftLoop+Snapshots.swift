import ClusterState
import Consensus
import LinuxSystem
import ManagerCore
import Primitives
import Telemetry

/// Snapshots are written on separate threads; each tick checks whether they have finished.
extension RaftLoop {
    // MARK: Local snapshots

    mutating func snapshotIfDue() {
        guard let due = member.dueSnapshot(at: Clock.now) else { return }
        do {
            snapshotJob = try SnapshotJob.start(
                due, replica.tables, write: figures.timing(storage.snapshotWriter(due)))
        } catch {
            figures.failedSnapshots.add()
            member.onSnapshotFailed(error, at: Clock.now, warn: warn)
        }
    }

    mutating func finishSnapshot() throws {
        guard let outcome = snapshotJob?.outcome else { return }
        snapshotJob = nil
        if case .failure = outcome { figures.failedSnapshots.add() }
        try member.onSnapshotEnd(outcome, at: Clock.now, in: &storage, warn: warn)
    }

    // MARK: Received snapshots

    mutating func receive(
        _ tables: ClusterTables, _ message: Message, _ completion: @escaping RaftCompletion<Void>
    ) throws {
        guard let metadata = try member.receive(tables, message, completion) else { return }
        do {
            receivedJob = try SnapshotJob.start(metadata, tables, write: storage.snapshotWriter(metadata))
        } catch { member.failReceived(Failure(.unavailable, "the snapshot was not kept", cause: error)) }
    }

    mutating func finishReceived() throws {
        if let outcome = receivedJob?.outcome {
            receivedJob = nil
            try member.onReceived(outcome)
            // Perform the directives before another snapshot replaces this one.
            try performAll()
        }
        try member.endReceived(in: &storage, warn: warn)
    }

    mutating func install(_ metadata: SnapshotMetadata) throws {
        replica.start(from: try member.tables(of: metadata))
        member.onInstalled(metadata)
        // Tells observers to rescan everything.
        publish([StateChange(before: nil, after: nil)])
    }
}
