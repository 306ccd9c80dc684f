import DockerSchema
import GRPCCore
import Primitives
import Synchronization

/// Limits the memory that one search takes on a manager, for the matches of all nodes together.
final class KeptMatches: Sendable {
    /// The most that each source has kept: its matches go on to wait in the merge.
    private let peaks = Mutex<[Int: Int]>([:])

    /// - Throws: ``Failure`` if the sources together exceed the limit.
    func note(_ bytes: Int, of source: Int) throws(Failure) {
        guard bytes > 0 else { return }
        let total = peaks.withLock { peaks in
            peaks[source] = max(bytes, peaks[source] ?? 0)
            return peaks.values.reduce(0, +)
        }
        try LogSearchMemory.check(total)
    }

    func release(_ source: Int) { peaks.withLock { $0[source] = nil } }

    /// The failure of a search that has reached a limit, here or on a node; nil for other errors.
    static func excess(in error: any Error) -> Failure? {
        if let error = error as? RPCError, error.code == .resourceExhausted {
            return Failure(.resourceExhausted, error.message)
        }
        guard let failure = error as? Failure, failure.code == .resourceExhausted else { return nil }
        return failure
    }
}
