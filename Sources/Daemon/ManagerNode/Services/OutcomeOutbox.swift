import ClusterWire
import Synchronization

/// Outcomes queued for a follower's proposals. Those queued while the connection is busy are sent as one batch.
final class OutcomeOutbox: Sendable {
    private let outcomes = Mutex<[ForwardedOutcome]>([])
    private let bell: LinkBell

    init(_ bell: LinkBell) {
        self.bell = bell
    }

    func push(_ number: UInt64, _ result: ForwardedOutcome.Result) {
        outcomes.withLock { $0.append(ForwardedOutcome(number: number, result: result)) }
        bell.ring()
    }

    /// The queued outcomes, up to the size limit of a frame.
    func next() -> LinkFrame? {
        let taken = outcomes.withLock { $0.takeFrame(\.textBytes) }
        return taken.isEmpty ? nil : LinkFrame(LinkContent.outcomes(taken))
    }
}
