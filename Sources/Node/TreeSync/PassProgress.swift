/// The counters of one pass or inventory, from its start.
public struct PassProgress: Hashable, Sendable {
    /// Allocated bytes of the entries handled so far, read or not. Ends at ``TreeSurvey/bytes`` for a still tree.
    public var visitedBytes: UInt64
    /// File content that was read.
    public var readBytes: UInt64
    /// The size of the emitted batches, or 0 if the pass has found no change. For a ``TreeSnapshot``, the content that
    /// was copied without reflinks.
    public var sentBytes: UInt64
    /// Large files that may have changed, and of which ``TreeBaselines`` told the blocks to read.
    public var trackedFiles = 0
    /// Large files that were read whole for lack of a baseline.
    public var untrackedFiles = 0

    public init(visitedBytes: UInt64 = 0, readBytes: UInt64 = 0, sentBytes: UInt64 = 0) {
        self.visitedBytes = visitedBytes
        self.readBytes = readBytes
        self.sentBytes = sentBytes
    }
}
