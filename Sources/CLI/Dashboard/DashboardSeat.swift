import Operations
import StackClient
import SwarmClient

/// The API as one identity sees it. Browsers share a seat only if they have the same rights, because its backend shares
/// answers between requests.
final class DashboardSeat: Sendable {
    let engine: EngineClient
    let look: DashboardBackend
    /// Nil for the dashboard's own identity. The session ends with the seat.
    let session: UserSession?

    init(_ engine: EngineClient, session: UserSession? = nil) {
        self.engine = engine
        look = DashboardBackend(engine)
        self.session = session
    }

    /// The daemon closes a seat when its session ends, and when the manager restarts or has no leader.
    var hasEnded: Bool { session?.hasEnded == true }
}
