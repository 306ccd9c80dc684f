import ClusterMessages
import ClusterState
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization

extension Snapshot {
    /// Loads the state from a source; an empty state if there is none. Another thread reads and decodes, which takes
    /// about as long as building the tables.
    static func load(_ source: (any SnapshotSource)?) throws -> (tables: ClusterTables, bytes: Int) {
        guard let source else { return (ClusterTables(), 0) }
        let job = try DecodingJob.start(source)
        var builder = Builder()
        while let elements = try job.next() { builder.append(elements) }
        return (builder.finish(), job.bytes)
    }
}

/// Reads and decodes a snapshot on its own thread, a few pieces ahead of one consumer, who must take all of them.
private final class DecodingJob: Sendable {
    private struct State {
        var decoded: [[SnapshotDecoder.Element]] = []
        var bytes = 0
        var outcome: Result<Void, any Error>?
    }

    private let state = Mutex(State())
    private let hasNews = ThreadSignal()
    private let hasRoom = ThreadSignal()

    /// The total size of the pieces so far.
    var bytes: Int { state.withLock { $0.bytes } }

    static func start(_ source: any SnapshotSource) throws -> DecodingJob {
        let job = DecodingJob()
        do {
            try SystemThread.start(name: "snapshot-read") {
                let outcome = Result { try job.decode(source) }
                job.state.withLock { $0.outcome = outcome }
                job.hasNews.set()
            }
        } catch { throw Failure(.resourceExhausted, "no thread to read a snapshot: \(error)") }
        return job
    }

    private func decode(_ source: any SnapshotSource) throws {
        var source = source
        var decoder = SnapshotDecoder()
        while let piece = try source.next() {
            let elements = try decoder.append(piece)
            state.withLock {
                $0.decoded.append(elements)
                $0.bytes += piece.count
            }
            hasNews.set()
            while state.withLock({ $0.decoded.count }) >= ManagerLimits.snapshotPiecesAhead {
                hasRoom.wait(until: Clock.now + ManagerLimits.snapshotLoadRecheck)
            }
        }
        try decoder.finish()
    }

    /// The elements of the next piece; nil after the last.
    ///
    /// - Throws: the error of the source or the decoder.
    func next() throws -> [SnapshotDecoder.Element]? {
        while true {
            let (elements, outcome) = state.withLock {
                ($0.decoded.isEmpty ? nil : $0.decoded.removeFirst(), $0.outcome)
            }
            if let elements {
                hasRoom.set()
                return elements
            }
            if let outcome {
                try outcome.get()
                return nil
            }
            hasNews.wait(until: Clock.now + ManagerLimits.snapshotLoadRecheck)
        }
    }
}
