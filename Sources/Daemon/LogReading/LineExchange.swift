import EnginePorts
import Primitives
import Synchronization

/// Passes log lines from the per-node readers to the single writer, with backpressure.
final class LineExchange: Sendable {
    private struct State: Sendable {
        var merge: LineMerge
        /// Something has changed since the writer last checked.
        var hasNews = false
        var isFinished = false
        var failure: Failure?
        var loss: Failure?
        var writer: CheckedContinuation<Void, Never>?
        var readers: [Int: CheckedContinuation<Void, Never>] = [:]
    }

    private let state: Mutex<State>

    init(tail: Int?) { state = Mutex(State(merge: LineMerge(tail: tail))) }

    // MARK: Readers

    func open(_ source: Int) { change { $0.open(source) } }
    func begin() { change { $0.begin() } }
    func endPast(of source: Int) { change { $0.endPast(of: source) } }
    func close(_ source: Int) { change { $0.close(source) } }
    func add(notice: LogLine) { change { $0.add(notice: notice) } }

    /// Adds lines, and returns when there is room for more from this source or the exchange has finished.
    func add(_ lines: [LogLine], from source: Int) async {
        change { $0.add(lines, from: source) }
        await withCheckedContinuation { continuation in
            let goesOn = state.withLock { state in
                if state.isFinished || !state.merge.isFull(source) { return true }
                state.readers[source] = continuation
                return false
            }
            if goesOn { continuation.resume() }
        }
    }

    private func change(_ body: @Sendable (inout LineMerge) -> Void) {
        let writer = state.withLock { state in
            if !state.isFinished { body(&state.merge) }
            state.hasNews = true
            defer { state.writer = nil }
            return state.writer
        }
        writer?.resume()
    }

    /// Ends the exchange with an error, which the writer gets in place of the remaining lines.
    func fail(_ failure: Failure) {
        state.withLock { $0.failure = $0.failure ?? failure }
        finish()
    }

    /// Records that lines are missing. The writer gets the error after the last line.
    func note(loss: Failure) { state.withLock { $0.loss = $0.loss ?? loss } }

    /// Ends the exchange: no more lines will come, or none are wanted.
    func finish() {
        let waiting = state.withLock { state in
            state.isFinished = true
            let waiting = Array(state.readers.values) + [state.writer].compactMap { $0 }
            (state.readers, state.writer) = ([:], nil)
            return waiting
        }
        for continuation in waiting { continuation.resume() }
    }

    // MARK: The writer

    /// - Returns: the next lines, or nil at the end and after cancellation.
    func next() async throws -> [LogLine]? {
        while true {
            let (lines, isFinished, readers) = try state.withLock { state in
                if let failure = state.failure { throw failure }
                state.hasNews = false
                let lines = state.merge.take()
                let free = state.readers.keys.filter { !state.merge.isFull($0) }
                return (lines, state.isFinished, free.compactMap { state.readers.removeValue(forKey: $0) })
            }
            for reader in readers { reader.resume() }
            if !lines.isEmpty { return lines }
            if isFinished {
                if let loss = state.withLock({ $0.loss }) { throw loss }
                return nil
            }
            await withTaskCancellationHandler {
                await withCheckedContinuation { continuation in
                    let goesOn = state.withLock { state in
                        if state.hasNews || state.isFinished { return true }
                        state.writer = continuation
                        return false
                    }
                    if goesOn { continuation.resume() }
                }
            } onCancel: {
                finish()
            }
        }
    }
}
