import SwarmClient

/// The downloads whose URLs have not been used yet. Times are relative to an arbitrary origin.
///
/// A browser saves a file by a plain `GET`, which carries the login's cookie but not the page's key. The URL's ticket
/// stands in for that key, once.
struct DashboardDownloads {
    private struct Ticket {
        var file: DashboardFiles.Place
        var pageKey: String
        /// Weak, because a session ends with its seat.
        weak var seat: DashboardSeat?
        var end: Duration
    }

    private var tickets: [String: Ticket] = [:]

    /// - Parameter secret: must be unguessable.
    mutating func issue(
        _ secret: String, for file: DashboardFiles.Place, pageKey: String, seat: DashboardSeat, at now: Duration
    ) throws {
        tickets = tickets.filter { $0.value.end > now }
        guard tickets.values.count(where: { $0.seat === seat }) < DashboardLimits.pendingDownloads else {
            throw CommandFailure("\(DashboardLimits.pendingDownloads) downloads have not begun yet: try again later")
        }
        let end: Duration = now + .seconds(DashboardLimits.downloadTicketSeconds)
        tickets[secret] = Ticket(file: file, pageKey: pageKey, seat: seat, end: end)
    }

    func pageKey(of secret: String) -> String? { tickets[secret]?.pageKey }

    /// - Returns: nil unless this seat has asked for the ticket a moment ago, and has not used it.
    mutating func redeem(_ secret: String, seat: DashboardSeat, at now: Duration) -> DashboardFiles.Place? {
        guard let ticket = tickets[secret], ticket.seat === seat, ticket.end > now else { return nil }
        tickets[secret] = nil
        return ticket.file
    }
}
