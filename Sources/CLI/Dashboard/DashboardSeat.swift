import AccessSchema
import FoundationEssentials
import Operations
import StackClient
import SwarmClient
import Synchronization

/// The API as one identity sees it. Browsers share a seat only if they have the same rights, because its backend shares
/// answers between requests.
final class DashboardSeat: Sendable {
    let engine: EngineClient
    let look: DashboardBackend
    /// Nil for the dashboard's own identity. The session ends with the seat.
    let session: UserSession?

    /// Set for the dashboard's own identity, if a shared password gives it. It throws unless it gets that password.
    let checkSharedPassword: (@Sendable (String) throws -> Void)?

    init(_ engine: EngineClient, session: UserSession? = nil, password: DashboardPassword? = nil) {
        self.engine = engine
        look = DashboardBackend(engine)
        self.session = session
        checkSharedPassword = password.map { DashboardSeat.check(of: $0) }
    }

    /// The daemon ends a session when its user is removed, expires, or gets other rights or another password.
    var hasEnded: Bool { session?.hasEnded == true }

    /// The login socket of the daemon that this seat talks to; nil if that is on another machine.
    var loginSocket: String? {
        guard case .socket(let path) = engine.endpoint else { return nil }
        let folder = URL(fileURLWithPath: path).resolvingSymlinksInPath().deletingLastPathComponent().path
        return AccessJSON.LoginRequest.socket(besideRunFolder: folder)
    }

    private static func check(of password: DashboardPassword) -> @Sendable (String) throws -> Void {
        let pace = Mutex(LoginRateLimiter())
        let start = ContinuousClock.now
        return { given in
            try pace.withLock { pace in
                let now = ContinuousClock.now - start
                if let seconds = pace.wait(of: "", at: now) {
                    throw CommandFailure("too many wrong passwords: try again in \(seconds) s")
                }
                if password.isSame(as: given) { return }
                pace.noteWrong("", at: now)
                throw CommandFailure("wrong password")
            }
        }
    }
}
