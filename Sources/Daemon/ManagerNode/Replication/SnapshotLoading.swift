import ClusterMessages
import ClusterModel
import ClusterState
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization

extension Snapshot {
    /// Loads the state from a source; an empty state if there is none. One thread reads and decrypts, a second one
    /// decodes, and the caller builds the tables.
    static func load(_ source: (any SnapshotSource)?) throws -> (tables: ClusterTables, bytes: Int) {
        guard let source else { return (ClusterTables(format: StateFormat.lastRelease), 0) }
        let pieces = try LoadingStage<[UInt8]>(name: "snapshot-read") { deliver in
            var source = source
            while let piece = try source.next() { try deliver(piece) }
        }
        defer { pieces.cancel() }
        let decoded = try LoadingStage<([SnapshotDecoder.Element], Int)>(name: "snapshot-decode") { deliver in
            var decoder = SnapshotDecoder()
            while let piece = try pieces.next() { try deliver((try decoder.append(piece), piece.count)) }
            try decoder.finish()
        }
        var (builder, bytes) = (Builder(), 0)
        while let (elements, size) = try decoded.next() {
            builder.append(elements)
            bytes += size
        }
        return (builder.finish(), bytes)
    }
}

/// Produces pieces on its own thread, a few ahead of one consumer, who takes all of them or cancels.
private final class LoadingStage<Piece: Sendable>: Sendable {
    private struct State {
        var ready: [Piece] = []
        var outcome: Result<Void, any Error>?
        var isCancelled = false
    }

    private let state = Mutex(State())
    private let hasNews = ThreadSignal()
    private let hasRoom = ThreadSignal()

    init(name: String, produce: @escaping @Sendable (_ deliver: (Piece) throws -> Void) throws -> Void) throws {
        do {
            try SystemThread.start(name: name) { [self] in
                let outcome = Result { try produce(deliver) }
                state.withLock { $0.outcome = outcome }
                hasNews.set()
            }
        } catch { throw Failure(.resourceExhausted, "no thread to load a snapshot: \(error)") }
    }

    private func deliver(_ piece: Piece) throws {
        state.withLock { $0.ready.append(piece) }
        hasNews.set()
        while state.withLock({ $0.ready.count }) >= ManagerLimits.snapshotPiecesAhead {
            if state.withLock({ $0.isCancelled }) { throw CancellationError() }
            hasRoom.wait(until: Clock.now + ManagerLimits.snapshotLoadRecheck)
        }
    }

    /// The next piece; nil after the last.
    ///
    /// - Throws: the producer's error, after the pieces that came before it.
    func next() throws -> Piece? {
        while true {
            let (piece, outcome) = state.withLock { ($0.ready.isEmpty ? nil : $0.ready.removeFirst(), $0.outcome) }
            if let piece {
                hasRoom.set()
                return piece
            }
            if let outcome {
                try outcome.get()
                return nil
            }
            hasNews.wait(until: Clock.now + ManagerLimits.snapshotLoadRecheck)
        }
    }

    /// Ends the producer when it would have to wait for the consumer.
    func cancel() {
        state.withLock { $0.isCancelled = true }
        hasRoom.set()
    }
}
