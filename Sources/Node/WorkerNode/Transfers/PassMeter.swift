/// Measures how far a pass has got on the network. The thread that reads the files is several batches ahead of that.
struct PassMeter {
    /// The bytes of the volumes that were sent, or that the target has already.
    private(set) var copiedBytes: UInt64 = 0
    private var visitedBytes: UInt64 = 0
    /// `visitedBytes` at the time of each batch that waits in the ``BlockingStream``, the oldest first.
    private var queued: [UInt64] = []

    mutating func noteVisited(_ bytes: UInt64) {
        visitedBytes = bytes
        if queued.isEmpty { copiedBytes = bytes }
    }

    mutating func noteQueued() { queued.append(visitedBytes) }

    mutating func noteSent() {
        if !queued.isEmpty { copiedBytes = queued.removeFirst() }
        if queued.isEmpty { copiedBytes = visitedBytes }
    }
}
