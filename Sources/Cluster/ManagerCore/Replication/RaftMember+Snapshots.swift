public import ClusterState
public import Consensus
public import Primitives

/// A snapshot received from another member, which is being written to a temporary file.
struct ReceivedSnapshot: Sendable {
    let metadata: SnapshotMetadata
    let tables: ClusterTables
    let message: Message
    /// Called once the snapshot is durable or turns out to be unneeded.
    let completion: RaftCompletion<Void>
    /// The result of the write: the snapshot's size once it is durable.
    var outcome: Result<Int, any Error>?
    /// Whether Raft has accepted the snapshot and restarts from it.
    var isWanted = false
    var isInstalled = false
}

extension RaftMember {
    // MARK: Local snapshots

    /// Returns the metadata for a snapshot of the applied state, if one is due. Follow with
    /// ``onSnapshotEnd(_:at:in:warn:)``, or with ``onSnapshotFailed(_:at:warn:)`` if the write cannot start.
    public mutating func dueSnapshot(at now: Instant) -> SnapshotMetadata? {
        guard writing == nil, received == nil, let metadata = node.appliedMetadata, metadata.index > snapshotIndex,
            pace.isDue(
                entries: metadata.index - snapshotIndex, bytes: bytesSinceSnapshot, lastSnapshot: snapshotBytes),
            pace.allows(now)
        else { return nil }
        writing = (metadata, bytesSinceSnapshot)
        return metadata
    }

    /// Call when the due snapshot is durable or its write has failed.
    ///
    /// - Parameters:
    ///   - outcome: the snapshot's size in bytes, or the error.
    ///   - warn: receives messages for the operator about failures that will be retried.
    public mutating func onSnapshotEnd(
        _ outcome: Result<Int, any Error>, at now: Instant, in storage: inout some MemberStorage,
        warn: (String) -> Void
    ) throws {
        guard let (metadata, logBytes) = writing else { return }
        writing = nil
        guard case .success(let bytes) = outcome, isNewest(metadata) else {
            // The temporary file is useless now.
            do {
                try storage.discardSnapshot(metadata)
            } catch { warn("what was written of a snapshot stays until the next start: \(error)") }
            if case .failure(let failure) = outcome { onSnapshotFailed(failure, at: now, warn: warn) }
            return
        }
        pace.onSuccess()
        let kept = pace.kept(entries: metadata.index - snapshotIndex, bytes: logBytes)
        snapshotBytes = bytes
        snapshotIndex = metadata.index
        bytesSinceSnapshot -= logBytes
        try storage.adoptSnapshot(metadata)
        let through = metadata.index - min(metadata.index, kept)
        try storage.compact(through: node.compact(through: through, snapshot: metadata))
    }

    /// A snapshot received in the meantime, already stored or about to be, may be newer.
    private func isNewest(_ metadata: SnapshotMetadata) -> Bool {
        metadata.index > snapshotIndex && !wantsReceived
    }

    /// Backs off and lets the log keep growing: a disk with no room for a snapshot may still fit many entries.
    public mutating func onSnapshotFailed(_ failure: any Error, at now: Instant, warn: (String) -> Void) {
        writing = nil
        let rest = pace.onFailure(now)
        warn("cannot write a snapshot of the state; the Raft log keeps growing, next attempt in \(rest): \(failure)")
    }

    // MARK: Received snapshots

    /// Whether a received snapshot is being handled. Further ones are rejected until then.
    public var isReceiving: Bool { received != nil }
    /// Whether Raft has accepted the received snapshot and restarts from it.
    public var wantsReceived: Bool { received?.isWanted == true }

    /// Takes a complete snapshot from another member. Raft sees it only once it is durable: writing takes seconds,
    /// during which peers need answers.
    ///
    /// - Returns: the metadata of the snapshot to write, if any; follow with ``onReceived(_:)``.
    public mutating func receive(
        _ tables: ClusterTables, _ message: Message, _ completion: @escaping RaftCompletion<Void>
    ) throws -> SnapshotMetadata? {
        guard case .installSnapshot(let metadata) = message.payload, metadata.index > node.commitIndex else {
            // Step the message anyway, so that the sender learns this log's position.
            try node.step(message)
            completion(.success(()))
            return nil
        }
        guard received == nil else {
            completion(.failure(Failure(.unavailable, "another snapshot is being written: try again later")))
            return nil
        }
        received = ReceivedSnapshot(metadata: metadata, tables: tables, message: message, completion: completion)
        return metadata
    }

    /// Call when the received snapshot is durable or its write has failed. The shell must perform the resulting
    /// directives immediately, before another snapshot replaces this one, and then call ``endReceived(in:warn:)``.
    ///
    /// - Parameter outcome: the snapshot's size in bytes, or the error.
    public mutating func onReceived(_ outcome: Result<Int, any Error>) throws(ProtocolViolation) {
        received?.outcome = outcome
        if case .success = outcome, let message = received?.message { try node.step(message) }
    }

    /// Answers the sender once the snapshot is installed or turns out to be unneeded.
    public mutating func endReceived(in storage: inout some MemberStorage, warn: (String) -> Void) throws {
        guard let snapshot = received, let outcome = snapshot.outcome, snapshot.isInstalled || !snapshot.isWanted else {
            return
        }
        // The snapshot may be outdated by now.
        if !snapshot.isWanted { try storage.discardSnapshot(snapshot.metadata) }
        received = nil
        if case .failure(let problem) = outcome { warn("a snapshot of the leader's could not be kept: \(problem)") }
        snapshot.completion(
            outcome.map { _ in }.mapError { Failure(.unavailable, "the snapshot was not kept", cause: $0) })
    }

    /// Call if the snapshot cannot be written or the member stops.
    public mutating func failReceived(_ failure: Failure) {
        received?.completion(.failure(failure))
        received = nil
    }

    /// Throws if the snapshot is missing: the log must never be reset without the snapshot that replaces it.
    private func snapshotReceived(_ metadata: SnapshotMetadata) throws(Failure) -> ReceivedSnapshot {
        guard let received, received.metadata == metadata else {
            throw Failure(.internal, "the snapshot at index \(metadata.index) that is to be installed is not here")
        }
        return received
    }

    /// Call before persisting a request: if it resets the log, its snapshot must be in place first.
    public mutating func adoptReceived(for request: PersistRequest, in storage: inout some MemberStorage) throws {
        guard let metadata = request.snapshot else { return }
        let snapshot = try snapshotReceived(metadata)
        try storage.adoptSnapshot(metadata)
        snapshotBytes = try snapshot.outcome?.get() ?? 0
    }

    /// The state that replaces the current one; follow with ``onInstalled(_:)``.
    public func tables(of metadata: SnapshotMetadata) throws(Failure) -> ClusterTables {
        try snapshotReceived(metadata).tables
    }

    public mutating func onInstalled(_ metadata: SnapshotMetadata) {
        #if !MUTANT_OLDER_SNAPSHOT_ADOPTED
            snapshotIndex = metadata.index
        #endif
        bytesSinceSnapshot = 0
        received?.isInstalled = true
        node.onApplied(through: metadata.index)
    }
}
