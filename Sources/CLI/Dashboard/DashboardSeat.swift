import AccessSchema
import FoundationEssentials
import StackClient
import SwarmClient
import SwarmCommands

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

    /// The daemon ends a session when its user is removed, expires or gets other rights.
    var hasEnded: Bool { session?.hasEnded == true }

    /// Redeems a ticket at the daemon that `engine` talks to.
    static func open(ticket: String, from address: String, at engine: EngineClient) async throws -> DashboardSeat {
        guard case .socket(let path) = engine.endpoint else {
            throw CommandFailure("tickets work only at a dashboard that runs on a manager: log in with the password")
        }
        let folder = URL(fileURLWithPath: path).resolvingSymlinksInPath().deletingLastPathComponent().path
        let session = try await UserSession.open(
            .ticket(ticket), from: address, at: AccessJSON.LoginRequest.socket(besideRunFolder: folder))
        return DashboardSeat(session.engine, session: session)
    }
}
