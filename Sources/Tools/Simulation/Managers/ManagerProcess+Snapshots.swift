import ClusterState
import Consensus
import DurableLog
import ManagerCore
import Primitives

extension ManagerProcess {
    private func writeAside(_ tables: ClusterTables, _ metadata: SnapshotMetadata) throws -> AsideWriting {
        var aside = storage.asideSnapshot(metadata)
        let pieces = Snapshot.pieces(tables, metadata)
        var bytes = 0
        let operations = try manager.disk.postpone { () throws(Failure) in bytes = try aside.write(pieces) }
        let writing = AsideWriting(metadata, operations, bytes: bytes, by: self)
        writing.goOn(after: elapsed)
        return writing
    }

    private func warn(_ text: String) { world.trace("manager \(id): \(text)") }

    // MARK: Local snapshots

    func snapshotIfDue() throws {
        guard let metadata = member.dueSnapshot(at: clock.monotonic) else { return }
        world.coverage.note(.snapshotTaken)
        try world.checker.compare(tables, of: id, world.coverage)
        asideWriting = try writeAside(tables, metadata)
    }

    /// Called on each tick; finishes the local snapshot once its write has ended.
    func finishSnapshot() throws {
        guard let writing = asideWriting, let outcome = writing.outcome else { return }
        asideWriting = nil
        let before = (snapshot: member.snapshotIndex, log: node.firstIndex)
        try member.onSnapshotEnd(outcome, at: clock.monotonic, in: &storage, warn: warn)
        let metadata = writing.metadata
        if case .failure = outcome { return world.coverage.note(.asideSnapshotFailed) }
        guard member.snapshotIndex == metadata.index, before.snapshot != metadata.index else {
            return world.coverage.note(.asideSnapshotDiscarded)
        }
        if node.appliedIndex > metadata.index { world.coverage.note(.snapshotAdoptedBehindLaterEntries) }
        if node.firstIndex > before.log { world.coverage.note(.logCompacted) }
        try world.checker.requireNoGap(behind: metadata, in: node)
    }

    func sendSnapshot(_ transfer: SnapshotTransfer) throws {
        guard var reader = try storage.snapshotReader() else {
            return member.onSnapshotSent(to: transfer.message.to, succeeded: false)
        }
        guard reader.index == transfer.metadata.index, reader.term == transfer.metadata.term else {
            throw Violation.safety(
                "manager \(id) is to send its snapshot at \(transfer.metadata.index) and has the one at \(reader.index)"
            )
        }
        world.send(transfer, try reader.readAll(), after: elapsed, from: self)
    }

    // MARK: Received snapshots

    func receive(
        _ state: ClusterTables, _ message: Message, _ completion: @escaping (Result<Void, Failure>) -> Void
    ) throws {
        if member.isReceiving { world.coverage.note(.receivedSnapshotRefused) }
        let metadata = try member.receive(state, message, answering(completion))
        if let metadata { receivedWriting = try writeAside(state, metadata) }
    }

    /// Called on each tick; finishes the received snapshot once its write has ended.
    func finishReceived() throws {
        if let writing = receivedWriting, let outcome = writing.outcome {
            receivedWriting = nil
            if case .failure = outcome { world.coverage.note(.receivedSnapshotFailed) }
            try member.onReceived(outcome)
            try performAll()
            if case .success = outcome, !member.wantsReceived { world.coverage.note(.receivedSnapshotDiscarded) }
        }
        // An asynchronous state machine may install it later.
        try member.endReceived(in: &storage, warn: warn)
    }

    func install(_ metadata: SnapshotMetadata) throws {
        world.trace("manager \(id) installs the snapshot at \(metadata.index)")
        tables = try member.tables(of: metadata)
        outcomes = RecentOutcomes(after: metadata.index)
        world.coverage.note(.stateComparedAfterSnapshot)
        try world.checker.compare(tables, of: id, world.coverage)
        member.onInstalled(metadata)
        serveReads()
    }
}
