import LinuxSystem
import Synchronization

/// The numbers of the files that the client has requested. The sender waits here for each, and fails after `silence`
/// without a request.
final class AskedFiles: Sendable {
    private struct State {
        var numbers: Set<UInt32> = []
        var hasEnded = false
        var news = Announcement<Void>()
    }

    private let state = Mutex(State())
    private let silence: Duration

    init(silence: Duration = BuildKitLimits.silence) { self.silence = silence }

    func add(_ number: UInt32) { change { $0.numbers.insert(number) } }

    /// Marks the end of the client's requests.
    func end() { change { $0.hasEnded = true } }

    private func change(_ body: (inout State) -> Void) {
        let news = state.withLock { state in
            body(&state)
            defer { state.news = Announcement() }
            return state.news
        }
        news.announce(())
    }

    /// - Parameter number: nil waits only for the end of the requests.
    /// - Returns: false if the requests ended without this file.
    func wait(for number: UInt32?) async throws -> Bool {
        while true {
            let (isAsked, hasEnded, news) = state.withLock { state in
                (number.map { state.numbers.contains($0) } ?? false, state.hasEnded, state.news)
            }
            if isAsked { return true }
            if hasEnded { return false }
            try await news.value(
                within: silence, orSay: "timed out sending files to the client: it has requested none for \(silence)")
        }
    }
}
