/// Wakes a single reader. Rings that arrive before it wakes are coalesced.
struct Bell: Sendable {
    let rings: AsyncStream<Void>
    private let continuation: AsyncStream<Void>.Continuation

    init() {
        (rings, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    }

    func ring() { continuation.yield() }
    /// Ends the stream of rings.
    func finish() { continuation.finish() }
}
