import Synchronization

/// Queues a build's events between the steps that report them and the client's connection.
///
/// Steps never wait for the client. If it reads too slowly, output lines are dropped, but no other events.
public final class BuildOutputQueue<Element: Sendable>: Sendable {
    private struct State {
        var waiting: [Element] = []
        var outputBytes = 0
        var skippedLines = 0
    }

    private let state = Mutex(State())
    private let maximumBytes: Int
    private let changes: AsyncStream<Void>
    private let change: AsyncStream<Void>.Continuation

    /// - Parameter maximumBytes: the limit for unread output.
    public init(maximumBytes: Int) {
        self.maximumBytes = maximumBytes
        (changes, change) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    public func add(_ element: Element) {
        state.withLock { $0.waiting.append(element) }
        change.yield()
    }

    /// Adds an output line, or drops it if the queue is full.
    ///
    /// - Parameter bytes: the size of the line's text.
    public func add(line: Element, bytes: Int) {
        let isAdded = state.withLock { state in
            guard state.outputBytes + bytes <= maximumBytes else {
                state.skippedLines += 1
                return false
            }
            state.outputBytes += bytes + BuildOutputQueue.lineBytes
            state.waiting.append(line)
            return true
        }
        if isAdded { change.yield() }
    }

    /// Memory that a line takes besides its text.
    private static var lineBytes: Int { 128 }

    public func finish() { change.finish() }

    /// The number of lines dropped because the queue was full.
    public var skippedLines: Int { state.withLock { $0.skippedLines } }

    /// Returns all queued elements, waiting if there are none.
    ///
    /// - Returns: nil once all has been read after ``finish()``, or if the task is cancelled.
    public func next() async -> [Element]? {
        while true {
            let waiting = state.withLock { state in
                defer { (state.waiting, state.outputBytes) = ([], 0) }
                return state.waiting
            }
            if !waiting.isEmpty { return waiting }
            var iterator = changes.makeAsyncIterator()
            guard await iterator.next() != nil else {
                let last = state.withLock { state in
                    defer { state.waiting = [] }
                    return state.waiting
                }
                return last.isEmpty ? nil : last
            }
        }
    }
}
